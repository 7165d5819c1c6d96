"""Deleting, moving and copying `member` means what it does for etcd, and nothing reads etcd's old files by mistake."""

import re
import shutil

import pytest
from etcd_rig import ETCD_BIN, NativeMember, output
from expect import eventually
from mixed_load import MixedLoad, Session
from switch_steps import (FLAGS, LAX, add_again, assert_keeps_etcd_out, copy, finalize, kill, listed, logs, put, refusal, released,
                          switched, tool, value)

pytestmark = pytest.mark.suite(seconds=60, io_threads=2)


@pytest.fixture(params=["converted", "founded"])
def kind(request):
    return request.param


@pytest.fixture
def member(etcd, kind):
    """A stopped member with two keys, of which k is `after`."""
    [member] = switched(etcd, 1, FLAGS) if kind == "converted" else etcd.cluster(1, FLAGS)
    put(member, "after")
    put(member, "1", key="other")
    member.stop()
    return member


def test_etcd_and_its_tools_fail_on_our_directory(etcd, member):
    assert [path.name for path in member.data.iterdir()] == ["member"]
    assert_keeps_etcd_out(member)
    assert etcd.run(ETCD_BIN / "etcdutl", "snapshot", "status", member.data / "member/snap/db").returncode != 0
    assert value(member.start()) == "after"


def test_the_folder_is_the_whole_member(etcd, member):
    folder = member.data / "member"
    copy(etcd, folder, "saved")
    put(member.start(), "a mistake")
    member.kill()
    shutil.rmtree(folder)
    assert value(member.start()) == ""
    member.kill()
    shutil.rmtree(folder)
    copy(etcd, "saved", folder)
    assert "belongs to 'm1'" in etcd.run(etcd.binaries / "swiftwaterd", "--data-dir", member.data, "--name=x", "--check-config").stderr
    native = NativeMember(etcd, "native", "http", "http")
    native.client_url, native.arguments = member.client_url, ["--data-dir", member.data, "--listen", member.endpoint]
    assert value(native.start()) == "after"


def test_half_a_folder_is_refused(etcd, member):
    shutil.rmtree(member.data / "member/snap")
    output(etcd.run(*re.search("run '(mkdir .*?)'", refusal(member))[1].split()))
    assert value(member.start()) == "after"
    member.kill()
    for path in member.data.glob("member/swiftwater/[is]*"):
        path.unlink()
    assert "Put Swiftwater's files back" in refusal(member)
    shutil.rmtree(member.data / "member/swiftwater")
    assert "Put Swiftwater's files back" in refusal(member)
    assert "Put Swiftwater's files back" in tool(etcd, "restore", member.data, "--data-dir=new").stderr
    assert "Put Swiftwater's files back" in etcd.run(etcd.binaries / "swiftwaterd", "--data-dir", member.data, "--check-config").stderr


def test_tools_read_the_current_data_under_every_name(etcd, member, kind):
    copy(etcd, member.data / "member", "member.bak")
    for number, path in enumerate([member.data, member.data / "member", member.data / "member/swiftwater", "member.bak"]):
        assert "2 keys" in output(tool(etcd, "restore", path, f"--data-dir=new{number}"))
        assert "2 keys" in output(tool(etcd, "backup", "file", "--from", path))
        assert member.name in output(tool(etcd, "inspect", path))
        assert "no current data of etcd's" in tool(etcd, "import", "--from-etcd", path, "--data-dir=imported").stderr
    assert "name the data directory" in tool(etcd, "restore", member.data / "member/snap/db", "--data-dir=new").stderr
    if kind == "converted":
        assert "from etcd" in output(tool(etcd, "restore", member.data / "member/etcd-before-switch", "--data-dir=old"))


def test_members_that_were_reset_join_a_forced_cluster(etcd):
    first, *others = members = switched(etcd, 3)
    kill(members)
    first.arguments = ["--force-new-cluster"]
    put(first.start(), "forced")
    assert [value(add_again(member, to=[first])) for member in others] == ["forced"] * 2


def test_a_member_that_converts_again_elects_no_leader_that_lacks_its_writes(etcd):
    holder, forgetful, lagging = members = etcd.cluster(3, LAX, real=True)
    kill(members)
    copy(etcd, forgetful.data, "saved")
    etcd.start(members)
    lagging.kill()
    put(holder, "acknowledged")
    kill(members)
    shutil.rmtree(forgetful.data)
    copy(etcd, "saved", forgetful.data)
    lagging.start(wait=False)
    logs(lagging, '"serving"')
    logs(forgetful.start(wait=False), f"No answer from: {holder.name}")
    holder.start()
    assert value(forgetful) == "acknowledged"


def test_the_way_back_works_from_a_directory_a_backup_and_an_archive(etcd):
    def contents(member):
        dump = Session(member).sign_in(b"root").dump()
        return {name: dump[name] for name in ("revision", "keys", "leases", "users", "roles")}
    member, archive = etcd.member(flags=FLAGS | {"bcrypt-cost": 4}), f"file://{etcd.directory}/archive"
    member.env = {"SWIFTWATER_ARCHIVE": archive}
    MixedLoad(member.start(), 1).run(200, flushes=False)
    expected = contents(member)
    assert "in use" in tool(etcd, "etcd-snapshot", member.data, "early.db").stderr
    eventually(lambda: f"revision {expected['revision']}," in tool(etcd, "etcd-snapshot", archive, "archive.db").stdout, "all is archived")
    member.stop()
    output(tool(etcd, "backup", "backup", "--from", member.data))
    [command] = re.findall("^ +swiftwater (.*)", (member.data / "member/snap/db/README").read_text(), re.M)
    for source in member.data, "backup", archive:
        output(tool(etcd, *command.replace("DATA-DIR", str(source)).split()))
        real = etcd.member("real", FLAGS)
        etcd.restore("snapshot.db", [real])
        assert contents(real.start(real=True)) == expected
        real.kill()
    with min(member.data.glob("member/swiftwater/segment-*")).open("r+b") as segment:
        segment.seek(40_000)
        segment.write(b"damage" * 200)
    assert tool(etcd, "etcd-snapshot", member.data, "damaged.db").returncode == 65
    assert not list(etcd.directory.glob("damaged.db*"))


def test_a_released_directory_is_guarded_only_once_finalized(etcd, kind):
    member = released(etcd, kind)
    before = sorted(member.data.glob("member/**/*"))
    assert value(member.start()) == "after" and "swiftwater upgrade finalize" in member.log()
    member.ctl("member", "update", f"{member.status()['header']['member_id']:x}", f"--peer-urls={member.peer_url}")
    early = add_again(etcd.member("early", FLAGS), to=[member])
    assert sorted(member.data.glob("member/**/*")) == before
    assert listed(early, member) and (early.data / "member/swiftwater/identity").exists()

    eventually(lambda: finalize(member).returncode == 0, "the upgrade is finalized")
    logs(member, "etcd can no longer start")
    kill([member, early])
    assert (member.data / "identity").exists()
    for each in member, early:
        assert list((each.data / "member/wal").iterdir()) == []
        assert_keeps_etcd_out(each)
    assert (member.data / "member/etcd-before-switch/snap/db").is_file() == (kind == "converted")


def test_a_finalized_directory_misses_its_guard(etcd, kind):
    member = released(etcd, kind).start()
    output(finalize(member))
    logs(member, "etcd can no longer start")
    member.stop()
    copy(etcd, member.data.rename(etcd.directory / "saved"), member.data)
    member.start().kill()
    shutil.rmtree(member.data / "member")
    assert "neither reset nor restored" in refusal(member)
    copy(etcd, "saved/member", member.data)
    output(etcd.run("rm", re.search(r"To keep the member, delete (\S+); to reset it", refusal(member))[1]))
    assert value(member.start()) == "after"


def test_a_released_directory_on_which_etcd_has_run_is_refused_by_all(etcd):
    member = released(etcd, "founded")
    member.start(real=True).kill()
    assert "holds both" in refusal(member)
    for words in ["restore", member.data, "--data-dir=new"], ["etcd-snapshot", member.data, "db"], ["backup", "b", "--from", member.data]:
        assert "holds both" in tool(etcd, *words).stderr
    shutil.rmtree(member.data / "member")
    assert value(member.start()) == "after"


def test_a_released_directory_is_not_converted_twice(etcd):
    member = released(etcd, "converted")
    for path in member.data.glob("[is]*"):
        path.unlink()
    assert "out of date" in refusal(member)

"""`--bootstrap auto`, which is `--initial-cluster-state auto` under etcd's name."""

import shutil

import pytest
from automatic_steps import AUTO, archive_to, put_and_archive, refuses_writes, wait_for_votes, wipe
from etcd_rig import SCALE, NativeMember, initial_cluster
from expect import eventually
from installer_pki import authority

pytestmark = pytest.mark.suite(slow=True, seconds=110, io_threads=(0, 2))


def says(member, text):
    eventually(lambda: text in member.log(), f"{member.name} logs '{text}'")


def value(member, key="k"):
    return member.ctl("get", key, "--print-value-only").strip()


def native(etcd, count=3, listed=3):
    """Each member after the first `listed` has a longer list than the one before, as etcd's operators write them."""
    members = [NativeMember(etcd, f"m{number + 1}", "http", "http") for number in range(count)]
    for number, member in enumerate(members):
        founders = ",".join(f"{each.name}={each.endpoint}" for each in members[:max(listed, number + 1)])
        member.arguments = [f"--name={member.name}", f"--data-dir={member.data}", f"--listen={member.endpoint}", "--bootstrap=auto",
                            f"--initial-cluster={founders}", "--election-timeout=2s"]
    return members


@pytest.fixture(params=["etcd", "native"])
def founders(request, etcd):
    return etcd.founders(3, AUTO) if request.param == "etcd" else native(etcd)


@pytest.mark.main_path
def test_a_lost_disk_is_replaced_and_set_aside_when_it_returns(etcd, founders):
    first, _, lost = etcd.start(founders)
    for number in range(SCALE):
        first.ctl("put", f"large{number}", input="v" * 1_000_000)
    first.ctl("put", "k", "old")
    before = wait_for_votes(founders)
    lost.kill()
    unmounted = lost.data.rename(etcd.directory / "unmounted")
    lost.start(wait=False)
    assert lost.ctl("get", "k", "--consistency=s", "--print-value-only") == "old\n"
    replaced = wait_for_votes(founders)
    assert "says:" not in etcd.swiftwater("--endpoints", first.endpoint, "--timeout=30s", "status", status=0).stdout
    assert [before[name] == replaced[name] for name in sorted(before)] == [True, True, False]

    first.ctl("put", "k", "new")
    lost.kill()
    shutil.rmtree(lost.data)
    unmounted.rename(lost.data)
    lost.start(wait=False)
    assert wait_for_votes(founders)["m3"] not in (before["m3"], replaced["m3"])
    assert value(lost) == "new"
    (kept,) = lost.data.glob("removed-*")
    assert f"{SCALE + 1} keys" in etcd.swiftwater("restore", kept, "--data-dir", "rescued", status=0).stdout


def test_replacement_on_a_shared_port_with_tls_and_users(etcd):
    members, ca = native(etcd), authority(etcd.directory)
    root = ca.issue("root", usage="clientAuth")
    (etcd.directory / "password").write_text("secret")
    for member in members:
        member.arguments += [*ca.issue(member.name).for_swiftwater, "--root-password-file=password"]
        member.client_url, member.ctl_flags = f"https://{member.endpoint}", root.for_etcdctl
    etcd.start(members)[0].ctl("put", "k", "v")
    wipe(members[0])
    says(members[0], "ready to serve client requests")
    members[1].stop()
    assert value(members[0].wait_until_ready()) == "v"


def test_two_empty_members_found_nothing(etcd):
    members = etcd.cluster(3, AUTO)
    first, second, survivor = members
    first.ctl("put", "k", "v")
    for member in members:
        member.stop()
    saved = shutil.copytree(first.data, etcd.directory / "saved")
    wipe(first, second)
    says(first, "a new cluster needs every founder, but m3 cannot be reached")
    survivor.start(wait=False)
    says(first, "has no quorum to admit it")
    assert all(map(refuses_writes, members))
    first.kill()
    shutil.rmtree(first.data)
    saved.rename(first.data)
    first.start(wait=False)
    wait_for_votes(members)
    assert value(second) == "v"


def test_a_cluster_without_the_setting_admits_nobody(etcd):
    first = etcd.member().start()
    second = etcd.member("m2", AUTO)
    second.flags["initial-cluster"] = initial_cluster([first, second])
    says(second.start(wait=False), "m1 admits nobody by itself")
    assert len(first.json("member", "list")["members"]) == 1


def test_the_founder_of_a_grown_cluster_founds_no_second_one(etcd):
    members = etcd.start(native(etcd, listed=1))
    wait_for_votes(members)
    members[0].ctl("put", "k", "v")
    wipe(members[0])
    assert value(members[0].wait_until_ready()) == "v"
    unlisted = etcd.member("m4", AUTO | {"initial-cluster": f"m1={members[0].client_url}"})
    assert "names only 'm1'" in etcd.run(*unlisted.command(), status=1).stderr


def test_members_join_retire_and_return(etcd):
    members = etcd.start(native(etcd, listed=1))
    first, second, third = members
    wait_for_votes(members)

    def retire(*leaving, status=0):
        return etcd.swiftwater("--endpoints", first.endpoint, "--timeout=30s" if first.is_running else "--timeout=1s", "retire",
                               *(f"{member.name}={member.endpoint}" for member in leaving), status=status).stdout
    second.stop()
    assert retire(second, third) == "removed m2, m3\n"
    assert retire(second, third) == "none of them is a member\n"
    says(third, "Stop it, or it joins again in 300 s")
    third.stop()
    assert "--join" not in third.log()
    first.stop()
    assert "removed nobody" in retire(second, third)
    third.start(wait=False)
    # It may have stopped before its disk recorded that the removal was committed.
    eventually(lambda: "keeps its data until" in third.log() or "no leader for" in third.log(), "m3 says why it waits")
    assert not list(third.data.glob("removed-*"))
    retire(third, status=3)
    first.start()
    wait_for_votes([first, third])


def test_a_member_that_cannot_set_its_data_aside_exits(etcd):
    first, _, removed = members = etcd.start(native(etcd))
    wait_for_votes(members)
    removed.stop()
    etcd.swiftwater("--endpoints", first.endpoint, "--timeout=30s", "remove-server", "m3", status=0)
    # A marker is read through a link, but not written.
    (etcd.directory / "empty").touch()
    (removed.data / "setting-aside").symlink_to(etcd.directory / "empty")
    assert removed.start(wait=False).wait_for_exit() == 74 and removed.log().count("cannot mark") == 1


def test_data_that_was_set_aside_blocks_founding(etcd):
    member = etcd.member(flags=AUTO).start()
    member.stop()
    # As after a crash in the middle of the move.
    (member.data / "setting-aside").write_text("removed-1\n")
    says(member.start(wait=False), "removed-1 may hold the last copy")
    assert refuses_writes(member)
    shutil.rmtree(member.data / "removed-1")
    member.wait_until_ready()


def test_the_archive_blocks_founding_or_restores(etcd, founders):
    archive_to(etcd, founders, False)
    for member in founders:
        member.start(wait=False)
    says(founders[0], "does not exist. Mount it")
    (etcd.directory / "archive").mkdir()
    put_and_archive(founders[0].wait_until_ready(), "k", "v")
    wipe(*founders)
    for member in founders:
        setting = "--archive-restore" if isinstance(member, NativeMember) else "SWIFTWATER_ARCHIVE_RESTORE=true"
        says(member, f"holds data. To restore it, set {setting}")
    assert refuses_writes(founders[0])
    archive_to(etcd, founders, True)
    wipe(*founders)
    wait_for_votes(founders)
    assert [value(member) for member in founders] == ["v"] * 3


def test_the_newest_descendant_is_restored_and_a_fork_is_refused(etcd):
    (member,), archive = native(etcd, 1), etcd.directory / "archive"
    archive.mkdir()
    archive_to(etcd, [member], True)
    put_and_archive(member.start(), "k", "first")
    (first,) = archive.iterdir()
    for before, after in [("first", "second"), ("second", "third")]:
        wipe(member)
        assert value(member.wait_until_ready()) == before
        put_and_archive(member, "k", after)
    member.kill()
    descendants = set(archive.iterdir()) - {first}
    shutil.rmtree(member.data)
    etcd.swiftwater("restore", f"file://{archive}", "--timeline", first.name, "--data-dir", member.data, "--name=m1",
                    "--advertise", member.endpoint, status=0)
    put_and_archive(member.start(), "k", "sibling")
    wipe(member)
    says(member, "the archive has forked")
    assert refuses_writes(member)
    hidden = archive.rename(etcd.directory / "hidden")
    for timeline in descendants:
        shutil.rmtree(hidden / timeline.name)
    hidden.rename(archive)
    assert value(member.wait_until_ready()) == "sibling"


@pytest.mark.parametrize("layout", ["member/swiftwater", "."])
def test_an_interrupted_restore_starts_over(etcd, layout):
    member = native(etcd, 1)[0] if layout == "." else etcd.member(flags=AUTO)
    (etcd.directory / "archive").mkdir()
    archive_to(etcd, [member], True)
    put_and_archive(member.start(), "k", "v")
    member.kill()
    (member.data / layout / "restoring-archive").write_text("m1\n")
    assert value(member.start()) == "v" and "restored timeline" in member.log()


def test_an_unreadable_archive_blocks_founding(etcd):
    member = etcd.member(flags=AUTO)
    member.env = {"SWIFTWATER_ARCHIVE": f"s3://b?endpoint=http://127.0.0.1:{etcd.port()}",
                  "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "s"}
    says(member.start(wait=False), "cannot use the archive")
    assert refuses_writes(member)


def test_etcds_data_is_taken_over_with_peer_tls_and_a_stranger_stays_out(etcd):
    members = etcd.cluster(3, real=True)
    members[0].ctl("put", "k", "v")
    stranger = etcd.member("m4")
    stranger.flags["initial-cluster"] = initial_cluster([*members, stranger])
    for member in [*members, stranger]:
        member.kill()
        (etcd.directory / f"{member.name}.secret").write_text(("y" if member is stranger else "x") * 32)
        member.env = {"SWIFTWATER_PEER_SECRET_FILE": f"{member.name}.secret"}
        for flag in ("listen-peer-urls", "initial-advertise-peer-urls", "initial-cluster"):
            member.flags[flag] = member.flags[flag].replace("http:", "https:")
        member.flags |= AUTO
    etcd.start(members)
    says(stranger.start(wait=False), "certificate")
    wait_for_votes(members)
    wipe(members[0])
    assert len(wait_for_votes(members)) == 3 and value(members[0]) == "v"

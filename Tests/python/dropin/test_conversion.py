"""Starting on the data directory of a single etcd member."""

import contextlib
import hashlib
import re
import shutil
import time

import grpc
import pytest
from etcd_rig import SCALE
from etcd_stores import ETCD
from mixed_load import MixedLoad, Session
from switch_steps import refusal

pytestmark = pytest.mark.suite(seconds=40)
# The database lags behind the log, and elections are quick.
LAGGING = {
    "backend-batch-interval": "1h", "backend-batch-limit": 10**8, "bcrypt-cost": 4, "heartbeat-interval": 20, "election-timeout": 200}


def etcd_files(folder):
    return {path.relative_to(folder): hashlib.md5(path.read_bytes()).digest() for path in folder.rglob("*") if path.is_file()}


def value(member, key="key"):
    return member.ctl("get", key, "--print-value-only").strip()


@pytest.fixture
def member(etcd):
    """A running etcd with one key."""
    member = etcd.member(flags=LAGGING).start(real=True)
    member.ctl("put", "key", "from etcd")
    return member


@pytest.mark.parametrize("seed", range(SCALE))
@pytest.mark.parametrize("release, database", [("current", "lagging"), ("current", "initial"), ("3.4", "initial")])
@pytest.mark.main_path
def test_a_killed_member_has_what_etcd_recovers(etcd, release, database, seed):
    if release == "3.4":
        etcd.program = lambda real: ETCD if real else etcd.link
    member = etcd.member(flags=LAGGING).start(real=True)
    path = member.data / "member/snap/db"
    initial = path.read_bytes()
    load = MixedLoad(member, f"{release}{database}{seed}")
    load.run(500, flushes=True)
    load.run(300, flushes=False)
    assert {"OK", "PERMISSION_DENIED", "NOT_FOUND", "OUT_OF_RANGE", "FAILED_PRECONDITION"} <= set(load.outcomes)
    member.kill()
    shutil.copytree(member.data, etcd.directory / "copy")
    if database == "initial":
        path.write_bytes(initial)  # So that the requests after which etcd commits its database are replayed too.
    before = etcd_files(member.data / "member")

    found = Session(member.start()).sign_in(b"root").dump()
    assert int(re.search(r"replayed_entries\W+(\d+)", member.log())[1]) > 100
    assert "user name is empty" in member.try_ctl("get", "key").stderr
    member.kill()
    assert etcd_files(member.data / "member/etcd-before-switch") == before
    member.flags["data-dir"] = etcd.directory / "copy"
    assert found == Session(member.start(real=True)).sign_in(b"root").dump()
    assert found["revision"] == load.revision


def test_rejected_requests_and_membership_changes_are_replayed(etcd, member):
    call, path = Session(member), member.data / "member/snap/db"
    initial = path.read_bytes()
    call("Alarm", action=1, memberID=1, alarm=1)
    call("DeleteRange", key=b"key")
    with pytest.raises(grpc.RpcError, match="space exceeded"):
        call("Put", key=b"rejected")
    call("Alarm", action=2, memberID=1, alarm=1)
    with pytest.raises(grpc.RpcError, match="future revision"):
        call("Txn", success=[{"request_put": {"key": b"rejected"}}, {"request_range": {"key": b"key", "revision": 99}}])
    urls = [f"http://127.0.0.1:{etcd.port()}" for _ in range(3)]
    member.ctl("member", "remove", "%x" % member.json("member", "add", "gone", "--learner", f"--peer-urls={urls[0]}")["member"]["ID"])
    member.ctl("member", "add", "unstarted", "--learner", f"--peer-urls={urls[1]}")
    assert "too many learner" in member.try_ctl("member", "add", "rejected", "--learner", f"--peer-urls={urls[2]}").stderr
    call("Put", key=b"last")
    expected = call.dump()
    member.kill()
    path.write_bytes(initial)
    assert Session(member.start()).dump() == expected


@pytest.mark.parametrize("transaction", [
    {"success": [{"request_txn": {"success": [{"request_put": {"key": b"forbidden"}}]}}]},
    {"compare": [{"key": b"k05", "range_end": b"a"}], "success": [{"request_put": {"key": b"k00"}}]}], ids=["nested", "reversed range"])
def test_a_transaction_with_an_unknown_verdict_is_left_to_etcd(member, transaction):
    path = member.data / "member/snap/db"
    initial = path.read_bytes()
    guest = MixedLoad(member, 0).guest
    with contextlib.suppress(grpc.RpcError):
        guest("Txn", **transaction)
    member.stop()
    flushed = path.read_bytes()
    path.write_bytes(initial)
    assert "whether etcd permitted this transaction" in refusal(member)
    path.write_bytes(flushed)
    member.start()


def test_a_large_store_survives_too_little_memory_and_kills(member):
    call, count = Session(member), 70 * SCALE
    for number in range(count):
        call("Put", key=b"large%d" % number, value=b"%08d" % number * 2**17)
    member.kill()
    assert len(list(member.data.glob("member/wal/*.wal"))) > 1
    member.env = {"SWIFTWATER_MEMORY": "128MiB"}
    assert "Give every member at least" in refusal(member)
    member.env, folder = {}, member.data / "member/swiftwater"
    for pattern in "converting-from-etcd", "snapshot-*.new", "snapshot-*.dat":
        member.start(wait=False)
        while not any(folder.glob(pattern)) and not (folder / "converted-from-etcd").exists():
            assert member.is_running
            time.sleep(0.001)
        member.kill()
    call = Session(member.start())
    assert all(call("Range", key=b"large%d" % number).kvs[0].value == b"%08d" % number * 2**17 for number in range(count))


def test_only_one_of_the_two_programs_may_use_a_directory(etcd, member):
    assert "etcd is running on" in refusal(etcd.member("other", {"data-dir": member.data}))
    member.kill()
    (member.data / "member_id").write_text("an installer's file")
    member.start().ctl("put", "key", "from swiftwater")
    assert "in use by another process" in refusal(etcd.member("other", {"data-dir": member.data}))
    member.kill()
    shutil.copytree(member.data.rename(etcd.directory / "backup"), member.data, copy_function=shutil.copyfile)
    assert value(member.start()) == "from swiftwater"


def test_restoring_from_a_converted_directory_takes_the_newer_data(etcd, member):
    member.kill()
    member.start().ctl("put", "key", "from swiftwater")
    member.kill()
    member.flags["data-dir"] = "rebuilt"
    words = ["--data-dir", "rebuilt", "--name", member.name, "--advertise", member.peer_url.removeprefix("http://")]
    assert etcd.run(etcd.binaries / "swiftwater", "restore", member.data, *words).returncode == 0
    assert value(member.start()) == "from swiftwater"


def test_a_restore_beside_converted_files_is_not_ignored(etcd, member):
    member.ctl("snapshot", "save", "saved.db")
    member.kill()
    etcd.restore("saved.db", [member], "--bump-revision=1000", "--mark-compacted")
    assert member.start().json("put", "key", "a mistake")["header"]["revision"] == 1003
    member.kill()
    ours = member.data.rename(etcd.directory / "ours")
    etcd.restore("saved.db", [member], "--bump-revision=1000", "--mark-compacted")
    for name in "swiftwater", "etcd-before-switch":
        (ours / "member" / name).rename(member.data / "member" / name)
    assert "a restore has replaced" in refusal(member)
    shutil.rmtree(member.data / "member/swiftwater")
    assert value(member.start()) == "from etcd"


def test_a_damaged_or_missing_log_is_refused(etcd, member):
    member.ctl("put", "later", "write")
    member.stop()
    native = etcd.run(etcd.binaries / "swiftwaterd", "--data-dir", member.data, "--listen", member.endpoint)
    assert native.returncode == 65 and "--convert-etcd-data" in native.stderr
    [path] = member.data.glob("member/wal/*.wal")
    intact = path.read_bytes()[:1 << 16]
    path.write_bytes(intact.replace(b"from etcd", b"from Etcd"))
    assert f"{path.name} is damaged at byte" in refusal(member)
    path.write_bytes(intact[:intact.index(b"from etcd")])
    assert "but the database has applied entry" in refusal(member)
    path.unlink()
    assert "has no log files" in refusal(member)
    assert [path.name for path in member.data.iterdir()] == ["member"]

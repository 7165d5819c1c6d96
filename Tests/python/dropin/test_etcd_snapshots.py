"""Snapshots in etcd's format: real etcdutl and etcd accept them, and `swiftwater restore` loses nothing."""

import base64
import hashlib
import json
import random
import urllib.request

import grpc
import pytest
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs
from etcd_rig import SCALE, NativeMember, output
from expect import eventually

pytestmark = pytest.mark.suite(io_threads=2)


def channel(member):
    return grpc.insecure_channel(member.endpoint, options=[("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1)])


def native(etcd, name, *flags):
    """Starts swiftwaterd under its own name, on the directory `name`."""
    member = NativeMember(etcd, name, "http", "http")
    member.arguments = ["--name=n1", "--data-dir", name, "--listen", member.endpoint, *flags]
    return member.start()


def cli(member, *words):
    return output(member.rig.swiftwater("--endpoints", member.endpoint, *words))


def save(member, name="saved.db"):
    member.ctl("snapshot", "save", name)
    return member.rig.directory / name


def real_etcd(etcd, snapshot, *words):
    member = etcd.member("real", {"heartbeat-interval": 10, "election-timeout": 100})
    etcd.restore(snapshot, [member], *words)
    return member.start(real=True)


def contents(member):
    found = stubs.KVStub(channel(member)).Range(rpc.RangeRequest(key=b"\0", range_end=b"\0"))
    return found.header.revision, [(k.key, hash(k.value), k.create_revision, k.mod_revision, k.version, k.lease) for k in found.kvs]


def leases(member):
    stub = stubs.LeaseStub(channel(member))
    listed = stub.LeaseLeases(rpc.LeaseLeasesRequest()).leases
    found = [stub.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=each.ID, keys=True)) for each in listed]
    return {lease.ID: (lease.grantedTTL, sorted(lease.keys)) for lease in found}


def fill(member, transactions):
    draw, kv, ids = random.Random(1), stubs.KVStub(channel(member)), [1, 2**63 - 2, -5]
    for number in ids:
        stubs.LeaseStub(channel(member)).LeaseGrant(rpc.LeaseGrantRequest(ID=number, TTL=900))
    for _ in range(transactions):
        kv.Txn(rpc.TxnRequest(success=[
            {"request_put": {"key": b"k/%d" % number, "value": draw.randbytes(draw.choice([0, 30, 2100])),
                             "lease": draw.choice([0, 0, *ids])}}
            for number in draw.sample(range(100 * transactions), 100)]))
    return kv


@pytest.mark.main_path
def test_etcd_serves_the_same_data_and_can_rewrite_every_page(etcd):
    member = etcd.member(flags={"max-request-bytes": 15 << 20}).start()
    kv = fill(member, 40 * SCALE)
    kv.Put(rpc.PutRequest(key=b"large", value=random.randbytes((15 << 20) - 100)))
    kv.Put(rpc.PutRequest(key=b"\xff" * 40_000))
    deleted = kv.DeleteRange(rpc.DeleteRangeRequest(key=b"k/1", range_end=b"k/2")).deleted
    snapshot, (revision, keys) = save(member), contents(member)
    assert json.loads(etcd.utl("snapshot", "status", snapshot, "-w=json"))["revision"] == revision
    real = real_etcd(etcd, snapshot)
    assert contents(real) == (revision, keys)
    assert leases(real) == leases(member)
    watch = rpc.WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": revision})
    events = next(answer.events for answer in stubs.WatchStub(channel(real)).Watch(iter([watch]), timeout=60) if answer.events)
    assert [event.type for event in events] == [1] * deleted
    real.ctl("del", "--prefix", "k/")
    real.ctl("put", "new", "1")
    real.ctl("compact", "--physical", revision + 2)
    etcd.utl("snapshot", "status", save(real, "again.db"))
    assert f"3 keys at revision {revision + 2}, from etcd" in output(etcd.swiftwater("inspect", "again.db"))


def test_an_empty_store_is_restored(etcd):
    snapshot = save(native(etcd, "first"))
    etcd.utl("snapshot", "status", snapshot)
    assert contents(real_etcd(etcd, snapshot)) == (1, [])
    assert "0 keys at revision 1" in output(etcd.swiftwater("restore", snapshot, "--data-dir=second"))


@pytest.mark.parametrize("bump", [0, 1000])
def test_a_revision_that_changed_no_key_is_kept(etcd, bump):
    first = native(etcd, "first")
    first.ctl("put", "a", "1")
    output(etcd.swiftwater("restore", save(first), "--data-dir=second"))
    second = native(etcd, "second")
    revision, keys = contents(second)
    snapshot, words = save(second, "second.db"), [f"--bump-revision={bump}", "--mark-compacted"] if bump else []
    real = real_etcd(etcd, snapshot, *words)
    revision += bump
    assert contents(real) == (revision, keys)
    assert f"1 keys at revision {revision}," in output(etcd.swiftwater("inspect", save(real)))
    real.ctl("put", "b", "2")
    watch = rpc.WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": revision})
    events = next(answer.events for answer in stubs.WatchStub(channel(real)).Watch(iter([watch]), timeout=60) if answer.events)
    assert [event.kv.key for event in events] == [b"b"]
    real.ctl("compact", "--physical", revision + 1)
    real.kill()
    etcd.restore(snapshot, [real], *words)
    assert contents(real.start()) == (revision, keys)


def test_passwords_and_permissions_work_in_etcd(etcd):
    member = etcd.member().start()
    for line in ["put a 1", "user add root:secret", "user grant-role root root", "user add ann:pässword", "user add tenant --no-password",
                 f"user add long:{'x' * 73}", "role add app", "role grant-permission app write --prefix app/", "user grant-role ann app"]:
        member.ctl(*line.split())
    cli(member, "role", "grant", "app", "read", "--all")
    member.ctl("auth", "enable")
    member.ctl(f"--user=long:{'x' * 73}", "user", "get", "long")
    assert "authentication failed" in member.try_ctl(f"--user=long:{'x' * 72}y", "user", "get", "long").stderr
    member.ctl_flags += ["--user=root:secret"]
    real = real_etcd(etcd, save(member))
    assert "user name is empty" in real.try_ctl("get", "a").stderr
    assert "authentication failed" in real.try_ctl("--user=ann:wrong", "get", "a").stderr
    assert real.ctl("--user=ann:pässword", "get", "a") == "a\n1\n"
    real.ctl("--user=ann:pässword", "put", "app/x", "1")
    assert "permission denied" in real.try_ctl("--user=ann:pässword", "put", "a", "2").stderr
    for line in ["user list", "role list", "user get ann", "auth status"]:
        assert real.ctl("--user=root:secret", *line.split()) == member.ctl(*line.split())


def test_scrypt_passwords_leave_etcd_locked_and_survive_it(etcd):
    member = native(etcd, "first")
    for line in ["user add root:secret", "user grant-role root root", "auth enable"]:
        member.ctl(*line.split())
    member.ctl_flags += ["--user=root:secret"]
    real = real_etcd(etcd, save(member))
    assert "etcd cannot verify the passwords of root" in member.log()
    assert "user name is empty" in real.try_ctl("get", "a").stderr
    assert "authentication failed" in real.try_ctl("--user=root:secret", "get", "a").stderr
    real.stop()
    assert "authentication is on" in output(etcd.swiftwater("restore", real.data, "--data-dir=second"))
    native(etcd, "second").ctl("--user=root:secret", "put", "a", "1")


def test_native_data_is_kept_until_etcd_changes_it(etcd):
    first = native(etcd, "first")
    for line in ["set --list kept a b", "set --list changed a b", "set --ttl 900500ms brief 1", "role add ops",
                 "role grant ops --administer", "user add ann --no-password", "user limit ann --requests 77"]:
        cli(first, *line.split())

    def shown(member):
        return [cli(member, *line.split()) for line in ["strln kept", "strln changed", "role list", "user list"]]

    snapshot = save(first)
    output(etcd.swiftwater("restore", snapshot, "--data-dir=second"))
    second = native(etcd, "second")
    assert (shown(second), contents(second)[1], leases(second)) == (shown(first), contents(first)[1], leases(first))
    second.ctl("del", "brief")
    assert leases(second) == {}

    real = real_etcd(etcd, snapshot)
    assert contents(real) == contents(first)
    for line in ['put changed ["a","b"]', "role delete ops", "role add ops", f"lease revoke {min(leases(real)):x}"]:
        real.ctl(*line.split())
    assert "etcd has changed users or roles" in output(etcd.swiftwater("import", "--from-etcd", real.endpoint, "--data-dir=third"))
    keys = contents(real)[1]
    real.kill()
    for member in native(etcd, "third"), real.start():
        kept, changed, role, _ = shown(member)
        assert (kept, changed, "administer" in role) == ("2\n", "9\n", False)
        assert (contents(member)[1], leases(member)) == (keys, {})


def test_the_tools_read_both_formats_from_files_and_pipes(etcd):
    member = native(etcd, "first")
    member.ctl("put", "a", "1")
    cli(member, "backup", "--allow-stale", "old.db")
    old, new = etcd.directory / "old.db", save(member)
    assert old.read_bytes().startswith(b"SWbk")
    reports = [json.loads(output(etcd.swiftwater("--output=json", "inspect", file))) for file in (old, new)]
    assert {name for name in reports[0] if reports[0][name] != reports[1][name]} <= {"taken_ms", "bytes", "checksum", "index"}
    for file in old, new:
        whole = file.read_bytes()
        for number, source in enumerate([file, "-", "/dev/stdin"]):
            done = etcd.swiftwater("--output=json", "restore", source, "--data-dir", f"{file}{number}", input=whole, text=False, status=0)
            assert json.loads(done.stdout)["backup"]["keys"] == 1
        for damaged in whole[:-1], whole[:-32], whole[:100], whole + b"\n", whole[:90] + bytes([whole[90] ^ 1]) + whole[91:]:
            file.write_bytes(damaged)
            for done in etcd.swiftwater("inspect", file), etcd.swiftwater("restore", file, "--data-dir=never"):
                assert (done.returncode, file.name in done.stderr) == (65, True), done.stderr
    assert not (etcd.directory / "never").exists()


def test_a_stream_shows_one_revision_and_counts_its_bytes(etcd):
    member = native(etcd, "first")
    kv = stubs.KVStub(channel(member))
    for number in range(24):
        revision = kv.Put(rpc.PutRequest(key=b"%d" % number, value=random.randbytes(1 << 20))).header.revision
    maintenance = stubs.MaintenanceStub(channel(member))
    for _ in range(4):
        abandoned = maintenance.Snapshot(rpc.SnapshotRequest())
        next(abandoned)
        abandoned.cancel()
    stream = maintenance.Snapshot(rpc.SnapshotRequest())
    pieces = [next(stream)]
    member.ctl("del", "--prefix", "")
    member.ctl("compact", revision + 1)
    *pieces, last = [*pieces, *stream]
    file = b"".join(piece.blob for piece in pieces)
    assert (last.blob, last.remaining_bytes) == (hashlib.sha256(file).digest(), 0)
    left = len(file)
    for piece in pieces:
        left -= len(piece.blob)
        assert (piece.remaining_bytes, piece.version) == (left, "3.6.0")
    (etcd.directory / "slow.db").write_bytes(file + last.blob)
    assert f"24 keys at revision {revision}," in output(etcd.swiftwater("restore", "slow.db", "--data-dir=second"))


def test_the_gateway_sends_a_snapshot_without_a_leader(etcd):
    survivor, other = etcd.cluster(2)
    survivor.ctl("put", "a", "1")
    before = contents(survivor)
    other.kill()
    eventually(lambda: not survivor.status().get("leader"), "the leader is lost")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{survivor.client_url}/v3/maintenance/snapshot", b"{}", 30) as lines:
        (etcd.directory / "json.db").write_bytes(b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines))
    assert contents(real_etcd(etcd, "json.db")) == before

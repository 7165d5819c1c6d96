"""Imports, restores and mirrors keep revisions safe, and accept every healthy input. KEYS=1000000 runs the deletions at full size."""

import os
import shutil
import struct

import pytest
from etcd import rpc_pb2 as rpc
from expect import equal, eventually, true
from members import ELECTION_TIMEOUT
from migration_rig import Etcd, Server, prefix, put

pytestmark = pytest.mark.suite(seconds=40, io_threads=2)
# More than one request of the mirror can name.
KEYS = int(os.environ.get("KEYS", "56000"))
LARGE_REQUESTS = ("--max-request-bytes", str(12 << 20))
LARGE_STORE = ("--max-request-size", "12MiB")


def events(server, revision):
    """Kind and key of each event of one revision, in order."""
    request = rpc.WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": revision})
    answers = server.call("Watch", iter([request]))
    first = next(answer for answer in answers if answer.events)
    answers.cancel()
    return [(event.type, event.kv.key) for event in first.events if event.kv.mod_revision == revision]


def fill_interleaved(server, keys):
    """Every other key belongs to the lease that is returned."""
    lease = server.ask("LeaseGrant", TTL=3_600).ID
    server.fill(put(b"k/%07d" % number, lease=lease * (number % 2)) for number in range(2 * keys))
    return lease


def delete_in_bulk(server, lease):
    ranges = [rpc.RequestOp(request_delete_range=prefix(start)) for start in (b"k/00005", b"k/")]
    return [server.change("LeaseRevoke", ID=lease), server.change("Txn", success=[ranges[0], put(b"marker", b"1"), ranges[1]])]


def test_the_mirror_follows_large_deletions_as_one_revision(rig):
    etcd = Etcd(rig).start()
    lease = fill_interleaved(etcd, KEYS)
    store = etcd.follower()
    revisions = delete_in_bulk(etcd, lease)
    equal(store.tool("mirror", "--from-etcd", etcd.endpoint, "--until-caught-up")["revision"], revisions[-1])
    equal([store.count(b"k/", revision) for revision in revisions], [KEYS, 0])
    equal(events(store, revisions[-1]), events(etcd, revisions[-1]))


def test_the_way_back_follows_large_deletions_as_one_revision(rig):
    etcd, store, keys = Etcd(rig).start(), Server(rig).start(), KEYS if "KEYS" in os.environ else 1_500
    etcd.fill(put(b"%s/%d" % (start, number)) for start in (b"a", b"s", b"z") for number in range(700))
    lease = fill_interleaved(store, keys)
    store.background("mirror", "--to-etcd", etcd.endpoint, "--accept-loss")
    eventually(lambda: etcd.count(b"z/") == 0, "etcd is made equal", 600, pause=0.1)
    equal([etcd.count(start) for start in (b"a/", b"k/", b"s/")], [0, 2 * keys, 0])
    before = etcd.revision()
    delete_in_bulk(store, lease)
    eventually(lambda: etcd.get(b"marker") and etcd.count(b"k/") == 0, "etcd follows", 300, pause=0.1)
    equal({etcd.count(b"k/", revision) for revision in range(before, etcd.revision() + 1)}, {2 * keys, keys, 0})


def test_the_way_back_stops_when_the_store_is_wiped(rig):
    etcd, store = Etcd(rig).start(), Server(rig).start()
    mirror = store.background("--timeout", "60s", "mirror", "--to-etcd", etcd.endpoint)
    # The first key may arrive by the comparison. The second proves that the mirror watches.
    for count in (1, 2):
        store.ask("Put", key=b"k/%d" % count)
        eventually(lambda count=count: etcd.count(b"k/") == count, "etcd follows")
    store.kill()
    shutil.rmtree(store.data)
    store.start()
    eventually(lambda: not mirror.is_running or etcd.count(b"k/") < 2, "the mirror meets the new store")
    equal(etcd.count(b"k/"), 2)
    true(mirror.wait_for_exit() != 0 and "the store was wiped" in mirror.log(), mirror.log())


@pytest.mark.main_path
def test_large_values_and_transactions_go_both_ways(rig):
    etcd, large = Etcd(rig).start(*LARGE_REQUESTS), os.urandom(11 << 20)
    etcd.ask("Put", key=b"imported", value=large)
    store = etcd.follower(flags=LARGE_STORE)
    etcd.ask("Put", key=b"followed", value=large)
    etcd.ask("Txn", success=[put(b"part/%d" % number, large[:100_000]) for number in range(110)])
    store.tool("mirror", "--from-etcd", etcd.endpoint, "--switch-over")
    equal((store.revision(), store.count(b"part/")), (etcd.revision(), 110))
    back = Etcd(rig).start(*LARGE_REQUESTS)
    store.tool("mirror", "--to-etcd", back.endpoint, "--switch-over")
    true(back.get(b"imported") == back.get(b"followed") == large and back.count(b"part/") == 110, "all values are back")


def test_a_mirror_into_a_full_store_says_so_and_resumes(rig):
    etcd = Etcd(rig).start()
    store = etcd.follower(flags=("--quota", "4MiB"))
    for number in range(8):
        etcd.ask("Put", key=b"k/%d" % number, value=bytes(1 << 20))
    said = store.tool("mirror", "--from-etcd", etcd.endpoint, "--switch-over", status=2)
    true("--quota" in said, said)
    etcd.ask("Put", key=b"k/etcd is still open")
    store.kill()
    store.start()
    eventually(lambda: not store.ask("Alarm").alarms, "the quota is raised")
    store.tool("mirror", "--from-etcd", etcd.endpoint, "--switch-over")
    equal(store.count(b"k/"), 9)


def test_restores_fill_an_empty_volume_and_give_short_new_revisions(rig):
    store = Server(rig).start()
    last = store.ask("Put", key=b"k", value=b"v").header.revision
    for _ in range(2):
        file = store.save()
        for _ in range(2):
            store = Server(rig)
            (store.data / "lost+found").mkdir(parents=True)
            inode = store.data.stat().st_ino
            store.make("restore", file)
            equal(store.data.stat().st_ino, inode)
            true("not empty" in store.make("restore", file, status=64), "a member is not overwritten")
            true(last < store.start().revision() < 10**14, f"revision {store.revision()} after {last}")
            equal(store.get(b"k"), b"v")
            last = store.ask("Put", key=b"other").header.revision


def test_every_reader_needs_consent_for_a_copy_of_etcds_database(rig):
    etcd = Etcd(rig).start()
    etcd.ask("Put", key=b"k")
    equal(Server(rig).make("restore", etcd.save())["warnings"], [])
    etcd.kill()
    copy = (etcd.data / "member/snap/db").rename(rig.directory / "copy.db")
    readers = ["restore copy.db --data-dir", "restore - --data-dir", "import --from-etcd copy.db --data-dir",
               "import --follow --from-etcd copy.db --data-dir", "etcd-snapshot copy.db", "etcd-snapshot -"]
    for number, reader in enumerate(readers):
        line = f"cat copy.db | {rig.binaries / 'swiftwater'} {reader} out{number}"
        said = rig.run("sh", "-c", line, status=65).stderr
        true("may be missing" in said and "--accept-loss" in said and not (rig.directory / f"out{number}").exists(), said)
        true("may be missing" in rig.run("sh", "-c", f"{line} --accept-loss", status=0).stdout, "the warning is missing")
    true("may be missing" in rig.swiftwater("inspect", copy, status=0).stdout, "inspect only reports")


def test_the_marker_of_a_bumped_revision_is_no_damage(rig):
    """`etcdutl snapshot restore --bump-revision` leaves a record without a value at the compacted revision. Older etcd lacks that tool."""
    etcd, store = Etcd(rig).start(), Server(rig)
    revision = etcd.ask("Put", key=b"marker", value=bytes(77)).header.revision
    etcd.ask("Put", key=b"k", value=b"v")
    etcd.call("Compact", rpc.CompactionRequest(revision=revision, physical=True))
    file, size = etcd.save(), etcd.ask("Range", key=b"marker").kvs[0].ByteSize()
    file.write_bytes(file.read_bytes()[:-32].replace(struct.pack("<II", 17, size), struct.pack("<II", 17, 0)))
    store.make("restore", file, "--accept-loss")
    equal((store.start().get(b"k"), store.get(b"marker")), (b"v", None))


def test_a_survivor_gives_a_snapshot_without_a_quorum(rig):
    members = [Server(rig) for _ in range(3)]
    founders = ",".join(f"n{i}={member.endpoint}" for i, member in enumerate(members))
    for number, member in enumerate(members):
        member.start("--name", f"n{number}", "--initial-cluster", founders, "--election-timeout", ELECTION_TIMEOUT, wait=False)
    survivor = members[0].wait_until_ready().connect()
    survivor.ask("Put", key=b"k", value=b"v")
    equal(survivor.get(b"k"), b"v")
    for member in members[1:]:
        member.kill()
    files = [survivor.save(), rig.directory / "backup"]
    survivor.kill()
    survivor.start(wait=False)
    survivor.tool("backup", "--allow-stale", files[1])
    for file in files:
        store = Server(rig)
        store.make("restore", file)
        equal(store.start().get(b"k"), b"v")

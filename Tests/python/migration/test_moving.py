"""A store moves from real etcd to Swiftwater, with clients that go on all the time.

Writers write to three members of etcd, a watcher follows, a client keeps a lease alive. The store is imported, `swiftwater mirror` follows,
and is killed, as are a member of etcd and our leader. After the switch-over the clients go on here: every acknowledged write is there at
the revision that was told, the watcher has heard every revision once and in order, and the lease lives on. Then all goes back to etcd.
"""

import json
import os
import random
import shutil
import signal
import subprocess
import time

import grpc
import pytest
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as services
from etcd_stores import Etcd
from expect import equal, eventually, true
from moving_clients import (EVERYTHING, FORGOTTEN_LEASE, LONG_LEASE, SHORT_LEASE, Client, Keeper, Move, Moved,
                            Watcher, Writer, refuses_writes)
from raw_protobuf import field
from rig import PATIENCE

pytestmark = pytest.mark.suite(slow=True, heavy=True, seconds=90)
REUSED_LEASE = 4714


def entries(client, **options):
    return [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease)
            for kv in client.read(**EVERYTHING, **options).kvs]


def fill(etcd):
    """Keys that were changed, deleted and made again, with leases, and a past that is compacted in part."""
    client = Client(etcd.endpoints)
    client.ask(services.LeaseStub, "LeaseGrant", rpc.LeaseGrantRequest(ID=LONG_LEASE, TTL=1000))
    put = lambda key, value, **more: client.ask(services.KVStub, "Put", rpc.PutRequest(key=key, value=value, **more))  # noqa: E731
    for round_ in range(3):
        for number in range(200):
            put(f"key/{number:03}".encode(), f"{round_} {'x' * (number % 50) * 40}".encode())
        client.ask(services.KVStub, "DeleteRange", rpc.DeleteRangeRequest(key=b"key/050", range_end=b"key/070"))
        if round_ == 1:
            revision = put(b"compacted", b"\xff\0").header.revision
            client.ask(services.KVStub, "Compact", rpc.CompactionRequest(revision=revision - 30))
    put(b"leased", b"for long", lease=LONG_LEASE)
    put(b"large", os.urandom(1_200_000))
    return client, put


@pytest.fixture
def etcd():
    with Etcd(3) as etcd:
        yield etcd


def check_writes_are_refused(endpoint):
    """Whoever is asked says so, and does not wait for a leader who would take it."""
    try:
        Client([endpoint]).ask(services.KVStub, "Put", rpc.PutRequest(key=b"a", value=b"b"), timeout=PATIENCE)
    except grpc.RpcError as error:
        true("takes no writes" in error.details(), f"{endpoint}: {error.code()} {error.details()}")
    else:
        raise AssertionError(f"{endpoint} took a write")


def test_a_file_of_etcds_is_the_whole_store(etcd):
    """The whole store from a file, under --follow and as a restore."""
    client, put = fill(etcd)
    file = str(etcd.directory / "snapshot.db")
    client.ask(services.LeaseStub, "LeaseGrant", rpc.LeaseGrantRequest(ID=FORGOTTEN_LEASE, TTL=5))
    revision = put(b"forgotten", b"1", lease=FORGOTTEN_LEASE).header.revision
    etcd[0].ctl("snapshot", "save", file)
    found = entries(client, revision=revision)
    with Moved(file, "--follow") as ours:
        equal(ours.imported["etcd"], {"revision": revision, "keys": len(found), "verified": True})
        here = Client(ours.endpoints, serializable=True)
        equal(entries(here), found)
        equal(here.read(key=b"a").header.revision, revision)
        # What it was before is known as far as etcd knew it.
        for past in (revision - 1, revision - 100, revision - 200):
            equal(entries(here, revision=past), entries(client, revision=past))
        for endpoint in ours.endpoints:
            check_writes_are_refused(endpoint)
        ours.tool("--endpoints", ours.endpoints[1], "--timeout", "1s", "set", "a", "b", status=3)
        # Its time is over, and etcd may know better.
        time.sleep(6)
        equal(entries(here), found)
        ours.tool("--endpoints", ours.endpoints[1], "mirror", "--without-etcd", "--accept-loss")
        here.serializable = False
        written = here.ask(services.KVStub, "Put", rpc.PutRequest(key=b"a", value=b"b")).header.revision
        true(10**9 < written < 10**14, f"revision {written} may have been etcd's, or is too long for Lua")
        eventually(lambda: not here.read(key=b"forgotten").kvs, "a lease that nobody keeps alive ends")
        equal(entries(here)[1:], [entry for entry in found if entry[0] != b"forgotten"])
        equal(ours.tool("restore", file, "--data-dir", "restored")["etcd"]["keys"], len(found))
    check_damage(etcd, (etcd.directory / "snapshot.db").read_bytes(), etcd.directory)


def check_damage(rig, good, directory):
    """With a checksum all damage is found. Without one, that of the file's structure never does harm."""
    file, target = directory / "damaged.db", directory / "from-damaged"
    dice = random.Random(1)
    for round_ in range(40):
        damaged = bytearray(good if round_ == 0 else good[:-32])
        # Most of what holds a page together stands at its beginning.
        for _ in range(1 + round_ % 3):
            page = dice.randrange(len(damaged) // 4096)
            damaged[page * 4096 + dice.choice([dice.randrange(64), dice.randrange(4096)])] = dice.randrange(256)
        if round_ % 10 == 9:
            del damaged[dice.randrange(len(damaged)):]
        file.write_bytes(damaged)
        done = rig.swiftwater("restore", file, "--data-dir", target)
        true(done.returncode in ((65,) if round_ == 0 else (0, 65)), f"round {round_}: {done.returncode}: {done.stdout}{done.stderr}")
        shutil.rmtree(target, ignore_errors=True)


def wait_for_revision(client, revision, what):
    eventually(lambda: client.read(key=b"a").header.revision >= revision, what)


def outcome(mirror):
    """What a switch-over prints. One that hangs is interrupted, so that it tells how far it came."""
    try:
        return mirror.communicate(timeout=60)
    except subprocess.TimeoutExpired:
        mirror.send_signal(signal.SIGINT)
        raise AssertionError(f"the switch-over hangs: {mirror.communicate(timeout=10)}") from None


def test_a_store_moves_while_its_clients_go_on(etcd):
    """Everything goes on while the store moves."""
    client, put = fill(etcd)
    client.ask(services.LeaseStub, "LeaseGrant", rpc.LeaseGrantRequest(ID=SHORT_LEASE, TTL=5))
    start = put(b"alive", b"1", lease=SHORT_LEASE).header.revision
    move = Move(etcd.endpoints)
    writers = [Writer(number, move) for number in range(8)]
    watcher, keeper = Watcher(move, start + 1), Keeper(move)
    clients = [*writers, watcher, keeper]
    for one in clients:
        one.start()
        etcd.callback(setattr, one, "stopped", True)
    with Moved(",".join(etcd.endpoints), "--follow") as ours:
        move.new = ours.endpoints
        mirror = ours.mirror()
        here = Client(ours.endpoints, serializable=True)
        wait_for_revision(here, ours.imported["etcd"]["revision"] + 50, "it follows")
        for cluster in None, etcd, ours:
            if cluster:
                leader = cluster.leader()
                leader.kill()
                leader.start()
            else:
                mirror.kill()
                mirror.wait()
                mirror = ours.mirror()
            wait_for_revision(here, here.read(key=b"a").header.revision + 100, "it goes on following")
        for name, request in [("LeaseGrant", rpc.LeaseGrantRequest(ID=REUSED_LEASE, TTL=5)),
                              ("LeaseRevoke", rpc.LeaseRevokeRequest(ID=REUSED_LEASE)),
                              ("LeaseGrant", rpc.LeaseGrantRequest(ID=REUSED_LEASE, TTL=3_600))]:
            client.ask(services.LeaseStub, name, request)
            if name == "LeaseGrant":
                revision = put(b"reused", b"", lease=REUSED_LEASE).header.revision
                wait_for_revision(here, revision, "it has the lease")
        done = ours.mirror("--switch-over")
        output, errors = outcome(done)
        equal((done.returncode, errors), (0, ""))
        last = json.loads(output)["revision"]
        move.is_over = True
        here.serializable = False
        # The way back releases the leases.
        os.kill(json.loads(output)["release_process"], signal.SIGTERM)
        # The other one sees that its work is done.
        true("no longer follows" in mirror.communicate(timeout=PATIENCE)[0].splitlines()[-1], "the mirror ends")
        counts = [writer.count for writer in writers]
        eventually(lambda: all(writer.count > count + 20 for writer, count in zip(writers, counts, strict=True)), "writers go on")
        for writer in writers:
            writer.is_paused = True
        eventually(lambda: all(writer.is_idle for writer in writers), "writers pause")
        end = here.read(key=b"a").header.revision
        eventually(lambda: watcher.next > end or watcher.problem, f"the watcher hears of revision {end}")
        equal([one.error for one in writers if one.error], [])
        equal(watcher.problem, None)
        revisions = [revision for revision, *_ in watcher.events]
        equal(revisions, list(range(start + 1, end + 1)))
        heard = {(revision, key, value) for revision, _, key, value in watcher.events}
        lost = [write for writer in writers for write in writer.acknowledged if write not in heard]
        equal(lost, [])
        for writer in writers:
            equal([int(value) for _, _, key, value in watcher.events if key == writer.key], list(range(1, writer.count + 1)))
        true(start < last < end, "revisions on both sides of the switch-over")
        true(not keeper.lost, "the lease was kept alive through it all")
        equal(here.read(key=b"alive").kvs[0].lease, SHORT_LEASE)
        equal(here.ask(services.LeaseStub, "LeaseTimeToLive", rpc.LeaseTimeToLiveRequest(ID=REUSED_LEASE)).grantedTTL, 3_600)
        print(f"      {len(revisions)} revisions, {last - start} of them etcd's; nobody wrote for {json.loads(output)['milliseconds']} ms")
        for writer in writers:
            # So many writes etcd takes, too.
            writer.pause, writer.is_paused = 0.05, False
        go_back(etcd, ours, move, writers)
        for one in clients:
            one.stopped = True
        true(not keeper.lost, "the lease was kept alive on the way back")
        check_large_values_on_the_way_back(Client(etcd.endpoints), ours)


def grant_leases_until_closed(client):
    """So the switch-over meets leases that are new to it."""
    def is_closed():
        try:
            lease = client.ask(services.LeaseStub, "LeaseGrant", rpc.LeaseGrantRequest(TTL=3_600)).ID
            client.ask(services.KVStub, "Put", rpc.PutRequest(key=b"registered/%d" % lease, lease=lease))
        except grpc.RpcError as error:
            return refuses_writes(error)
        return False
    eventually(is_closed, "the store is closed", 60)


def go_back(etcd, ours, move, writers):
    """The store goes on, and etcd takes its place again."""
    etcd[0].ctl("--command-timeout=60s", "alarm", "disarm")
    here, there = Client(ours.endpoints), Client(etcd.endpoints)
    mirror = ours.mirror(to="--to-etcd")
    for _ in range(2):
        before = here.read(key=b"a").header.revision
        wait_for_revision(there, before + 50, "etcd is brought up to date")
        mirror.kill()
        mirror.wait()
        here.ask(services.KVStub, "Put", rpc.PutRequest(key=b"meanwhile", value=str(before).encode()))
        here.ask(services.KVStub, "DeleteRange", rpc.DeleteRangeRequest(key=b"key/1", range_end=b"key/11"))
        # It is frozen below, and a request under way must not time out meanwhile.
        mirror = ours.mirror(to="--to-etcd", timeout="120s")
    eventually(lambda: [pair.value for pair in there.read(key=b"meanwhile").kvs] == [str(before).encode()], "the last mirror writes")
    here.ask(services.LeaseStub, "LeaseGrant", rpc.LeaseGrantRequest(ID=REUSED_LEASE + 1, TTL=5))
    here.ask(services.KVStub, "Put", rpc.PutRequest(key=b"reused/again", lease=REUSED_LEASE + 1))
    eventually(lambda: there.read(key=b"reused/again").kvs, "etcd has the lease")
    mirror.send_signal(signal.SIGSTOP)
    try:
        # A lease comes back with another time to live, a key gets the value that it had, and another lease ends.
        here.ask(services.LeaseStub, "LeaseRevoke", rpc.LeaseRevokeRequest(ID=REUSED_LEASE + 1))
        here.ask(services.LeaseStub, "LeaseGrant", rpc.LeaseGrantRequest(ID=REUSED_LEASE + 1, TTL=3_600))
        here.ask(services.KVStub, "Put", rpc.PutRequest(key=b"reused/again", lease=REUSED_LEASE + 1))
        here.ask(services.KVStub, "Put", rpc.PutRequest(key=b"meanwhile", value=str(before).encode()))
        here.ask(services.LeaseStub, "LeaseRevoke", rpc.LeaseRevokeRequest(ID=REUSED_LEASE))
        done = ours.mirror("--switch-over", to="--to-etcd")
        grant_leases_until_closed(here)
        output, errors = outcome(done)
        equal((done.returncode, errors), (0, ""))
        move.is_over = False
        counts = [writer.count for writer in writers]
        eventually(lambda: all(writer.count > count + 20 for writer, count in zip(writers, counts, strict=True)), "writers go on in etcd")
        for writer in writers:
            writer.stopped = True
            writer.join()
        # Neither a mirror that lags nor one that is started again overwrites what clients have written to etcd.
        mirror.send_signal(signal.SIGCONT)
        said = mirror.communicate(timeout=PATIENCE)
        true("another mirror" in said[0], f"the first mirror ends with {said}")
    finally:
        mirror.kill()
    for options in (), ("--switch-over",):
        again = ours.mirror(*options, to="--to-etcd")
        true("etcd may have newer data" in "".join(outcome(again)) and again.returncode == 2, "it is refused")
    equal([one.error for one in writers if one.error], [])
    equal(there.ask(services.LeaseStub, "LeaseTimeToLive", rpc.LeaseTimeToLiveRequest(ID=REUSED_LEASE + 1)).grantedTTL, 3_600)
    equal(there.ask(services.LeaseStub, "LeaseTimeToLive", rpc.LeaseTimeToLiveRequest(ID=REUSED_LEASE)).TTL, -1)
    last = json.loads(output)
    true(last["etcd_revision"] >= last["revision"], "etcd's revisions are not behind")
    left = entries(here, revision=last["revision"])
    content = lambda found: [(key, value, lease) for key, value, *_, lease in found if not key.startswith(b"writer")]  # noqa: E731
    equal(content(entries(there)), content(left))
    modified = {key: revision for key, _, _, revision, *_ in entries(there)}
    equal([key for key, _, _, revision, *_ in left if modified[key] < revision], [])
    equal([there.read(key=writer.key).kvs[0].value for writer in writers], [str(writer.count).encode() for writer in writers])


def check_large_values_on_the_way_back(there, ours):
    """First etcd has more than one page can hold. Then the store has a value that etcd refuses."""
    ours.tool("--endpoints", ",".join(ours.endpoints), "mirror", "--without-etcd", "--accept-loss")
    for number in range(36):
        there.ask(services.KVStub, "Put", rpc.PutRequest(key=b"old/%d" % number, value=bytes(1 << 20)))
    true("is not known to have been in this store" in outcome(ours.mirror("--until-caught-up", to="--to-etcd"))[1], "it is refused")
    outcome(ours.mirror("--until-caught-up", "--accept-loss", to="--to-etcd"))
    equal(there.read(key=b"old/", range_end=b"old0", count_only=True).count, 0)
    with grpc.insecure_channel(ours.endpoints[0]) as channel:
        channel.unary_unary("/swiftwater.v1.KV/Set")(field(1, b"too/large") + field(2, field(1, bytes(3 << 19))), timeout=PATIENCE)
    said = "".join(outcome(ours.mirror("--until-caught-up", to="--to-etcd")))
    true("too/large" in said and "--max-request-bytes" in said, said)

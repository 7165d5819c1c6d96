"""Native calls that ask for too much. Meanwhile and afterwards an honest client is served, no member dies, and memory is bounded."""

import contextlib
import functools
import gzip
import struct

import grpc
import pytest
from expect import equal, eventually, true
from fleet import Fleet
from floods import WIDE_OPEN, send_all
from grpc import StatusCode
from http2 import (
    DATA,
    GZIP,
    HEADERS,
    RST,
    SETTINGS,
    call,
    frame,
    greet,
    request_headers,
    until_closed,
    wait_for_headers,
    wait_until_read,
)
from latency import serve
from member import fails, op_keys, op_set
from process_memory import memory_of
from swiftwater.v1 import kv_pb2, mirror_pb2, raft_pb2, raft_pb2_grpc
from work import calls_ended, costing_less_than, wait_until_idle

pytestmark = pytest.mark.suite(seconds=45, heavy=True)


def test_transactions_that_wait_for_their_reader_count_as_they_are_decoded(world):
    member = world.members[0]
    pb = member.pb
    member.set(b"unread", b"x" * 1_400_000)
    get = pb.GetRequest(key=b"unread").SerializeToString()
    # Only a large answer waits for its reader.
    pings = pb.TransactRequest(operations=[{"ping": {}}] * 3_999 + [{"get": {"key": b"unread"}}]).SerializeToString()
    with world.http2() as connection:
        connection.sendall(frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)))
        connection.sendall(b"".join(call(n, b"/swiftwater.v1.KV/Get", get) for n in (1, 3, 5, 7)))
        send_all(connection, b"".join(call(stream, b"/swiftwater.v1.KV/Transact", pings) for stream in range(9, 8_000, 2)))
        until_closed(connection)
    world.honest()


def test_a_write_that_arrives_together_with_its_reset_is_not_applied(world):
    for index, member in enumerate(world.members):
        key = member.key()
        member.set(key, b"new")
        late = member.pb.SetRequest(key=key, value=member.data(b"given up")).SerializeToString()
        with world.http2(index) as connection:
            wait_until_read(connection, call(1, b"/swiftwater.v1.KV/Set", late) + frame(RST, 0, 1, struct.pack(">I", 8)))
            member.set(member.key(), b"behind it")
        if (value := member.get(key).value.data) != b"new":
            raise AssertionError(value)


def test_keep_alives_of_one_connection_get_no_other_client_refused(world):
    """Two megabytes ask more questions than a member takes requests at a time. The others are frozen, so none is answered."""
    member, head = world.members[0], request_headers(b"/swiftwater.v1.Lease/KeepAlive")
    flood = b"".join(frame(HEADERS, 4, stream, head) + frame(DATA, 0, stream, b"\0\0\0\0\2\x08\x01" * 2_300)
                     for stream in range(1, 240, 2))
    with world.http2() as connection:
        try:
            for other in world.cluster.members[1:]:
                other.pause()
            wait_until_read(connection, flood)
            write = member.kv.Set.future(member.pb.SetRequest(key=b"honest", value=member.data(b"x")), timeout=60)
            member.status()
        finally:
            for other in world.cluster.members[1:]:
                other.resume()
        if write.code() == grpc.StatusCode.RESOURCE_EXHAUSTED:
            raise AssertionError(f"another client's write was refused: {write.details()}")
        answers = member.channel.stream_stream("/swiftwater.v1.Lease/KeepAlive")(iter([b"\x08\x01"] * 10), timeout=60)
        if len(list(answers)) != 10:
            raise AssertionError("another client's keep-alives were not all answered")
    world.honest()


@pytest.mark.latency
def test_requests_that_would_keep_a_member_busy(world):
    """Each is refused for its size or at its first mistake, by every member, and no leader loses its place."""
    terms = [member.status().term for member in world.members]
    for path, body in (("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", b"\x3a\x00" * 4_500_000),
                       ("/swiftwater.v1.Raft/Propose", b"\x32\x00" * 50_000), ("/swiftwater.v1.Raft/Propose", b"\x32\x00" * 5_000_000),
                       ("/swiftwater.v1.Raft/AppendEntries", b"\x52\x00" * 5_000_000)):
        for member in world.members:
            fails(functools.partial(member.raw, path, body),
                  StatusCode.RESOURCE_EXHAUSTED, StatusCode.INVALID_ARGUMENT, StatusCode.FAILED_PRECONDITION)
    # The same in another member's name, so that the proposals are looked at.
    hellos = [raft_pb2.HelloResponse.FromString(member.raw("/swiftwater.v1.Raft/Hello", b"")) for member in world.members]
    for member, own, other in zip(world.members, hellos, hellos[1:] + hellos[:1], strict=True):
        head = raft_pb2.ProposeRequest(cluster=own.cluster, to=getattr(own, "from"), **{"from": getattr(other, "from")})
        body = head.SerializeToString() + b"\x32\x00" * 50_000
        fails(functools.partial(member.raw, "/swiftwater.v1.Raft/Propose", body), StatusCode.INVALID_ARGUMENT)
    world.honest()
    if terms != (now := [member.status().term for member in world.members]):
        raise AssertionError(f"terms were {terms} and are {now}")


def test_a_client_that_never_reads(world):
    """It asks for a hundred times a megabyte and takes nothing."""
    member = world.members[0]
    key = member.key()
    member.set(key, b"x" * (1 << 20))
    body = b"\x0a" + bytes([len(key)]) + key
    message = b"\0" + struct.pack(">I", len(body)) + body
    connections = []
    try:
        for _ in range(4):
            connection = world.http2()
            connections.append(connection)
            connection.settimeout(2)
            # The largest windows there are, so that only the member's own bound can hold it back.
            send_all(connection, WIDE_OPEN)
            for stream in range(1, 401, 2):
                send_all(connection, frame(HEADERS, 4, stream, request_headers()) + frame(DATA, 1, stream, message))
        world.honest()
        wait_until_idle(world.cluster[0])
        world.honest()
    finally:
        for connection in connections:
            connection.close()
    world.honest()


def test_a_client_that_reads_gets_sixty_large_answers_at_once(world):
    """What was deleted comes back: 60 MiB on one connection, of a leader and of followers."""
    for member in world.members:
        keys = [member.key("large") for _ in range(60)]
        for key in keys:
            member.set(key, b"x" * (1 << 20))
        calls = [member.kv.Delete.future(member.pb.DeleteRequest(key=key), timeout=60) for key in keys]
        for number, answer in enumerate(calls):
            if len(answer.result().previous.data) != 1 << 20:
                raise AssertionError(f"delete {number} brought back {len(answer.result().previous.data)} bytes")
    world.honest()


def test_short_transactions_that_would_copy_a_large_value_again_and_again(world):
    member = world.members[0]
    pb = member.pb
    member.set(b"copied", b"x" * 1_400_000)
    append, before = {"append": {"key": b"copied", "suffix": b"x"}}, world.memory()
    member.kv.Transact(pb.TransactRequest(operations=[append, {"set": {"key": b"copied", "keep_value": True}}] * 200), timeout=60)
    for _ in range(200):
        with contextlib.suppress(grpc.RpcError):
            member.kv.Transact(pb.TransactRequest(operations=[append, {"append": {"key": b"copied", "item": "x"}}]), timeout=60)
        member.kv.Transact(pb.TransactRequest(operations=[append]), timeout=60)
    if member.get(b"copied").value.data != b"x" * 1_400_400 or world.memory() - before > 100 << 20:
        raise AssertionError(f"another value, or {world.memory() - before >> 20} MiB more")


def test_two_hundred_watches_that_fill_their_connection_all_go_on(world):
    member = world.members[0]
    watches = [member.kv.Watch(member.pb.WatchRequest(prefix=prefix), timeout=60) for prefix in [b"room/"] * 199 + [b"room"]]
    for key, value, told in [(None, None, watches), (b"room/a", bytes(50_000), watches), (b"roomy", b"x", watches[-1:])]:
        if key:
            member.set(key, value)
        for watch in told:
            next(news for news in watch if news.changes or not key)


@pytest.mark.latency
def test_much_that_is_asked_for_at_once_keeps_nobody_waiting(world):
    """A few kilobytes ask for gigabytes, or unpack to megabytes. An honest writer is served before they are."""
    leader = world.cluster.leader()
    leads = world.cluster.members.index(leader)
    member, other = world.members[leads], world.members[leads - 1]
    pb = member.pb
    member.set(b"large", b"x" * 1_000_000)
    for first in range(0, 100_000, 5_000):
        member.transact(*(op_set(b"many/%06d" % number, b"x") for number in range(first, first + 5_000)))
    gets = pb.TransactRequest(operations=[pb.Operation(get=pb.GetRequest(key=b"large"))] * 16).SerializeToString()
    empties = gzip.compress(pb.SetRequest(key=b"list", value=pb.Value(list=pb.StringList(items=[""] * 2_000_000))).SerializeToString())
    # The honest writer asks another member, so its calls are not counted.
    unpacked = functools.partial(calls_ended, leader, "/swiftwater.v1.KV/Set")

    def write_beside(method, flood):
        with world.http2(leads) as connection:
            send_all(connection, WIDE_OPEN + b"".join(flood))
            wait_for_headers(connection, 1)
            return serve(f"a write beside large calls of {method}", 0.5, lambda: other.set(b"honest", b"x"), 3, unpacked)

    terms = [each.status().term for each in world.members]
    for method, request, count in [("Transact", gets, 60), ("Keys", b"", 100)]:
        flood = [call(2 * n + 1, f"/swiftwater.v1.KV/{method}".encode(), request) for n in range(count)]
        with costing_less_than(100, leader):
            write_beside(method, flood)
    before, flood = unpacked(), [call(stream, b"/swiftwater.v1.KV/Set", empties, GZIP, flag=b"\1") for stream in range(1, 25, 2)]
    true(write_beside("Set", flood) - before < 12, "three writes waited for all twelve")
    world.honest()
    equal([each.status().term for each in world.members], terms)


@pytest.mark.latency
def test_sixty_connections_with_requests_that_are_costly_to_decode_keep_no_short_one_waiting(world):
    """Each request has 4 KB, and two million unknown fields."""
    fields = gzip.compress(b"\x78\x00" * 2_000_000)
    flood = b"".join(call(stream, b"/swiftwater.v1.KV/Ping", fields, GZIP, flag=b"\1") for stream in (1, 3, 5))
    ended = functools.partial(calls_ended, world.cluster[0], "/swiftwater.v1.KV/Ping")
    before = ended()
    with contextlib.ExitStack() as stack:
        for connection in [stack.enter_context(world.http2()) for _ in range(60)]:
            connection.sendall(flood)
        eventually(lambda: ended() > before, "the flood has begun")
        done = serve("a call beside requests that are costly to decode", 0.8, world.members[0].status, 5, ended) - before
    true(done < 120, f"five calls waited for {done} of the 180")
    world.honest()


def test_cancelled_listings_keep_no_version_of_the_store():
    """Cancelled at once or half way, while a store of 8 MB is overwritten. In a new member: used ones have memory to spare."""
    pb, path, sizes = kv_pb2, b"/swiftwater.v1.KV/Keys", []
    with Fleet(1) as fleet:
        member = fleet.start().wait_for_leader()
        sets = [{"set": {"key": b"%08000d" % number, "value": {"data": bytes(8000)}}} for number in range(500)]
        with greet(member, frame(SETTINGS, 1, 0)) as connection:
            for early in range(1, 161, 4):
                late, cancel = early + 2, b"\0\0\0\x08"
                connection.sendall(call(early, path, b"") + frame(RST, 0, early, cancel) + call(late, path, b""))
                for first in range(0, 500, 50):
                    revision = member.kv.Transact(pb.TransactRequest(operations=sets[first:first + 50]), timeout=60).revision
                connection.sendall(frame(RST, 0, late, cancel))
                member.kv.Compact(pb.CompactRequest(revision=revision), timeout=60)
                sizes.append(memory_of(member) >> 20)
    print(f"      {sizes[14]} MiB after 15 rounds, {sizes[-1]} MiB after 40")
    if min(sizes[-5:]) - max(sizes[:15]) > 60:
        raise AssertionError(f"MiB after each round: {sizes}")


def test_a_transaction_that_lists_the_store_700_times_gets_into_no_log(world):
    """Every member would have to scan for it."""
    member = world.members[0]
    for first in range(0, 20_000, 5_000):
        member.transact(*(op_set(b"listed/%05d" % number, b"x") for number in range(first, first + 5_000)))
    before = max(each.status().last_log_index for each in world.members)
    listings = [op_keys(prefix=b"listed/", limit=10_000)] * 700
    for _ in range(10):
        fails(lambda: member.transact(op_set(b"s", b"x"), *listings), grpc.StatusCode.RESOURCE_EXHAUSTED)
    grown = max(each.status().last_log_index for each in world.members) - before
    true(grown < 10, f"{grown} entries for ten requests")


def test_of_a_candidates_requests_for_a_vote_one_is_kept_at_most(world):
    member, status = world.members[0], world.members[0].status()
    request = raft_pb2.RequestVoteRequest(cluster=status.cluster_id, to=status.member_id, term=status.term + 1, **{"from": 7})
    calls = [raft_pb2_grpc.RaftStub(member.channel).RequestVote.future(request) for _ in range(200)]
    try:
        eventually(lambda: sum(not one.done() for one in calls) <= 1, "all requests but the newest have ended")
        if refusals := {one.code() for one in calls if one.done()} - {grpc.StatusCode.OK, grpc.StatusCode.ABORTED}:
            raise AssertionError(f"they were not taken for requests of this cluster: {refusals}")
    finally:
        for one in calls:
            one.cancel()
    world.honest()


def test_a_request_may_have_5_mib_and_no_byte_more_packed_or_not(world):
    """A Ping with a field that nobody knows, whose tag and length take five bytes."""
    member = world.members[0]
    ping = member.channel.unary_unary("/swiftwater.v1.KV/Ping")
    fits, over = (b"\x72" + member.data(bytes((5 << 20) - 5 + more)).SerializeToString()[1:] for more in (0, 1))
    for packing in grpc.Compression:
        ping(fits, timeout=60, compression=packing)
        fails(functools.partial(ping, over, timeout=60, compression=packing), grpc.StatusCode.RESOURCE_EXHAUSTED)


def test_a_mirrored_revision_of_14_mb_reaches_the_followers_and_numbers_that_would_overflow_are_refused():
    with Fleet(3) as fleet:
        follow = fleet.start().wait_for_leader().connection.unary_unary("/swiftwater.v1.Mirror/Follow")

        def batch(keys, size, version):
            changes = [{"key": b"%d" % key, "value": {"data": bytes(size)}, "revision": 2, "created": 2, "version": version}
                       for key in range(keys)]
            return mirror_pb2.FollowRequest(after_revision=1, changes=changes, begin=True).SerializeToString()
        far = mirror_pb2.FollowRequest(after_revision=1, end_revision=2**62 - 1, begin=True).SerializeToString()
        for request in (batch(1, 1, 2**64 - 1), far):
            if (code := follow.future(request, timeout=60).code()) != grpc.StatusCode.INVALID_ARGUMENT:
                raise AssertionError(f"{mirror_pb2.FollowRequest.FromString(request)} got {code}")
        follow(batch(14, 1_000_000, 1), timeout=60)

"""Clients that behave badly. After each, and during each, an honest client is served, no member has died, and
memory is bounded.

    hostile.py .build/release
"""

import contextlib
import gzip
import os
import pathlib
import resource
import signal
import socket
import struct
import sys
import time

import grpc

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

import cluster as clusters  # noqa: E402
from expect import eventually  # noqa: E402
from http2 import CONTINUATION, DATA, HEADERS, PING, PREFACE, RST, SETTINGS, WINDOW, frame, literal, request_headers  # noqa: E402
from process_memory import memory_of  # noqa: E402
from runner import Runner, checks_of  # noqa: E402

MEMORY_LIMIT = 600 << 20


class World:
    def __init__(self, cluster, members):
        self.cluster, self.members = cluster, members

    def connect(self, index=0):
        host, port = self.cluster.endpoints[index].split(":")
        return socket.create_connection((host, int(port)), timeout=10)

    def http2(self, index=0):
        connection = self.connect(index)
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0))
        return connection

    def memory(self):
        """The largest resident size among the members, in bytes."""
        return max(map(memory_of, self.cluster.processes))

    def honest(self):
        """An honest client at every member, on connections that it had before and on new ones."""
        for process in self.cluster.processes:
            if process.poll() is not None:
                raise AssertionError(f"a member ended with {process.returncode}:\n{self.cluster.logs()}")
        from member import Member, equal
        for member in self.members:
            key = member.key()
            member.set(key, b"honest")
            fresh = Member(member.endpoint)
            equal(fresh.get(key).value.data, b"honest")
            fresh.channel.close()
        if self.memory() > MEMORY_LIMIT:
            raise AssertionError(f"{self.memory() >> 20} MiB in one member")


def until_closed(connection, seconds=20):
    """Reads until the other side ends it; how many bytes came."""
    count, until = 0, time.monotonic() + seconds
    connection.settimeout(1)
    while time.monotonic() < until:
        try:
            got = connection.recv(65536)
        except TimeoutError:
            continue
        except ConnectionError:
            return count
        if not got:
            return count
        count += len(got)
    raise AssertionError(f"still open after {seconds} s")


def send_all(connection, data):
    """Sends as much as the other side takes before it hangs up."""
    try:
        connection.sendall(data)
    except (ConnectionError, TimeoutError):
        pass


def check_garbage_instead_of_http2(world):
    for garbage in (b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", os.urandom(4096), b"\0" * 100_000,
                    b"PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n", b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + os.urandom(500)):
        with world.connect() as connection:
            send_all(connection, garbage)
            until_closed(connection)
    world.honest()


def check_frames_that_break_the_rules(world):
    for bad in (frame(DATA, 0, 0, b"x"), frame(HEADERS, 4, 0, b""), frame(HEADERS, 4, 2, request_headers()), frame(PING, 0, 0, b"short"),
                frame(WINDOW, 0, 0, b"\0\0\0\0"), frame(CONTINUATION, 4, 1, b""), frame(SETTINGS, 0, 0, b"\0\5\0\0\0\0"),
                frame(HEADERS, 4, 1, b"\xff\xff\xff\xff\xff\xff"), struct.pack(">I", 1 << 23)[1:] + b"\0\0\0\0\0\1"):
        with world.http2() as connection:
            send_all(connection, bad)
            until_closed(connection)
    world.honest()


def check_header_bomb(world):
    """Headers without end, and headers that grow when unpacked: 16 KiB is what a list may have."""
    with world.http2() as connection:
        send_all(connection, frame(HEADERS, 0, 1, request_headers()))
        for _ in range(2000):
            try:
                connection.sendall(frame(CONTINUATION, 0, 1, literal(b"x-bomb", b"y" * 8000)))
            except OSError:
                break
        else:
            raise AssertionError("16 MB of headers were taken")
    indexed = b"\x40" + bytes([6]) + b"x-bomb" + b"\x7f" + bytes([3000 - 127 & 127 | 128, 3000 - 127 >> 7]) + b"y" * 3000
    with world.http2() as connection:
        for stream in range(1, 400, 2):
            block = (request_headers() + indexed if stream == 1 else request_headers()) + b"\xbe" * 4000
            try:
                connection.sendall(frame(HEADERS, 5, stream, block))
            except OSError:
                break
    world.honest()


def check_message_longer_than_announced_limit(world):
    """A gRPC prefix that announces 4 GiB: refused, not allocated."""
    before = world.memory()
    with world.http2() as connection:
        send_all(connection, frame(HEADERS, 4, 1, request_headers()) + frame(DATA, 0, 1, b"\0\xff\xff\xff\xff" + b"x" * 1000))
        time.sleep(0.2)
        if world.memory() - before > 64 << 20:
            raise AssertionError("memory was set aside for an announced length")
        world.honest()


def check_floods_of_control_frames(world):
    ping, settings = frame(PING, 0, 0, b"12345678"), frame(SETTINGS, 0, 0)
    open_and_reset = b"".join(frame(HEADERS, 4, stream, request_headers()) + frame(RST, 0, stream, b"\0\0\0\x08")
                              for stream in range(1, 40_001, 2))
    for flood in (ping * 200_000, settings * 200_000, open_and_reset, frame(DATA, 0, 1, b"") * 200_000):
        with world.http2() as connection:
            connection.settimeout(5)
            send_all(connection, flood)
            world.honest()


def holds_little(world, pieces, settings=b""):
    """Sends on one connection that never reads, as long as the member takes it."""
    before = world.memory()
    with world.http2() as connection, contextlib.suppress(ConnectionError, TimeoutError):
        connection.settimeout(2)
        connection.sendall(frame(SETTINGS, 0, 0, settings))
        for piece in pieces:
            connection.sendall(piece)
            if world.memory() - before > 150 << 20:
                break
        world.honest()
        time.sleep(1)
        if (grown := world.memory() - before) > 150 << 20:
            raise AssertionError(f"one connection takes {grown >> 20} MiB")
    world.honest()


def check_resets_that_nobody_reads_do_not_pile_up(world):
    holds_little(world, (b"".join(frame(HEADERS, 5, stream, b"\x83") for stream in range(first, first + 40_000, 2))
                         for first in range(1, 8_000_000, 40_000)))


def check_what_waits_for_a_hundred_connections_that_read_nothing_is_bounded_for_all_together(world):
    """Each leaves 20,000 resets behind."""
    rejected = b"".join(frame(HEADERS, 5, stream, b"\x83") for stream in range(1, 80_000, 2))
    host, port = world.cluster.endpoints[0].split(":")
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            connection = stack.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
            connection.settimeout(2)
            connection.connect((host, int(port)))
            with contextlib.suppress(ConnectionError, TimeoutError):
                connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + rejected)
        eventually(lambda: "bytes of responses are unread" in world.cluster.logs(), "some of them are dropped", 30)
        world.honest()


def check_web_requests_that_are_reset_at_once_do_not_take_all_descriptors(world):
    head = b"".join(literal(*field) for field in [(b":method", b"GET"), (b":scheme", b"http"), (b":path", b"/livez"), (b":authority", b"localhost")])
    descriptors = pathlib.Path(f"/proc/{world.cluster.processes[0].pid}/fd")
    before = len(os.listdir(descriptors))
    with world.http2() as connection:
        for first in range(1, 400_000, 2_000):
            connection.sendall(b"".join(frame(HEADERS, 5, stream, head) + frame(RST, 0, stream, b"\0\0\0\x08") for stream in range(first, first + 2_000, 2)))
            if (grown := len(os.listdir(descriptors)) - before) > 1_000:
                raise AssertionError(f"one connection takes {grown} descriptors")
    world.honest()


def check_bodies_of_web_requests_in_frames_of_one_byte_fill_no_member(world):
    fields = [(b":method", b"GET"), (b":scheme", b"http"), (b":path", b"/v1/kv/watch?key=a"), (b":authority", b"localhost"), (b"content-length", b"9000000")]
    streams = range(1, 80, 2)
    heads = b"".join(frame(HEADERS, 4, stream, b"".join(literal(*field) for field in fields)) for stream in streams)
    holds_little(world, [frame(SETTINGS, 1, 0) + heads] + [b"".join(frame(DATA, 0, stream, b"x") * 1_000 for stream in streams)] * 200)


def check_idle_streams_do_not_keep_what_they_unpacked(world):
    packed = gzip.compress(b"\x08\x01\x9a\x06\x80\x80\x80\x02" + bytes(4 << 20))
    head = request_headers(b"/swiftwater.v1.Lease/KeepAlive", (b"grpc-encoding", b"gzip"))
    holds_little(world, (frame(HEADERS, 4, stream, head) + frame(DATA, 0, stream, b"\1" + struct.pack(">I", len(packed)) + packed)
                         for stream in range(1, 160, 2)))


def check_small_answers_that_nobody_reads_take_little_more_than_their_bytes(world):
    questions = b"\0\0\0\0\2\x08\x01" * 2_300
    head = request_headers(b"/swiftwater.v1.Lease/KeepAlive")
    holds_little(world, (frame(HEADERS, 4, stream, head) + frame(DATA, 0, stream, questions) * 4 for stream in range(1, 600, 2)),
                 settings=struct.pack(">HI", 4, 0))


def check_transactions_that_wait_for_their_reader_count_as_they_are_decoded(world):
    member = world.members[0]
    pb = member.pb
    member.set(b"unread", b"x" * 1_400_000)
    get = pb.GetRequest(key=b"unread").SerializeToString()
    # Only a large answer waits for its reader.
    pings = pb.TransactRequest(operations=[{"ping": {}}] * 3_999 + [{"get": {"key": b"unread"}}]).SerializeToString()
    with world.http2() as connection:
        connection.sendall(frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)) + b"".join(call(n, b"/swiftwater.v1.KV/Get", get) for n in (1, 3, 5, 7)))
        send_all(connection, b"".join(call(stream, b"/swiftwater.v1.KV/Transact", pings) for stream in range(9, 8_000, 2)))
        until_closed(connection)
    world.honest()


def check_a_write_that_arrives_together_with_its_reset_is_not_applied(world):
    for index, member in enumerate(world.members):
        key = member.key()
        member.set(key, b"new")
        late = member.pb.SetRequest(key=key, value=member.data(b"given up")).SerializeToString()
        with world.http2(index) as connection:
            connection.sendall(call(1, b"/swiftwater.v1.KV/Set", late) + frame(RST, 0, 1, struct.pack(">I", 8)) + frame(PING, 0, 0, b"all read"))
            heard = b""
            while b"all read" not in heard:
                if not (more := connection.recv(4096)):
                    raise AssertionError("the member closed the connection")
                heard += more
            member.set(member.key(), b"behind it")
        if (value := member.get(key).value.data) != b"new":
            raise AssertionError(value)


def check_keep_alives_of_one_connection_get_no_other_client_refused(world):
    """Two megabytes ask more questions than a member takes requests at a time. The others are frozen meanwhile: no question is answered."""
    member, head = world.members[0], request_headers(b"/swiftwater.v1.Lease/KeepAlive")
    flood = b"".join(frame(HEADERS, 4, stream, head) + frame(DATA, 0, stream, b"\0\0\0\0\2\x08\x01" * 2_300) for stream in range(1, 240, 2))
    with world.http2() as connection:
        try:
            for process in world.cluster.processes[1:]:
                process.send_signal(signal.SIGSTOP)
            connection.sendall(flood + frame(PING, 0, 0, b"all read"))
            heard = b""
            while b"all read" not in heard:
                if not (more := connection.recv(65536)):
                    raise AssertionError("the connection was closed")
                heard += more
            write = member.kv.Set.future(member.pb.SetRequest(key=b"honest", value=member.data(b"x")), timeout=10)
            member.status()
        finally:
            for process in world.cluster.processes[1:]:
                process.send_signal(signal.SIGCONT)
        if write.code() == grpc.StatusCode.RESOURCE_EXHAUSTED:
            raise AssertionError(f"another client's write was refused: {write.details()}")
        answers = member.channel.stream_stream("/swiftwater.v1.Lease/KeepAlive")(iter([b"\x08\x01"] * 10), timeout=10)
        if len(list(answers)) != 10:
            raise AssertionError("another client's keep-alives were not all answered")
    world.honest()


def check_requests_that_would_keep_a_member_busy(world):
    """Each is refused for its size or at its first mistake, by every member, and no leader loses its place."""
    from grpc import StatusCode
    from member import fails
    from swiftwater.v1 import raft_pb2
    terms = [member.status().term for member in world.members]
    for path, body in (("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", b"\x3a\x00" * 4_500_000),
                       ("/swiftwater.v1.Raft/Propose", b"\x32\x00" * 50_000), ("/swiftwater.v1.Raft/Propose", b"\x32\x00" * 5_000_000),
                       ("/swiftwater.v1.Raft/AppendEntries", b"\x52\x00" * 5_000_000)):
        for member in world.members:
            fails(lambda: member.raw(path, body), StatusCode.RESOURCE_EXHAUSTED, StatusCode.INVALID_ARGUMENT, StatusCode.FAILED_PRECONDITION)
    # The same in another member's name, so that the proposals are looked at.
    hellos = [raft_pb2.HelloResponse.FromString(member.raw("/swiftwater.v1.Raft/Hello", b"")) for member in world.members]
    for member, own, other in zip(world.members, hellos, hellos[1:] + hellos):
        head = raft_pb2.ProposeRequest(cluster=own.cluster, to=getattr(own, "from"), **{"from": getattr(other, "from")})
        fails(lambda: member.raw("/swiftwater.v1.Raft/Propose", head.SerializeToString() + b"\x32\x00" * 50_000), StatusCode.INVALID_ARGUMENT)
    world.honest()
    if terms != (now := [member.status().term for member in world.members]):
        raise AssertionError(f"terms were {terms} and are {now}")


def check_a_client_that_never_reads(world):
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
            send_all(connection, frame(SETTINGS, 0, 0, struct.pack(">HI", 4, (1 << 31) - 1)) + frame(WINDOW, 0, 0, struct.pack(">I", (1 << 31) - 65536)))
            for stream in range(1, 401, 2):
                send_all(connection, frame(HEADERS, 4, stream, request_headers()) + frame(DATA, 1, stream, message))
        for _ in range(10):
            world.honest()
            time.sleep(0.1)
    finally:
        for connection in connections:
            connection.close()
    world.honest()


def check_a_client_that_reads_gets_sixty_large_answers_at_once(world):
    """What was deleted comes back: 60 MiB on one connection, of a leader and of followers."""
    for member in world.members:
        keys = [member.key("large") for _ in range(60)]
        for key in keys:
            member.set(key, b"x" * (1 << 20))
        calls = [member.kv.Delete.future(member.pb.DeleteRequest(key=key), timeout=30) for key in keys]
        for number, answer in enumerate(calls):
            if len(answer.result().previous.data) != 1 << 20:
                raise AssertionError(f"delete {number} brought back {len(answer.result().previous.data)} bytes")
    world.honest()


def check_short_transactions_that_would_copy_a_large_value_again_and_again(world):
    member = world.members[0]
    pb = member.pb
    member.set(b"copied", b"x" * 1_400_000)
    append, before = {"append": {"key": b"copied", "suffix": b"x"}}, world.memory()
    member.kv.Transact(pb.TransactRequest(operations=[append, {"set": {"key": b"copied", "keep_value": True}}] * 200), timeout=20)
    for _ in range(200):
        with contextlib.suppress(grpc.RpcError):
            member.kv.Transact(pb.TransactRequest(operations=[append, {"append": {"key": b"copied", "item": "x"}}]), timeout=20)
        member.kv.Transact(pb.TransactRequest(operations=[append]), timeout=20)
    if member.get(b"copied").value.data != b"x" * 1_400_400 or world.memory() - before > 100 << 20:
        raise AssertionError(f"another value, or {world.memory() - before >> 20} MiB more")


def check_two_hundred_watches_that_fill_their_connection_all_go_on(world):
    member = world.members[0]
    watches = [member.kv.Watch(member.pb.WatchRequest(prefix=b"room/" if number < 199 else b"room"), timeout=20) for number in range(200)]
    for key, value, told in [(None, None, watches), (b"room/a", bytes(50_000), watches), (b"roomy", b"x", watches[-1:])]:
        if key:
            member.set(key, value)
        for watch in told:
            next(news for news in watch if news.changes or not key)


def call(stream, path, message, *headers, flag=b"\0"):
    return frame(HEADERS, 4, stream, request_headers(path, *headers)) + frame(DATA, 1, stream, flag + struct.pack(">I", len(message)) + message)


def check_much_that_is_asked_for_at_once_keeps_nobody_waiting(world):
    """A few kilobytes ask for gigabytes, or unpack to megabytes. An honest writer never waits as long as an election takes."""
    leads = [each.status().role == each.cluster_pb.ROLE_LEADER for each in world.members].index(True)
    member, other = world.members[leads], world.members[leads - 1]
    pb = member.pb
    member.set(b"large", b"x" * 1_000_000)
    for first in range(0, 100_000, 5_000):
        sets = [pb.Operation(set=pb.SetRequest(key=b"many/%06d" % number, value=member.data(b"x"))) for number in range(first, first + 5_000)]
        member.kv.Transact(pb.TransactRequest(operations=sets), timeout=20)
    gets = pb.TransactRequest(operations=[pb.Operation(get=pb.GetRequest(key=b"large"))] * 16).SerializeToString()
    empties = gzip.compress(pb.SetRequest(key=b"list", value=pb.Value(list=pb.StringList(items=[""] * 2_000_000))).SerializeToString())
    floods = [[call(stream, b"/swiftwater.v1.KV/Transact", gets) for stream in range(1, 121, 2)],
              [call(stream, b"/swiftwater.v1.KV/Keys", b"") for stream in range(1, 201, 2)],
              [call(stream, b"/swiftwater.v1.KV/Set", empties, (b"grpc-encoding", b"gzip"), flag=b"\1") for stream in range(1, 25, 2)]]
    terms = [each.status().term for each in world.members]
    for flood in floods:
        with world.http2(leads) as connection:
            connection.settimeout(5)
            send_all(connection, frame(SETTINGS, 0, 0, struct.pack(">HI", 4, (1 << 31) - 1)) + frame(WINDOW, 0, 0, struct.pack(">I", (1 << 31) - 65536)))
            send_all(connection, b"".join(flood))
            longest, until = 0, time.monotonic() + 1.5
            while (began := time.monotonic()) < until:
                other.set(b"honest", b"x")
                longest = max(longest, time.monotonic() - began)
            print(f"      {sum(map(len, flood)):,} bytes: the honest writer waited {longest * 1000:.0f} ms at most")
            if longest > 0.5:
                raise AssertionError(f"an honest write took {longest:.2f} s")
    world.honest()
    if terms != (now := [each.status().term for each in world.members]):
        raise AssertionError(f"terms were {terms} and are {now}")


def check_sixty_connections_with_requests_that_are_costly_to_decode_keep_no_short_one_waiting(world):
    """Each request has 4 KB, and two million unknown fields."""
    fields = gzip.compress(b"\x78\x00" * 2_000_000)
    flood = b"".join(call(stream, b"/swiftwater.v1.KV/Ping", fields, (b"grpc-encoding", b"gzip"), flag=b"\1") for stream in (1, 3, 5))
    with contextlib.ExitStack() as stack:
        for connection in [stack.enter_context(world.http2()) for _ in range(60)]:
            connection.sendall(flood)
        longest, until = 0, time.monotonic() + 2
        while (began := time.monotonic()) < until:
            world.members[0].status()
            longest = max(longest, time.monotonic() - began)
    print(f"      an honest call waited {longest * 1000:.0f} ms at most")
    if longest > 0.8:
        raise AssertionError(f"an honest call took {longest:.2f} s")
    world.honest()


def check_cancelled_listings_keep_no_version_of_the_store(world):
    """Cancelled at once or half way, while a store of 8 MB is overwritten. In a new member: used ones have memory to spare."""
    from disks import Store
    pb, path, sizes = world.members[0].pb, b"/swiftwater.v1.KV/Keys", []
    with Store(world.cluster.binaries, 1) as store:
        store.start()
        member = store.wait_for_leader()
        sets = [{"set": {"key": b"%08000d" % number, "value": {"data": bytes(8000)}}} for number in range(500)]
        with socket.create_connection(member.endpoint.split(":"), timeout=10) as connection:
            connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + frame(SETTINGS, 1, 0))
            for early in range(1, 161, 4):
                late, cancel = early + 2, b"\0\0\0\x08"
                connection.sendall(call(early, path, b"") + frame(RST, 0, early, cancel) + call(late, path, b""))
                for first in range(0, 500, 50):
                    revision = member.kv.Transact(pb.TransactRequest(operations=sets[first:first + 50]), timeout=20).revision
                connection.sendall(frame(RST, 0, late, cancel))
                member.kv.Compact(pb.CompactRequest(revision=revision), timeout=20)
                sizes.append(memory_of(member.process) >> 20)
    print(f"      {sizes[14]} MiB after 15 rounds, {sizes[-1]} MiB after 40")
    if min(sizes[-5:]) - max(sizes[:15]) > 60:
        raise AssertionError(f"MiB after each round: {sizes}")


def check_a_transaction_that_lists_the_store_700_times_gets_into_no_log(world):
    """Every member would have to scan for it."""
    from member import fails, op_keys, op_set, true
    member = world.members[0]
    for first in range(0, 20_000, 5_000):
        member.transact(*(op_set(b"listed/%05d" % number, b"x") for number in range(first, first + 5_000)))
    before = max(each.status().last_log_index for each in world.members)
    for _ in range(10):
        fails(lambda: member.transact(op_set(b"s", b"x"), *[op_keys(prefix=b"listed/", limit=10_000)] * 700), grpc.StatusCode.RESOURCE_EXHAUSTED)
    grown = max(each.status().last_log_index for each in world.members) - before
    true(grown < 10, f"{grown} entries for ten requests")


def check_of_a_candidates_requests_for_a_vote_one_is_kept_at_most(world):
    from member import eventually
    from swiftwater.v1 import raft_pb2, raft_pb2_grpc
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


def check_a_request_may_have_5_mib_and_no_byte_more_packed_or_not(world):
    """A Ping with a field that nobody knows, whose tag and length take five bytes."""
    from member import fails
    member = world.members[0]
    ping = member.channel.unary_unary("/swiftwater.v1.KV/Ping")
    fits, over = (b"\x72" + member.data(bytes((5 << 20) - 5 + more)).SerializeToString()[1:] for more in (0, 1))
    for packing in grpc.Compression:
        ping(fits, timeout=20, compression=packing)
        fails(lambda: ping(over, timeout=20, compression=packing), grpc.StatusCode.RESOURCE_EXHAUSTED)


def check_a_mirrored_revision_of_14_mb_reaches_the_followers_and_numbers_that_would_overflow_are_refused(world):
    from disks import Store
    from swiftwater.v1 import mirror_pb2
    with Store(world.cluster.binaries, 3) as store:
        store.start()
        follow = grpc.insecure_channel(store.wait_for_leader().endpoint).unary_unary("/swiftwater.v1.Mirror/Follow")

        def batch(keys, size, version):
            changes = [{"key": b"%d" % key, "value": {"data": bytes(size)}, "revision": 2, "created": 2, "version": version}
                       for key in range(keys)]
            return mirror_pb2.FollowRequest(after_revision=1, changes=changes, begin=True).SerializeToString()
        for request in (batch(1, 1, 2**64 - 1), mirror_pb2.FollowRequest(after_revision=1, end_revision=2**62 - 1, begin=True).SerializeToString()):
            if (code := follow.future(request, timeout=20).code()) != grpc.StatusCode.INVALID_ARGUMENT:
                raise AssertionError(f"{mirror_pb2.FollowRequest.FromString(request)} got {code}")
        follow(batch(14, 1_000_000, 1), timeout=20)


def check_half_open_and_abandoned_connections(world):
    silent = [world.connect() for _ in range(50)]
    half = []
    for _ in range(50):
        connection = world.http2()
        connection.sendall(frame(HEADERS, 4, 1, request_headers()) + frame(DATA, 0, 1, b"\0\0\0"))
        half.append(connection)
    world.honest()
    # Those that never said a word are let go by themselves.
    for connection in silent:
        until_closed(connection, 30)
    for connection in half:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.close()
    world.honest()


def check_ten_thousand_idle_connections(world):
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    count = min(10_000, hard - 1_000)
    connections = []
    try:
        for number in range(count):
            connection = world.http2(number % 3)
            connection.sendall(frame(SETTINGS, 1, 0))
            connections.append(connection)
            if number % 2500 == 0:
                world.honest()
        world.honest()
        print(f"      {count} connections, {world.memory() >> 20} MiB in the largest member")
    finally:
        for connection in connections:
            connection.close()
    world.honest()


def check_a_host_with_hundreds_of_idle_connections_gives_way_before_another(world):
    class Narrow(clusters.Cluster):
        def arguments(self, i):
            return ["prlimit", "--nofile=1024", *super().arguments(i)]

    def greeted(source):
        connection = stack.enter_context(socket.create_connection(tuple(narrow.endpoints[0].split(":")), 10, (source, 0)))
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0))
        connection.recv(1)
        return connection

    with Narrow(world.cluster.binaries) as narrow, contextlib.ExitStack() as stack:
        from every_command import wait_until_ready
        from member import Member
        wait_until_ready([Member(endpoint) for endpoint in narrow.endpoints], 30)
        quietest, first = greeted("127.0.0.2"), greeted("127.0.0.66")
        for _ in range(850):
            greeted("127.0.0.66")
        until_closed(first)
        quietest.sendall(frame(PING, 0, 0, b"still up"))
        said = b""
        while b"still up" not in said:
            if not (more := quietest.recv(1 << 16)):
                raise AssertionError("the other host's only connection was closed")
            said += more


def check_calls_on_a_thousand_streams_at_once(world):
    """One connection, a thousand calls that stay open because their message never ends."""
    with world.http2() as connection:
        for stream in range(1, 2001, 2):
            connection.sendall(frame(HEADERS, 4, stream, request_headers()) + frame(DATA, 0, stream, b"\0\0\0\0\x10"))
        world.honest()
    world.honest()


def check_thousands_of_connections_that_speak_at_once_are_all_read(world):
    """While they waited for their turn, the loop polled them again and again: that took several times the work itself."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    pid = world.cluster.processes[0].pid
    seconds = lambda: sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")  # noqa: E731

    def cost(count, rounds):
        """Processor time for `count` connections that each send 2,000 frames of an unknown type and a PING."""
        before = seconds()
        for _ in range(rounds):
            os.kill(pid, signal.SIGSTOP)
            try:
                for connection in connections[:count]:
                    connection.sendall(frame(0x55, 0, 0, b"") * 2000 + frame(PING, 0, 0, b"answered"))
            finally:
                os.kill(pid, signal.SIGCONT)
            for connection in connections[:count]:
                said = b""
                while b"answered" not in said:
                    if not (more := connection.recv(1000)):
                        raise AssertionError("a connection was closed")
                    said += more
        return seconds() - before

    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(world.http2()) for _ in range(6000)]
        few, many = cost(300, 20), cost(6000, 1)
    print(f"      300 at a time: {few:.2f} s, 6,000 at once: {many:.2f} s")
    if many > 3 * few:
        raise AssertionError("the crowd costs more than three times its work")
    world.honest()


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with clusters.generate_stubs(), clusters.Cluster(sys.argv[1]) as own:
        from every_command import wait_until_ready
        from member import Member
        world = World(own, [Member(endpoint) for endpoint in own.endpoints])
        wait_until_ready(world.members, 30)
        runner = Runner()
        terms = max(member.status().term for member in world.members)
        for title, check in checks_of(sys.modules[__name__]):
            if not runner.check(title, check, world):
                print(own.logs())
        print(f"      terms: {terms} before, {max(member.status().term for member in world.members)} after")
        return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

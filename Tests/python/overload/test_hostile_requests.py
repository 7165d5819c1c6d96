"""Requests that are cheap to send and costly to answer."""

import contextlib
import http.client
import json
import socket
import struct
import time

import grpc
import pytest
from expect import equal, eventually, true
from http2 import DATA, END_HEADERS, HEADERS, RST, call, frame, framed, request_headers, until_closed, wait_for_headers, wait_until_read
from native_calls import ask, ask_each, ask_large, costly, fill, open_sessions, put, reading_nothing, status_of, transact
from process_memory import peak_mib
from raw_protobuf import field, parse
from swiftwater.v1 import kv_pb2 as pb
from swiftwater.v1 import lease_pb2, raft_pb2
from work import costing_less_than, loops, processor_seconds, taking_more_turns_than
from latency import timed

pytestmark = [pytest.mark.suite(seconds=45, io_threads=2), pytest.mark.cluster(members=1)]


def test_lists_cost_little_when_clients_of_etcd_read_them(cluster):
    request = pb.SetRequest(key=b"list", value={"list": {"items": ["\1" * 1_000_000]}})
    ask_large(cluster, "/swiftwater.v1.KV/Set", request.SerializeToString())
    with costing_less_than(100, cluster[0]), reading_nothing(cluster) as connection:
        connection.sendall(b"".join(
            call(stream, b"/etcdserverpb.KV/Range", field(1, b"list")) + frame(RST, 0, stream, struct.pack(">I", 8))
            for stream in range(1, 400, 2)))
        equal(json.loads(parse(parse(ask_large(cluster, "/etcdserverpb.KV/Range", field(1, b"list")))[2])[5]), ["\1" * 1_000_000])


def test_one_answer_to_a_client_of_etcd_has_a_bounded_size_of_lists(cluster):
    for number in range(5):
        request = pb.SetRequest(key=b"l%d" % number, value={"list": {"items": ["x" * 1_000_000]}})
        ask_large(cluster, "/swiftwater.v1.KV/Set", request.SerializeToString())
    lists = field(1, b"l") + field(2, b"m")
    true("4 MiB of lists" in ask_large(cluster, "/etcdserverpb.KV/Txn", field(2, field(1, lists))), "the transaction is refused")
    true(len(ask_large(cluster, "/etcdserverpb.KV/Range", lists)) > 5_000_000, "a Range has them all")
    true("the write was applied" in ask_large(cluster, "/etcdserverpb.KV/DeleteRange", lists + field(3, 1)), "the deletion is reported")


def test_a_member_with_very_many_addresses_is_refused_at_once(cluster):
    with costing_less_than(30, cluster[0]):
        true("URL" in ask_large(cluster, "/etcdserverpb.Cluster/MemberAdd", field(1, b"http://a:1") * 300_000), "it is refused")


@pytest.mark.cluster(members=3)
def test_without_a_leader_costly_writes_are_refused_together(cluster):
    fill(cluster, 5_000)
    ask(cluster, "KV/Get", pb.GetRequest(key=b"k"))
    for member in cluster.members[1:]:
        member.kill()
    eventually(lambda: not status_of(cluster).leader, "no leader is known")
    write = costly({"delete": {"key": b"a"}}).SerializeToString()
    with cluster[0].channel() as channel:
        began, ends = time.monotonic(), []
        calls = [channel.unary_unary("/swiftwater.v1.KV/Transact").future(write, timeout=60) for _ in range(40)]
        for each in calls:
            equal(each.code(), grpc.StatusCode.UNAVAILABLE)
            ends.append(time.monotonic() - began)
    true(ends[-1] < 2 * ends[0], "some began to wait for a leader only when others had given up")


@pytest.mark.latency
def test_a_member_that_stops_answers_the_costly_writes_that_wait(cluster):
    with cluster[0].channel() as channel:
        fill(cluster, 50_000)
        undone = pb.TransactRequest(
            operations=[{"delete_range": {"prefix": b"k"}}, {"set": put(b"a")}, {"append": {"key": b"a", "item": "x"}}])
        calls = [channel.unary_unary("/swiftwater.v1.KV/Transact").future(undone.SerializeToString(), timeout=60) for _ in range(500)]
        calls[3].exception()
        with timed("a member with a queue of costly writes stops", 5):
            cluster[0].stop()
        ends = [each.details() for each in calls if each.code() != grpc.StatusCode.FAILED_PRECONDITION]
    # The few writes that are in the log by then may outlast the grace period on a busy machine.
    answered = ends.count("this member is shutting down")
    true(answered > 0 and len(ends) - answered <= 8, f"{answered} of {len(ends)} were answered")


def test_a_member_is_not_healthy_before_it_has_applied_its_log(cluster):
    fill(cluster, 5_000)
    ask(cluster, "KV/Transact", *[costly({"delete": {"key": b"a"}})] * 200)
    applied = status_of(cluster).applied_index
    cluster[0].kill()
    cluster[0].start()
    with cluster[0].channel() as channel:
        health = channel.unary_unary("/grpc.health.v1.Health/Check")
        eventually(lambda: health(b"", timeout=60, wait_for_ready=True) == field(1, 1), "it serves")
    true(status_of(cluster).applied_index >= applied, "the log is applied")


def test_nested_transactions_compare_a_bounded_number_of_puts_and_deletes(cluster):
    def nested(count):
        """So many transactions of 40 deletes, then as many of 40 puts, eight in each transaction above them."""
        leaves = [b"".join(field(2, field(kind, field(1, b"%d/%d/%d" % (kind, leaf, number)))) for number in range(40))
                  for kind in (3, 2) for leaf in range(count)]
        within = lambda parts: b"".join(field(2, field(4, part)) for part in parts)  # noqa: E731
        return within(within(leaves[first:first + 8]) for first in range(0, len(leaves), 8))
    equal(parse(ask_large(cluster, "/etcdserverpb.KV/Txn", nested(10)))[2], 1)
    with costing_less_than(100, cluster[0]):
        equal(parse(ask_large(cluster, "/etcdserverpb.KV/Txn", nested(120)))[2], 1)
        equal(ask_large(cluster, "/etcdserverpb.KV/Txn", nested(300)), "etcdserver: too many operations in txn request")


def test_a_deletion_of_a_range_does_not_look_at_all_changes_before_it(cluster):
    with costing_less_than(100, cluster[0]):
        sets = [{"set": put(b"k%05d" % number)} for number in range(5_000)]
        for _ in range(3):
            answer = transact(cluster, sets + [{"delete_range": {"key": b"z"}}] * 5_000)
            equal(len(pb.TransactResponse.FromString(answer).results), 10_000)


def test_commands_that_fail_after_a_long_scan_are_spread_over_turns(cluster):
    fill(cluster, 10_001)
    session = open_sessions(cluster, 1)
    failing = [pb.TransactRequest(operations=[{"keys": {}}, {"set": put(b"a")}], request_id={"session_id": session, "sequence": number})
               for number in range(1, 201)]
    with taking_more_turns_than(150, cluster[0]):
        equal({code for code, _ in ask(cluster, "KV/Transact", *failing)}, {grpc.StatusCode.RESOURCE_EXHAUSTED})


def test_a_transaction_passes_a_bounded_number_of_deleted_keys(cluster):
    """One that only reads passes none that were deleted before its revision."""
    fill(cluster, 10_000)
    revision = pb.TransactResponse.FromString(transact(cluster, [{"delete_range": {"prefix": b"k"}}])).revision
    transact(cluster, [{"set": put(b"a")}])
    scan = {"keys": {"prefix": b"k", "limit": 1, "at_revision": revision}}
    equal(len(pb.TransactResponse.FromString(transact(cluster, [scan] * 60)).results), 60)
    equal(len(pb.TransactResponse.FromString(transact(cluster, [scan] * 5 + [{"set": put(b"a")}])).results), 6)
    true("would scan more than" in (said := transact(cluster, [scan] * 60 + [{"set": put(b"a")}])), said)


def test_keys_of_the_past_are_found_in_few_steps(cluster):
    """Each key has 255 changes behind it. Reading it before the second one costs little more than before the last one."""
    revisions = [fill(cluster, 500) for _ in range(255)]

    def cost(revision):
        before = processor_seconds(loops(cluster[0]))
        answer = transact(cluster, [{"keys": {"prefix": b"k", "limit": 500, "at_revision": revision}}] * 60)
        true(isinstance(answer, bytes), "it is answered")
        return processor_seconds(loops(cluster[0])) - before
    early, late = (min(cost(revision) for _ in range(3)) for revision in (revisions[1], revisions[-2]))
    true(early < 20 * late, f"{early:.3f} s against {late:.3f} s")


def remember_a_long_answer(cluster):
    """Returns its request id."""
    fill(cluster, 10_000)
    request_id = {"session_id": open_sessions(cluster, 1), "sequence": 1}
    answer = transact(cluster, [{"keys": {"prefix": b"k", "limit": 10_000}}] * 10 + [{"set": put(b"a")}], request_id=request_id)
    true(len(answer) > 500_000, "it is long")
    return request_id


def test_repeats_of_a_request_with_a_long_answer_are_spread_over_turns(cluster):
    repeat = pb.TransactRequest(operations=[{"delete": {"key": b"a"}}], request_id=remember_a_long_answer(cluster))
    with taking_more_turns_than(20, cluster[0]):
        ask(cluster, "KV/Transact", *[repeat] * 50)


def test_plain_writes_with_the_id_of_a_request_with_a_long_answer_cost_little(cluster):
    repeat = put(b"a", request_id=remember_a_long_answer(cluster))
    with costing_less_than(200, cluster[0]):
        equal({code for code, _ in ask(cluster, "KV/Set", *[repeat] * 2_000)}, {grpc.StatusCode.FAILED_PRECONDITION})


def test_a_turn_decodes_few_long_answers_for_refused_repeats_and_calls_none_not_applied(cluster):
    ask_large(cluster, "/swiftwater.v1.KV/Set", put(b"full", bytes(3 << 19)).SerializeToString())
    repeat = pb.AppendRequest(key=b"full", suffix=b"x", request_id=remember_a_long_answer(cluster))
    with costing_less_than(200, cluster[0]):
        answers = ask(cluster, "KV/Append", *[repeat] * 1_000)
    equal({code for code, _ in answers}, {grpc.StatusCode.UNKNOWN, grpc.StatusCode.FAILED_PRECONDITION})


def test_unread_listings_keep_no_copy_of_the_sessions(cluster):
    fill(cluster, 1_000, bytes(500))
    session = open_sessions(cluster, 20_000)
    before = peak_mib(cluster[0])
    with contextlib.ExitStack() as stack:
        for number in range(1, 101):
            connection = stack.enter_context(reading_nothing(cluster))
            connection.sendall(call(1, b"/swiftwater.v1.KV/Range", field(1, b"k")))
            wait_for_headers(connection, 1)
            ask(cluster, "KV/Set", put(b"a", request_id={"session_id": session, "sequence": number}))
    true((grown := peak_mib(cluster[0]) - before) < 100, f"{grown} MiB")


def test_unread_ranges_of_the_past_pay_for_their_copies(cluster):
    """Sixty answers of 30,000 old values exceed the limit for unread answers, also when they name the keys alone.

    They are sorted, so they cannot be read piece by piece.
    """
    revision = fill(cluster, 30_000, bytes(500))
    fill(cluster, 30_000)
    with contextlib.ExitStack() as stack:
        for _ in range(60):
            stack.enter_context(reading_nothing(cluster)).sendall(
                call(1, b"/etcdserverpb.KV/Range", field(1, b"k") + field(2, b"l") + field(4, revision) + field(5, 2) + field(8, 1)))
        eventually(lambda: "bytes of responses are unread" in cluster.logs(), "some are dropped")


def test_the_answer_to_a_strangers_proposals_is_bounded(cluster):
    """Each proposal reads 15 MB."""
    ask_large(cluster, "/swiftwater.v1.KV/Set", put(b"large", bytes(1_500_000)).SerializeToString())
    transact(cluster, [{"get": {"key": b"large"}}] * 10 + [{"delete": {"key": b"none"}}])
    status = status_of(cluster)
    header = {"cluster": status.cluster_id, "from": 77, "to": status.member_id, "term": status.term}
    fetch = raft_pb2.FetchRequest(**header).SerializeToString()
    fetch += field(7, field(1, status.last_log_index) + field(2, status.term)) + field(8, status.last_log_index)
    entry = raft_pb2.Entry.FromString(parse(ask_large(cluster, "/swiftwater.v1.Raft/Fetch", fetch))[3])
    proposals = raft_pb2.ProposeRequest(**header, proposals=[{"proposal_id": 1, "version": entry.version, "command": entry.data}] * 30)
    true(len(ask_large(cluster, "/swiftwater.v1.Raft/Propose", proposals.SerializeToString())) > 15_000_000, "the first is answered")
    true(peak_mib(cluster[0]) < 300, f"{peak_mib(cluster[0])} MiB")


def test_a_strangers_millions_of_operations_are_not_decoded(cluster):
    """A transaction is the byte 2, a count, and its operations. The byte 8 is a ping."""
    status = status_of(cluster)
    header = {"cluster": status.cluster_id, "from": 77, "to": status.member_id, "term": status.term}
    one, many = [b"\2\x80\x80\x80\x07" + b"\x08" * (14 << 20)], [b"\2\x90\x4e" + b"\x08" * 10_000] * 1_400
    for commands in one, many:
        proposals = raft_pb2.ProposeRequest(**header, proposals=[{"version": 1, "command": command} for command in commands])
        with costing_less_than(100, cluster[0]):
            ask_large(cluster, "/swiftwater.v1.Raft/Propose", proposals.SerializeToString())
    entries = [{"term": status.term, "index": 1 + number, "kind": 2, "version": 1, "data": data} for number, data in enumerate(many)]
    batch = raft_pb2.AppendEntriesRequest(**header, entries=entries).SerializeToString()
    true("a batch has" in ask_large(cluster, "/swiftwater.v1.Raft/AppendEntries", batch), "it is refused")
    true(peak_mib(cluster[0]) < 300, f"{peak_mib(cluster[0])} MiB")


def test_a_lease_that_was_granted_again_and_again_makes_no_revoke_costly(cluster):
    """All these ids fall into one table of deadlines."""
    grant = lambda number: ("Lease/Grant", lease_pb2.LeaseGrantRequest(id=number << 20, ttl_ms=3_600_000))  # noqa: E731
    revoke = lambda number: ("Lease/Revoke", lease_pb2.LeaseRevokeRequest(id=number << 20))  # noqa: E731
    others = range(2, 8_000)
    ask_each(cluster, [grant(number) for number in others] + [grant(1), revoke(1)] * 8_000 + [grant(1)])
    with costing_less_than(100, cluster[0]):
        ask_each(cluster, [revoke(number) for number in others])


def test_the_end_of_a_peers_stream_does_not_look_at_all_others(cluster):
    status = status_of(cluster)
    head = request_headers(b"/swiftwater.v1.Raft/AppendEntries")
    connections = [reading_nothing(cluster) for _ in range(3)]
    for number, connection in enumerate(connections):
        for stream in range(1, 8_000, 2):
            message = raft_pb2.AppendEntriesRequest(**{"cluster": status.cluster_id, "from": number << 16 | stream, "to": status.member_id})
            connection.sendall(frame(HEADERS, END_HEADERS, stream, head) + frame(DATA, 0, stream, framed(message.SerializeToString())))
        wait_until_read(connection)
    with costing_less_than(80, cluster[0]):
        for connection in connections:
            with connection:
                connection.shutdown(socket.SHUT_WR)
                until_closed(connection)
        status_of(cluster)


def test_a_greeting_with_names_of_combining_marks_costs_little(cluster):
    """The names are equal as text but for their ends, and differ as bytes."""
    marks = lambda number: "".join("\u0301\u0323" if number >> bit & 1 else "\u0323\u0301" for bit in range(250))  # noqa: E731
    members = [{"id": number, "name": f"a{marks(number)}{number}"} for number in range(1, 120)]
    hello = raft_pb2.HelloRequest(configuration={"members": members})
    with costing_less_than(60, cluster[0]):
        true(isinstance(ask_large(cluster, "/swiftwater.v1.Raft/Hello", hello.SerializeToString()), bytes), "it is answered")


@pytest.mark.cluster(members=3)
def test_a_follower_is_not_ready_while_it_works_off_a_backlog(cluster):
    fill(cluster, 5_000)
    place = 2 if cluster.leader().name == "n2" else 1

    def readiness():
        with contextlib.closing(http.client.HTTPConnection(cluster.endpoints[place], timeout=60)) as client:
            client.request("GET", "/readyz")
            answer = client.getresponse()
            return answer.status, answer.read()

    enough = processor_seconds(loops(cluster[0])) + 3
    while processor_seconds(loops(cluster[0])) < enough:
        # It answers between the batches. After a long silence it would get a snapshot, which leaves no backlog.
        readiness()
        cluster[place].pause()
        try:
            ask(cluster, "KV/Transact", *[costly({"delete": {"key": b"a"}})] * 50)
        finally:
            cluster[place].resume()
    eventually(lambda: b"behind in applying" in readiness()[1], "it tells of its backlog")
    eventually(lambda: readiness()[0] == 200, "it is ready again")

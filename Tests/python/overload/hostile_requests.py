"""Requests that are cheap to send and costly to answer. Costs are processor time, turns and memory, so a busy machine does not matter.

    hostile_requests.py .build/release
"""

import asyncio
import contextlib
import http.client
import json
import select
import signal
import socket
import statistics
import struct
import sys

import grpc

from raw_protobuf import field, parse
from cluster import Cluster, generate_stubs
from etcd_hostile import framed, peak_mib, turns, wait_for_headers
from etcd_stores import wait_until_ready
from expect import equal, eventually, true
from hostile import call, until_closed
from hostile_headers import loop_seconds
from http2 import DATA, END_HEADERS, HEADERS, PING, PREFACE, RST, SETTINGS, Channel, frame, request_headers
from runner import Runner, checks_of

STUBS = generate_stubs()
from swiftwater.v1 import cluster_pb2, kv_pb2 as pb, lease_pb2, raft_pb2  # noqa: E402

APPEND = {"append": {"key": b"order", "suffix": b"c"}}


def ask(cluster, method, *messages):
    """The answers to calls of one of our methods. Two thousand leave together."""
    return ask_each(cluster, [(method, message) for message in messages])


def ask_each(cluster, calls):
    async def run():
        channel = await Channel.open(cluster.endpoints[0])
        with contextlib.closing(channel.transport):
            return [answer for first in range(0, len(calls), 2_000) for answer in await channel.call(
                [(request_headers(f"/swiftwater.v1.{method}".encode()), message.SerializeToString()) for method, message in calls[first:first + 2_000]])]
    return asyncio.run(run())


def ask_large(cluster, path, message):
    """The answer to one call, or its error."""
    with grpc.insecure_channel(cluster.endpoints[0], [("grpc.max_receive_message_length", -1)]) as channel:
        done = channel.unary_unary(path).future(message, timeout=20)
        return done.details() if done.exception() else done.result()


def put(key, value=b"v", **more):
    return pb.SetRequest(key=key, value={"data": value}, **more)


def transact(cluster, operations, **more):
    return ask_large(cluster, "/swiftwater.v1.KV/Transact", pb.TransactRequest(operations=operations, **more).SerializeToString())


def fill(cluster, count, value=b"v"):
    """Returns the revision."""
    for first in range(0, count, 5_000):
        answer = transact(cluster, [{"set": put(b"k%05d" % number, value)} for number in range(first, min(count, first + 5_000))])
    return pb.TransactResponse.FromString(answer).revision


def open_sessions(cluster, count):
    """Returns the id of the last."""
    return cluster_pb2.OpenSessionResponse.FromString(ask(cluster, "Cluster/OpenSession", *[cluster_pb2.OpenSessionRequest()] * count)[-1]).session_id


def status_of(cluster):
    return cluster_pb2.StatusResponse.FromString(ask(cluster, "Cluster/Status", cluster_pb2.StatusRequest())[0])


def reading_nothing(cluster, source="127.0.0.1"):
    connection = socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20, (source, 0))
    connection.sendall(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)))
    return connection


@contextlib.contextmanager
def costing_less_than(seconds, cluster):
    before = loop_seconds(cluster)
    yield
    true((cost := loop_seconds(cluster) - before) < seconds, f"{cost:.2f} s")


@contextlib.contextmanager
def taking_more_turns_than(count, cluster):
    before = turns(cluster)["+Inf"]
    yield
    true((spread := turns(cluster)["+Inf"] - before) > count, f"{spread} turns")


def costly(*operations, times=19, **fields):
    """A transaction that compares all keys of `fill` so many times."""
    return pb.TransactRequest(compare=[{"prefix": b"k", "relation": "GREATER", "version": 0}] * times, operations=operations, **fields)


def sent_together(cluster, *batches, last_source="127.0.0.1"):
    """Sends each batch of (path, message) on a connection of its own while the member is stopped. Returns the connections."""
    connections = [reading_nothing(cluster) for _ in batches[1:]] + [reading_nothing(cluster, last_source)]
    status_of(cluster)
    cluster.processes[0].send_signal(signal.SIGSTOP)
    try:
        for connection, batch in zip(connections, batches):
            connection.sendall(b"".join(call(2 * number + 1, *each) for number, each in enumerate(batch)))
    finally:
        cluster.processes[0].send_signal(signal.SIGCONT)
    return connections


def value_of_length(length, cluster, key):
    value = lambda: pb.GetResponse.FromString(ask(cluster, "KV/Get", pb.GetRequest(key=key))[0]).value.data  # noqa: E731
    eventually(lambda: len(value()) == length, "all is appended", 60)
    return value()


def check_costly_writes_of_a_session_keep_their_order_and_let_other_clients_pass(cluster):
    fill(cluster, 5_000)
    session = open_sessions(cluster, 1)

    def write(number):
        append, id = {"key": b"order", "suffix": bytes([number])}, {"session_id": session, "sequence": number}
        if number % 2:
            return b"/swiftwater.v1.KV/Append", pb.AppendRequest(**append, request_id=id).SerializeToString()
        return b"/swiftwater.v1.KV/Transact", costly({"append": append}, request_id=id).SerializeToString()
    other = b"/swiftwater.v1.KV/Append", pb.AppendRequest(key=b"order", suffix=b"\0").SerializeToString()
    with contextlib.ExitStack() as stack:
        for connection in sent_together(cluster, [write(number) for number in range(1, 61)], [other]):
            stack.enter_context(connection)
        order = value_of_length(61, cluster, b"order")
    equal(order.replace(b"\0", b""), bytes(range(1, 61)))
    true(order.index(0) < 50, f"the other client's write came after {order.index(0)}")


def check_a_session_does_not_overtake_its_costly_writes_by_another_connection(cluster):
    fill(cluster, 5_000)
    session = open_sessions(cluster, 1)
    writes = [costly({"append": {"key": b"order", "suffix": b"c"}}, request_id={"session_id": session, "sequence": number}) for number in range(1, 101)]
    with sent_together(cluster, [(b"/swiftwater.v1.KV/Transact", each.SerializeToString()) for each in writes])[0]:
        eventually(lambda: pb.GetResponse.FromString(ask(cluster, "KV/Get", pb.GetRequest(key=b"order"))[0]).value.data, "the first is applied", 60)
        ask(cluster, "KV/Append", pb.AppendRequest(key=b"order", suffix=b"!", request_id={"session_id": session, "sequence": 101}))
        equal(value_of_length(101, cluster, b"order"), b"c" * 100 + b"!")


def check_a_small_transaction_passes_the_large_ones_of_its_connection(cluster):
    fill(cluster, 5_000)
    writes = [costly(APPEND)] * 60 + [pb.TransactRequest(operations=[{"append": {"key": b"order", "suffix": b"!"}}])]
    with sent_together(cluster, [(b"/swiftwater.v1.KV/Transact", write.SerializeToString()) for write in writes])[0]:
        true((place := value_of_length(61, cluster, b"order").index(b"!")) < 30, f"it came after {place}")


def check_a_connection_gets_no_more_turns_for_having_many_sessions(cluster):
    fill(cluster, 5_000)
    last = open_sessions(cluster, 60)

    def write(suffix, **fields):
        return b"/swiftwater.v1.KV/Transact", costly({"append": {"key": b"order", "suffix": suffix}}, **fields).SerializeToString()
    many = [write(b"c", request_id={"session_id": last - number, "sequence": 1}) for number in range(60)]
    with contextlib.ExitStack() as stack:
        for connection in sent_together(cluster, many, [write(b"o")] * 12 + [write(b"!")]):
            stack.enter_context(connection)
        place = value_of_length(73, cluster, b"order").index(b"!")
    true(place < 60, f"the other client's write came after {place}")


def check_a_host_gets_no_more_turns_for_having_many_connections(cluster):
    fill(cluster, 5_000)

    def write(suffix):
        return b"/swiftwater.v1.KV/Transact", costly({"append": {"key": b"order", "suffix": suffix}}).SerializeToString()
    with contextlib.ExitStack() as stack:
        for connection in sent_together(cluster, *[[write(b"c")] * 5] * 20, [write(b"o")] * 5 + [write(b"!")], last_source="127.0.0.2"):
            stack.enter_context(connection)
        place = value_of_length(106, cluster, b"order").index(b"!")
    true(place < 60, f"the other host's write came after {place}")


def writes_before_a_later_one(cluster, requests, count):
    """Sends the transactions at once, and an append behind them. Each appends to "order". Waits until `count` are applied."""
    calls = [(b"/swiftwater.v1.KV/Transact", request.SerializeToString()) for request in requests]
    last = b"/swiftwater.v1.KV/Append", pb.AppendRequest(key=b"order", suffix=b"!").SerializeToString()
    with sent_together(cluster, calls + [last])[0]:
        return value_of_length(count + 1, cluster, b"order").index(b"!")


def check_writes_whose_range_is_filled_after_they_arrive_do_not_pile_up_in_the_log(cluster):
    """They fail for their allowance, and are applied once when they are proposed again."""
    filling = pb.TransactRequest(operations=[{"set": put(b"k%05d" % number)} for number in range(700)])
    true((ahead := writes_before_a_later_one(cluster, [filling] + [costly(APPEND, times=20)] * 900, 900)) < 150, f"{ahead} came first")


def replace_large_value(cluster):
    """Returns the revision at which "was" was large."""
    revision = pb.SetResponse.FromString(ask_large(cluster, "/swiftwater.v1.KV/Set", put(b"was", bytes(1_500_000)).SerializeToString())).revision
    ask(cluster, "KV/Set", put(b"was"))
    return revision


def check_writes_that_read_large_values_of_the_past_do_not_pile_up_in_the_log(cluster):
    """Every member copies the answers for their session."""
    revision = replace_large_value(cluster)
    last = open_sessions(cluster, 1)
    writes = [pb.TransactRequest(operations=[APPEND, {"get": {"key": b"was", "at_revision": revision}}],
                                 request_id={"session_id": last, "sequence": 1 + number}) for number in range(20)]
    calls = [(b"/swiftwater.v1.KV/Transact", write.SerializeToString()) for write in writes]
    other = b"/swiftwater.v1.KV/Append", pb.AppendRequest(key=b"order", suffix=b"!").SerializeToString()
    with sent_together(cluster, calls + [other])[0]:
        equal(value_of_length(21, cluster, b"order"), b"!" + b"c" * 20)


def check_writes_that_list_keys_of_the_past_count_five_times(cluster):
    """A member takes 40 of these at a time if they list the present."""
    fill(cluster, 5_000)
    listing = {"range": {"prefix": b"k", "keys_only": True, "at_revision": status_of(cluster).revision}}
    true((ahead := writes_before_a_later_one(cluster, [pb.TransactRequest(operations=[APPEND, listing])] * 60, 60)) < 20, f"{ahead} came first")


def longest_backlog(cluster, *batches):
    """Sends the batches of writes at once. Returns the most entries that waited in the log."""
    end = status_of(cluster).revision + sum(map(len, batches))
    backlogs = []

    def is_done():
        status = status_of(cluster)
        backlogs.append(status.last_log_index - status.applied_index)
        return status.revision >= end
    with contextlib.ExitStack() as stack:
        for connection in sent_together(cluster, *batches):
            stack.enter_context(connection)
        eventually(is_done, "all are applied", 60)
    return max(backlogs)


def check_transactions_of_some_dozen_steps_do_not_pile_up_in_the_log(cluster):
    write = b"/swiftwater.v1.KV/Transact", pb.TransactRequest(operations=[{"set": put(b"a")}] * 90).SerializeToString()
    true((backlog := longest_backlog(cluster, *[[write] * 100] * 60)) < 900, f"{backlog} entries waited")


def check_revokes_of_leases_with_many_keys_do_not_pile_up_in_the_log(cluster):
    leases = range(1, 201)
    ask(cluster, "Lease/Grant", *[lease_pb2.LeaseGrantRequest(id=lease, ttl_ms=600_000) for lease in leases])
    for lease in leases:
        transact(cluster, [{"set": put(b"%d/%d" % (lease, number), lease=lease)} for number in range(250)])
    revokes = [(b"/swiftwater.v1.Lease/Revoke", lease_pb2.LeaseRevokeRequest(id=lease).SerializeToString()) for lease in leases]
    true((backlog := longest_backlog(cluster, revokes)) < 40, f"{backlog} entries waited")


def check_a_thousand_transactions_with_a_short_range_share_a_commit(cluster):
    """etcd's mutexes are such transactions."""
    fill(cluster, 5)
    equal(writes_before_a_later_one(cluster, [costly(APPEND, times=1)] * 999, 999), 999)


def check_a_write_over_http_that_costs_more_than_its_estimate_is_applied_once(cluster):
    operations = [{"delete": {"key": "was"}}, {"get": {"key": "was", "at_revision": replace_large_value(cluster)}}]
    before = status_of(cluster)
    with contextlib.closing(http.client.HTTPConnection(*cluster.endpoints[0].split(":"), timeout=60)) as client:
        client.request("POST", "/v1/kv/transact", json.dumps({"operations": operations}))
        equal(client.getresponse().status, 200)
    after = status_of(cluster)
    equal((after.revision - before.revision, after.applied_index - before.applied_index), (1, 2))


def check_the_leader_keeps_a_follower_whose_clients_ask_for_large_answers(_):
    """Each transaction returns 15 MB by a range."""
    with Cluster(sys.argv[1]) as cluster:
        for endpoint in cluster.endpoints:
            wait_until_ready(endpoint)
        for number in range(10):
            ask_large(cluster, "/swiftwater.v1.KV/Set", put(b"k%d" % number, bytes(1_500_000)).SerializeToString())
        follower = cluster.endpoints[2 if status_of(cluster).leader == "n2" else 1]
        large = field(2, field(1, field(1, b"k") + field(2, b"l"))) + field(2, field(2, field(1, b"a")))
        with grpc.insecure_channel(follower, [("grpc.max_receive_message_length", -1)]) as channel:
            calls = [channel.unary_unary("/etcdserverpb.KV/Txn", response_deserializer=len).future(large, timeout=60) for _ in range(60)]
            true(min(each.result() for each in calls) > 15_000_000, "all are answered")
        true("lost the connection" not in cluster.logs(), cluster.logs()[-1_000:])


def check_a_sessions_cheap_writes_do_not_get_one_turn_for_each_costly_write_of_another_client(cluster):
    fill(cluster, 5_000)
    session = open_sessions(cluster, 1)

    def write(suffix, times, **fields):
        if times == 0:
            return b"/swiftwater.v1.KV/Append", pb.AppendRequest(key=b"order", suffix=suffix, **fields).SerializeToString()
        return b"/swiftwater.v1.KV/Transact", costly({"append": {"key": b"order", "suffix": suffix}}, times=times, **fields).SerializeToString()
    own = [write(b"s", 19 if number <= 10 else 0, request_id={"session_id": session, "sequence": number}) for number in range(1, 61)]
    with contextlib.ExitStack() as stack:
        for connection in sent_together(cluster, [write(b"o", 19)] * 60, own):
            stack.enter_context(connection)
        order = value_of_length(120, cluster, b"order")
    true(b"s" * 45 in order, order)


def check_a_host_that_fills_the_queue_of_costly_calls_keeps_no_other_host_out(cluster):
    fill(cluster, 5_000)
    path, write = b"/swiftwater.v1.KV/Transact", costly({"delete": {"key": b"a"}}).SerializeToString()
    with contextlib.ExitStack() as stack:
        for connection in sent_together(cluster, *[[(path, write)] * 125] * 120):
            stack.enter_context(connection)
        applied = status_of(cluster).applied_index
        eventually(lambda: status_of(cluster).applied_index > applied + 200, "all calls have arrived", 60)
        other = costly({"append": {"key": b"order", "suffix": b"!"}}).SerializeToString()
        stack.enter_context(reading_nothing(cluster)).sendall(b"".join(call(2 * number + 1, path, write) for number in range(125)))
        stack.enter_context(reading_nothing(cluster, "127.0.0.2")).sendall(b"".join(call(2 * number + 1, path, other) for number in range(90)))
        value_of_length(90, cluster, b"order")


def check_writes_that_look_at_a_few_thousand_keys_share_a_commit(cluster):
    """So a slow disk does not limit them to a few a second."""
    fill(cluster, 5_000)
    equal(writes_before_a_later_one(cluster, [costly(APPEND, times=1)] * 70, 70), 70)


def check_a_thousand_transactions_that_append_to_one_key_share_a_commit(cluster):
    """A single write that comes behind them does not overtake them, so none has waited."""
    equal(writes_before_a_later_one(cluster, [pb.TransactRequest(operations=[APPEND])] * 999, 999), 999)


def check_costly_requests_over_http_wait_in_the_queues_of_costly_calls(cluster):
    """Judged by the median: for one turn the member also counts the reads that only wait for the leader's confirmation."""
    def in_flight(operation):
        """Empty when the requests were done before the fifth look."""
        body = json.dumps({"compare": [{"prefix": "k", "relation": "GREATER", "version": 0}] * 19, "operations": [operation]}).encode()
        with contextlib.ExitStack() as stack:
            host, port = cluster.endpoints[0].split(":")
            clients = [stack.enter_context(contextlib.closing(http.client.HTTPConnection(host, port, timeout=60))) for _ in range(61)]
            for client in clients[1:]:
                client.request("POST", "/v1/kv/transact", body)
            counts = []
            while not select.select([clients[-1].sock], [], [], 0)[0]:
                clients[0].request("GET", "/metrics")
                metrics = dict(line.rsplit(" ", 1) for line in clients[0].getresponse().read().decode().splitlines() if line)
                queued = int(metrics['swiftwater_scheduler_queue_depth{class="bulk"}'])
                counts.append(int(metrics["swiftwater_requests_in_flight"]) - queued)
            equal({client.getresponse().status for client in clients[1:]}, {200})
        return counts if len(counts) >= 5 else []
    fill(cluster, 5_000)
    for operation in {"get": {"key": "k00001"}}, {"delete": {"key": "a"}}:
        counts = eventually(lambda: in_flight(operation), "five looks while the requests are worked on", 60)
        true(statistics.median(counts) < 15, f"the replica held {counts} requests")


def check_lists_cost_little_when_clients_of_etcd_read_them(cluster):
    ask_large(cluster, "/swiftwater.v1.KV/Set", pb.SetRequest(key=b"list", value={"list": {"items": ["\1" * 1_000_000]}}).SerializeToString())
    with costing_less_than(0.5, cluster), reading_nothing(cluster) as connection:
        connection.sendall(b"".join(
            call(stream, b"/etcdserverpb.KV/Range", field(1, b"list")) + frame(RST, 0, stream, struct.pack(">I", 8)) for stream in range(1, 400, 2)))
        equal(json.loads(parse(parse(ask_large(cluster, "/etcdserverpb.KV/Range", field(1, b"list")))[2])[5]), ["\1" * 1_000_000])


def check_one_answer_to_a_client_of_etcd_has_a_bounded_size_of_lists(cluster):
    for number in range(5):
        ask_large(cluster, "/swiftwater.v1.KV/Set", pb.SetRequest(key=b"l%d" % number, value={"list": {"items": ["x" * 1_000_000]}}).SerializeToString())
    lists = field(1, b"l") + field(2, b"m")
    true("4 MiB of lists" in ask_large(cluster, "/etcdserverpb.KV/Txn", field(2, field(1, lists))), "the transaction is refused")
    true(len(ask_large(cluster, "/etcdserverpb.KV/Range", lists)) > 5_000_000, "a Range has them all")
    true("the write was applied" in ask_large(cluster, "/etcdserverpb.KV/DeleteRange", lists + field(3, 1)), "the deletion is reported")


def check_a_member_with_very_many_addresses_is_refused_at_once(cluster):
    with costing_less_than(0.15, cluster):
        true("URL" in ask_large(cluster, "/etcdserverpb.Cluster/MemberAdd", field(1, b"http://a:1") * 300_000), "it is refused")


def check_without_a_leader_costly_writes_are_refused_together(_):
    with Cluster(sys.argv[1]) as cluster:
        for endpoint in cluster.endpoints:
            wait_until_ready(endpoint)
        fill(cluster, 5_000)
        ask(cluster, "KV/Get", pb.GetRequest(key=b"k"))
        for process in cluster.processes[1:]:
            process.kill()
        eventually(lambda: not status_of(cluster).leader, "no leader is known")
        write = costly({"delete": {"key": b"a"}}).SerializeToString()
        with grpc.insecure_channel(cluster.endpoints[0]) as channel:
            calls = [channel.unary_unary("/swiftwater.v1.KV/Transact").future(write, timeout=8) for _ in range(40)]
            equal({each.code() for each in calls}, {grpc.StatusCode.UNAVAILABLE})


def check_a_member_that_stops_answers_the_costly_writes_that_wait(_):
    with Cluster(sys.argv[1], 1) as cluster, grpc.insecure_channel(cluster.endpoints[0]) as channel:
        wait_until_ready(cluster.endpoints[0])
        fill(cluster, 50_000)
        undone = pb.TransactRequest(operations=[{"delete_range": {"prefix": b"k"}}, {"set": put(b"a")}, {"append": {"key": b"a", "item": "x"}}])
        calls = [channel.unary_unary("/swiftwater.v1.KV/Transact").future(undone.SerializeToString(), timeout=60) for _ in range(500)]
        calls[3].exception()
        cluster.processes[0].terminate()
        ends = {each.details() for each in calls if each.code() != grpc.StatusCode.FAILED_PRECONDITION}
    equal(ends, {"this member is shutting down"})


def check_a_member_is_not_healthy_before_it_has_applied_its_log(cluster):
    fill(cluster, 5_000)
    ask(cluster, "KV/Transact", *[costly({"delete": {"key": b"a"}})] * 200)
    applied = status_of(cluster).applied_index
    cluster.processes[0].kill()
    cluster.processes[0].wait()
    cluster.restart(0)
    with grpc.insecure_channel(cluster.endpoints[0], [("grpc.initial_reconnect_backoff_ms", 100)]) as channel:
        health = channel.unary_unary("/grpc.health.v1.Health/Check")
        eventually(lambda: health(b"", timeout=20, wait_for_ready=True) == field(1, 1), "it serves", 60)
    true(status_of(cluster).applied_index >= applied, "the log is applied")


def check_nested_transactions_compare_a_bounded_number_of_puts_and_deletes(cluster):
    def nested(count):
        """So many transactions of 40 deletes, then as many of 40 puts, eight in each transaction above them."""
        leaves = [b"".join(field(2, field(kind, field(1, b"%d/%d/%d" % (kind, leaf, number)))) for number in range(40))
                  for kind in (3, 2) for leaf in range(count)]
        within = lambda parts: b"".join(field(2, field(4, part)) for part in parts)  # noqa: E731
        return within(within(leaves[first:first + 8]) for first in range(0, len(leaves), 8))
    equal(parse(ask_large(cluster, "/etcdserverpb.KV/Txn", nested(10)))[2], 1)
    with costing_less_than(0.5, cluster):
        equal(parse(ask_large(cluster, "/etcdserverpb.KV/Txn", nested(120)))[2], 1)
        equal(ask_large(cluster, "/etcdserverpb.KV/Txn", nested(300)), "etcdserver: too many operations in txn request")


def check_a_deletion_of_a_range_does_not_look_at_all_changes_before_it(cluster):
    with costing_less_than(0.5, cluster):
        sets = [{"set": put(b"k%05d" % number)} for number in range(5_000)]
        for _ in range(3):
            equal(len(pb.TransactResponse.FromString(transact(cluster, sets + [{"delete_range": {"key": b"z"}}] * 5_000)).results), 10_000)


def check_commands_that_fail_after_a_long_scan_are_spread_over_turns(cluster):
    fill(cluster, 10_001)
    session = open_sessions(cluster, 1)
    failing = [pb.TransactRequest(operations=[{"keys": {}}, {"set": put(b"a")}], request_id={"session_id": session, "sequence": number})
               for number in range(1, 201)]
    with taking_more_turns_than(150, cluster):
        equal({code for code, _ in ask(cluster, "KV/Transact", *failing)}, {grpc.StatusCode.RESOURCE_EXHAUSTED})


def check_a_transaction_passes_a_bounded_number_of_deleted_keys(cluster):
    """A compaction just before it would take them out of its budget."""
    fill(cluster, 10_000)
    revision = pb.TransactResponse.FromString(transact(cluster, [{"delete_range": {"prefix": b"k"}}])).revision
    transact(cluster, [{"set": put(b"a")}])
    scan = {"keys": {"prefix": b"k", "limit": 1, "at_revision": revision}}
    equal(len(pb.TransactResponse.FromString(transact(cluster, [scan] * 5)).results), 5)
    true("too many deleted keys" in (said := transact(cluster, [scan] * 60)), said)


def check_keys_of_the_past_are_found_in_few_steps(cluster):
    """Each key has 255 changes behind it. Reading it before the second one costs little more than before the last one."""
    revisions = [fill(cluster, 500) for _ in range(255)]

    def cost(revision):
        before = loop_seconds(cluster)
        true(isinstance(transact(cluster, [{"keys": {"prefix": b"k", "limit": 500, "at_revision": revision}}] * 60), bytes), "it is answered")
        return loop_seconds(cluster) - before
    early, late = (min(cost(revision) for _ in range(3)) for revision in (revisions[1], revisions[-2]))
    true(early < 20 * late, f"{early:.3f} s against {late:.3f} s")


def remember_a_long_answer(cluster):
    """Returns its request id."""
    fill(cluster, 10_000)
    request_id = {"session_id": open_sessions(cluster, 1), "sequence": 1}
    true(len(transact(cluster, [{"keys": {"prefix": b"k", "limit": 10_000}}] * 10 + [{"set": put(b"a")}], request_id=request_id)) > 500_000, "it is long")
    return request_id


def check_repeats_of_a_request_with_a_long_answer_are_spread_over_turns(cluster):
    repeat = pb.TransactRequest(operations=[{"delete": {"key": b"a"}}], request_id=remember_a_long_answer(cluster))
    with taking_more_turns_than(20, cluster):
        ask(cluster, "KV/Transact", *[repeat] * 50)


def check_plain_writes_with_the_id_of_a_request_with_a_long_answer_cost_little(cluster):
    repeat = put(b"a", request_id=remember_a_long_answer(cluster))
    with costing_less_than(1, cluster):
        equal({code for code, _ in ask(cluster, "KV/Set", *[repeat] * 2_000)}, {grpc.StatusCode.FAILED_PRECONDITION})


def check_a_turn_decodes_few_long_answers_for_refused_repeats_and_calls_none_not_applied(cluster):
    ask_large(cluster, "/swiftwater.v1.KV/Set", put(b"full", bytes(3 << 19)).SerializeToString())
    repeat = pb.AppendRequest(key=b"full", suffix=b"x", request_id=remember_a_long_answer(cluster))
    with costing_less_than(1, cluster):
        answers = ask(cluster, "KV/Append", *[repeat] * 1_000)
    equal({code for code, _ in answers}, {grpc.StatusCode.UNKNOWN, grpc.StatusCode.FAILED_PRECONDITION})


def check_unread_listings_keep_no_copy_of_the_sessions(cluster):
    fill(cluster, 1_000, bytes(500))
    session = open_sessions(cluster, 20_000)
    before = peak_mib(cluster)
    with contextlib.ExitStack() as stack:
        for number in range(1, 101):
            connection = stack.enter_context(reading_nothing(cluster))
            connection.sendall(call(1, b"/swiftwater.v1.KV/Range", field(1, b"k")))
            wait_for_headers(connection, 1)
            ask(cluster, "KV/Set", put(b"a", request_id={"session_id": session, "sequence": number}))
    true((grown := peak_mib(cluster) - before) < 100, f"{grown} MiB")


def check_unread_ranges_of_the_past_pay_for_their_copies(cluster):
    """Sixty answers of 30,000 old values exceed the limit for unread answers, also when they name the keys alone."""
    revision = fill(cluster, 30_000, bytes(500))
    fill(cluster, 30_000)
    with contextlib.ExitStack() as stack:
        for _ in range(60):
            stack.enter_context(reading_nothing(cluster)).sendall(
                call(1, b"/etcdserverpb.KV/Range", field(1, b"k") + field(2, b"l") + field(4, revision) + field(8, 1)))
        eventually(lambda: "bytes of responses are unread" in cluster.logs(), "some are dropped", 30)


def check_the_answer_to_a_strangers_proposals_is_bounded(cluster):
    """Each proposal reads 15 MB."""
    ask_large(cluster, "/swiftwater.v1.KV/Set", put(b"large", bytes(1_500_000)).SerializeToString())
    transact(cluster, [{"get": {"key": b"large"}}] * 10 + [{"delete": {"key": b"none"}}])
    status = status_of(cluster)
    header = {"cluster": status.cluster_id, "from": 77, "to": status.member_id, "term": status.term}
    fetch = raft_pb2.FetchRequest(**header).SerializeToString() + field(7, field(1, status.last_log_index) + field(2, status.term)) + field(8, status.last_log_index)
    entry = raft_pb2.Entry.FromString(parse(ask_large(cluster, "/swiftwater.v1.Raft/Fetch", fetch))[3])
    proposals = raft_pb2.ProposeRequest(**header, proposals=[{"proposal_id": 1, "version": entry.version, "command": entry.data}] * 30)
    true(len(ask_large(cluster, "/swiftwater.v1.Raft/Propose", proposals.SerializeToString())) > 15_000_000, "the first is answered")
    true(peak_mib(cluster) < 300, f"{peak_mib(cluster)} MiB")


def check_a_strangers_millions_of_operations_are_not_decoded(cluster):
    """A transaction is the byte 2, a count, and its operations. The byte 8 is a ping."""
    status = status_of(cluster)
    header = {"cluster": status.cluster_id, "from": 77, "to": status.member_id, "term": status.term}
    one, many = [b"\2\x80\x80\x80\x07" + b"\x08" * (14 << 20)], [b"\2\x90\x4e" + b"\x08" * 10_000] * 1_400
    for commands in one, many:
        proposals = raft_pb2.ProposeRequest(**header, proposals=[{"version": 1, "command": command} for command in commands])
        with costing_less_than(0.5, cluster):
            ask_large(cluster, "/swiftwater.v1.Raft/Propose", proposals.SerializeToString())
    entries = [{"term": status.term, "index": 1 + number, "kind": 2, "version": 1, "data": data} for number, data in enumerate(many)]
    true("a batch has" in ask_large(
        cluster, "/swiftwater.v1.Raft/AppendEntries", raft_pb2.AppendEntriesRequest(**header, entries=entries).SerializeToString()), "it is refused")
    true(peak_mib(cluster) < 300, f"{peak_mib(cluster)} MiB")


def check_a_lease_that_was_granted_again_and_again_makes_no_revoke_costly(cluster):
    """All these ids fall into one table of deadlines."""
    grant = lambda number: ("Lease/Grant", lease_pb2.LeaseGrantRequest(id=number << 20, ttl_ms=3_600_000))  # noqa: E731
    revoke = lambda number: ("Lease/Revoke", lease_pb2.LeaseRevokeRequest(id=number << 20))  # noqa: E731
    others = range(2, 8_000)
    ask_each(cluster, [grant(number) for number in others] + [grant(1), revoke(1)] * 8_000 + [grant(1)])
    with costing_less_than(0.5, cluster):
        ask_each(cluster, [revoke(number) for number in others])


def check_the_end_of_a_peers_stream_does_not_look_at_all_others(cluster):
    status = status_of(cluster)
    head = request_headers(b"/swiftwater.v1.Raft/AppendEntries")
    connections = [reading_nothing(cluster) for _ in range(3)]
    for number, connection in enumerate(connections):
        for stream in range(1, 8_000, 2):
            message = raft_pb2.AppendEntriesRequest(**{"cluster": status.cluster_id, "from": number << 16 | stream, "to": status.member_id})
            connection.sendall(frame(HEADERS, END_HEADERS, stream, head) + frame(DATA, 0, stream, framed(message.SerializeToString())))
        connection.sendall(frame(PING, 0, 0, b"all read"))
        with connection.makefile("rb") as frames:
            while frames.read(int.from_bytes(frames.read(9)[:3])) != b"all read":
                true(cluster.processes[0].poll() is None, "the member runs")
    with costing_less_than(0.4, cluster):
        for connection in connections:
            with connection:
                connection.shutdown(socket.SHUT_WR)
                until_closed(connection)
        status_of(cluster)


def check_a_greeting_with_names_of_combining_marks_costs_little(cluster):
    """The names are equal as text but for their ends, and differ as bytes."""
    marks = lambda number: "".join("\u0301\u0323" if number >> bit & 1 else "\u0323\u0301" for bit in range(250))  # noqa: E731
    hello = raft_pb2.HelloRequest(configuration={"members": [{"id": number, "name": f"a{marks(number)}{number}"} for number in range(1, 120)]})
    with costing_less_than(0.3, cluster):
        true(isinstance(ask_large(cluster, "/swiftwater.v1.Raft/Hello", hello.SerializeToString()), bytes), "it is answered")


def check_a_follower_is_not_ready_while_it_works_off_a_backlog(_):
    with Cluster(sys.argv[1]) as cluster:
        for endpoint in cluster.endpoints:
            wait_until_ready(endpoint)
        fill(cluster, 5_000)
        place = 2 if status_of(cluster).leader == "n2" else 1
        cluster.processes[place].send_signal(signal.SIGSTOP)
        try:
            enough = loop_seconds(cluster) + 3
            while loop_seconds(cluster) < enough:
                ask(cluster, "KV/Transact", *[costly({"delete": {"key": b"a"}})] * 50)
        finally:
            cluster.processes[place].send_signal(signal.SIGCONT)

        def readiness():
            with contextlib.closing(http.client.HTTPConnection(cluster.endpoints[place], timeout=20)) as client:
                client.request("GET", "/readyz")
                answer = client.getresponse()
                return answer.status, answer.read()
        eventually(lambda: b"behind in applying" in readiness()[1], "it tells of its backlog", 20)
        eventually(lambda: readiness()[0] == 200, "it is ready again", 60)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    runner = Runner()
    for title, check in checks_of(sys.modules[__name__]):
        with Cluster(sys.argv[1], members=1) as cluster:
            wait_until_ready(cluster.endpoints[0])
            runner.check(title, check, cluster)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

"""Clients that behave badly over HTTP: after each, and during each, others are served, and memory is bounded:
`http_hostile.py DIRECTORY-OF-THE-PROGRAMS`."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import resource
import select
import signal
import socket
import struct
import sys
import time
import urllib.parse

import checks_http
from checks_http_quorum import leader_of
from expect import equal, eventually, true
from http2 import END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, WINDOW, frame, literal
from http_api import HTTPCluster, ready_cluster
from http_raw import ask_and_end, connect, has_ended, list_answer, metric, request, wait_until_idle
from process_memory import memory_of
from runner import Runner

MIB = 1 << 20


def memory(cluster, i=0):
    """Resident bytes of the i-th member."""
    return memory_of(cluster.processes[i])


def probe(member, paths=("/livez", "/readyz", "/metrics")):
    """As a kubelet asks: on a new connection, and it does not wait long."""
    for path in paths:
        with connect(member) as connection:
            connection.settimeout(2)
            connection.sendall(request("GET", path, b"", "Connection: close"))
            true(connection.recv(1 << 16).startswith(b"HTTP/1.1 200"), f"{path} is answered")


@contextlib.contextmanager
def small_cluster(cluster, members=1):
    """Members whose limits are soon reached: 144 connections, 21 MiB of unfinished requests and 42 MiB of unread responses."""
    class Small(HTTPCluster):
        def arguments(self, i):
            return ["prlimit", "--nofile=400", *super().arguments(i), "--memory", "256MiB"]

    with Small(cluster.binaries, members=members) as small:
        clients = [checks_http.Member(address) for address in small.http]
        checks_http.wait_until_ready(clients)
        yield small, clients[0]


def ledger(member, figure, account):
    return metric(member, f'swiftwater_ledger_{figure}{{account="{account}"}}')


def check_clients_with_many_requests_in_a_row_take_turns_with_a_new_one(cluster, members):
    place = leader_of(members)
    append = lambda text: request("POST", "/v1/kv/append", json.dumps({"key": "turns", "suffix": text}).encode())  # noqa: E731
    with contextlib.ExitStack() as stack:
        busy = [stack.enter_context(connect(members[place])) for _ in range(100)]
        for connection in busy:
            connection.sendall(request("GET", "/livez"))
            connection.recv(1 << 10)
        for connection in busy:
            connection.sendall(request("GET", "/livez") * 130 + append("a"))
        stack.enter_context(connect(members[place])).sendall(append("b"))
        value = lambda: members[place].v1("kv/get", {"key": "turns"}).json().get("value", {}).get("data", "")  # noqa: E731
        eventually(lambda: len(value()) == 101, "all is appended", 60)
        true(value().index("b") < 50, f"the new client came after {value().index('b')} others")


def check_a_transaction_that_lists_the_store_over_and_over_stalls_nobody(cluster, members):
    leader = members[leader_of(members)]
    term = leader.get("/v1/cluster/status").json()["term"]
    for first in range(0, 20_000, 2_000):
        operations = [{"set": {"key": f"many/{i:05}", "value": {"data": "x"}}} for i in range(first, first + 2_000)]
        equal(leader.v1("kv/transact", {"operations": operations}).status_code, 200)
    listing = {"keys": {"prefix": "many/", "limit": 10_000}}
    for first in [{"set": {"key": "s", "value": {"data": "x"}}}, {"get": {"key": "s"}}]:
        answer = leader.v1("kv/transact", {"operations": [first] + [listing] * 700})
        equal((answer.status_code, answer.json()["code"]), (413, "RESOURCE_EXHAUSTED"))
        true("give each 'keys' a smaller limit" in answer.json()["message"], answer.text)
        # As much as is allowed, as fast as ten connections ask for it, while others write.
        body = json.dumps({"operations": [first] + [listing] * 10}).encode()
        connections = [connect(leader) for _ in range(10)]
        for connection in connections:
            connection.sendall(request("POST", "/v1/kv/transact", body))
        slowest = 0
        for _ in range(20):
            began = time.monotonic()
            equal(leader.v1("kv/set", {"key": "other", "value": {"data": "x"}}).status_code, 200)
            slowest = max(slowest, time.monotonic() - began)
        for connection in connections:
            connection.close()
        print(f"      meanwhile the slowest write took {slowest * 1000:.0f} ms")
    equal(leader.get("/v1/cluster/status").json()["term"], term)


def check_what_a_few_bytes_ask_for_is_bounded(cluster, members):
    member = members[0]
    equal(member.v1("kv/set", {"key": "dear", "value": {"data": "\x01" * (MIB // 4)}}).status_code, 200)
    true(len(member.v1("kv/get", {"key": "dear"}).content) > 1.5 * MIB, "in JSON it takes six times as much")
    reads = [{"get": {"key": "dear"}}] * 12
    answer = member.v1("kv/transact", {"operations": reads})
    equal((answer.status_code, answer.json()["not_applied"]), (413, True))
    # What has been done is not denied.
    answer = member.v1("kv/transact", {"operations": [{"set": {"key": "done", "value": {"data": "x"}}}, *reads]})
    equal((answer.status_code, answer.json()["not_applied"]), (413, False))
    equal(member.v1("kv/get", {"key": "done"}).json()["value"], {"data": "x"})


def check_bodies_that_are_dear_to_read_delay_no_probe(cluster, members):
    """Millions of empty strings take a decoder seconds."""
    member = members[0]
    equal(member.raw("POST", "/v1/kv/set", b'{"key":"a","value":{"list":[' + b'"",' * 2_700_000 + b'""]}}').status_code, 400)
    body = b'{"key":"a","value":{"list":[' + b'"",' * 999_000 + b'""]}}'
    connections = [connect(member) for _ in range(6)]
    for connection in connections:
        connection.sendall(request("POST", "/v1/kv/set", body, "Connection: close"))
    waiting = set(connections)
    while waiting:
        probe(member)
        waiting -= set(select.select(list(waiting), [], [], 0.05)[0])
    for connection in connections:
        true(connection.recv(100).startswith(b"HTTP/1.1 413"), "the value is too large")
        connection.close()


def check_bodies_in_tiny_chunks_are_refused_and_delay_no_probe(cluster, members):
    """A chunk of a single byte costs the gateway as much as a large one."""
    member = members[0]
    head = b"POST /v1/kv/ping HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
    chunk = b"1\r\n \r\n"
    with connect(member) as connection:
        connection.sendall(head + chunk * 500 + b"2\r\n{}\r\n0\r\n\r\n")
        true(connection.recv(100).startswith(b"HTTP/1.1 200"), "a short body may come in any chunks")
    with connect(member) as connection:
        connection.sendall(head + chunk * 1001)
        true(connection.recv(100).startswith(b"HTTP/1.1 400"), "a long one may not")
    many = chunk * 50_000
    # By connection: how many bytes of chunks were sent.
    sent = {connect(member): 0 for _ in range(60)}
    for connection in sent:
        connection.sendall(head)
        connection.setblocking(False)
    slowest = 0
    try:
        for _ in range(10):
            for connection in sent:
                try:
                    sent[connection] += connection.send(many[sent[connection] % len(chunk):])
                except OSError:
                    pass  # It takes no more now, or has hung up.
            began = time.monotonic()
            probe(member)
            slowest = max(slowest, time.monotonic() - began)
        print(f"      the slowest three probes took {slowest * 1000:.0f} ms")
        eventually(lambda: all(has_ended(connection) for connection in sent), "the member hangs up")
    finally:
        for connection in sent:
            connection.close()


def can_watch(member):
    with connect(member) as connection:
        connection.sendall(request("GET", "/v1/events"))
        return connection.recv(100).startswith(b"HTTP/1.1 200")


def check_clients_that_send_or_read_nothing_more_keep_nobody_out(cluster, members):
    member = members[0]
    before = memory(cluster)
    body = b'{"key":"dear"}'
    unread = [connect(member, 4096) for _ in range(60)]
    for connection in unread:
        connection.sendall(request("POST", "/v1/kv/get", body))
    eventually(lambda: metric(member, "swiftwater_http_unsent_bytes") > 15 * MIB, "long answers are counted", 30)
    equal(member.v1("kv/get", {"key": "dear"}).status_code, 200)
    equal(member.v1("kv/get", {"key": "done"}).status_code, 200)
    with connect(member, source="127.0.0.2") as other_host:
        equal(status_of(other_host, request("POST", "/v1/kv/get", body)), 200)
    watchers = [connect(member, 4096) for _ in range(96)]
    for connection in watchers:
        connection.sendall(request("GET", "/v1/events"))
    unfinished = [connect(member) for _ in range(700)]
    for connection in unfinished:
        connection.sendall(request("POST", "/v1/kv/get", b"{", length=100))
        if connection is unfinished[600]:
            probe(member)
    silent = [connect(member) for _ in range(50)]
    # The deadline is for the whole body: a byte now and then earns no more time.
    trickling = connect(member)
    trickling.sendall(request("POST", "/v1/kv/get", b"{", length=1000))
    # While its requests wait behind the first, nobody reads this connection, and nobody would see it close.
    buried = connect(member)
    buried.setblocking(False)
    buried.send(request("POST", "/v3/election/observe", b'{"name":"bm9ib2R5"}') + request("GET", "/livez") * 30_000)
    eventually(lambda: metric(member, "swiftwater_watchers") == 1, "the observer waits")
    buried.close()
    grown = memory(cluster) - before
    print(f"      memory has grown by {grown >> 20} MiB")
    true(grown < 500 * MIB, "memory is bounded")
    waited = time.monotonic()
    # What the kernel has taken of an unread answer it keeps for the client: so it is the member who is asked.
    still = {"unread answers": lambda: metric(member, "swiftwater_http_unsent_bytes") > 0, "unread events": lambda: not can_watch(member),
             "unfinished bodies": lambda: any(not has_ended(connection) for connection in unfinished),
             "a trickling body": lambda: not has_ended(trickling) and trickling.send(b" "),
             "a closed observer": lambda: metric(member, "swiftwater_watchers") > 0}
    while still := {name: look for name, look in still.items() if look()}:
        probe(member)
        equal(member.v1("kv/get", {"key": "done"}).status_code, 200)
        # Less than the 60 s after which any idle connection ends.
        true(time.monotonic() - waited < 55, f"still there: {list(still)}")
        time.sleep(0.5)
    print(f"      after {time.monotonic() - waited:.0f} s all of them are gone")
    for connection in silent:
        connection.close()


def check_readers_that_trickle_give_up_their_room_when_it_is_short(cluster, _members):
    with small_cluster(cluster) as (_, member), contextlib.ExitStack() as stack:
        value = {"data": "x" * 1_500_000}
        equal(member.v1("kv/set", {"key": "long", "value": value}).status_code, 200)
        trickling = [stack.enter_context(connect(member, 2048, f"127.0.2.{host}")) for host in range(1, 33)]
        for connection in trickling:
            equal(status_of(connection, request("POST", "/v1/kv/get", b'{"key":"long"}')), 200)
        equal(member.v1("kv/get", {"key": "long"}).json()["value"], value)
        true(ledger(member, "refusals_total", "outbound_bytes") > 0, "nobody was evicted")
        true(ledger(member, "used", "outbound_bytes") < 44 * MIB, "they hold more than the limit")


def check_a_host_with_hundreds_of_silent_connections_gives_way_before_another(cluster, _members):
    with small_cluster(cluster) as (_, member), contextlib.ExitStack() as stack:
        slow = stack.enter_context(connect(member, source="127.0.0.2"))
        whole = request("POST", "/v3/kv/range", b'{"key": "YQ=="}')
        slow.sendall(whole[:-1])
        for _ in range(700):
            stack.enter_context(connect(member)).sendall(whole[:-1])
        probe(member)
        equal(status_of(slow, whole[-1:]), 200)


def check_watches_at_the_limit_keep_their_connections_and_no_writer_out(cluster, _members):
    with small_cluster(cluster) as (_, member), contextlib.ExitStack() as stack:
        places = int(ledger(member, "limit", "pinned_connections"))
        watches = [request("POST", "/v3/watch", b'{"create_request":{"key":"YQ=="}}'), request("GET", "/v1/kv/watch?key=a")]
        watchers = [stack.enter_context(connect(member)) for _ in range(places)]
        equal({status_of(watcher, watches[number % 2]) for number, watcher in enumerate(watchers)}, {200})
        for _ in range(200):
            equal(status_of(stack.enter_context(connect(member)), watches[1]), 429)
        refused = member.post("/v3/watch", {"create_request": {"key": "YQ=="}}).json()["result"]
        equal((refused["canceled"], refused["cancel_reason"]), (True, "etcdserver: too many requests"))
        equal(member.raw("POST", "/v3/kv/put", b'{"key":"YQ==","value":"YQ=="}').status_code, 200)
        for watcher in watchers:
            with watcher.makefile("rb") as lines:
                true(any(b'"value"' in line for line in lines), "a watch has ended")


def check_streams_that_are_reset_before_their_answer_begins_are_released(cluster, members):
    member = members[0]
    streams = [request("POST", "/v3/watch", b'{"create_request":{"key":"YQ=="}}'), request("GET", "/v1/kv/watch?key=a"), request("GET", "/v1/events")]
    for number in range(900):
        with connect(member) as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.sendall(streams[number % 3])
            # The reset arrives at many different points of the answer's making.
            time.sleep(number % 20 / 50_000)
        time.sleep(0.002)
    eventually(lambda: metric(member, "swiftwater_watchers") == 0, "no watcher is left")
    eventually(lambda: can_watch(member), "the dashboard's events have room")


def check_a_few_long_unfinished_bodies_keep_no_other_out(cluster, _members):
    with small_cluster(cluster) as (_, member), contextlib.ExitStack() as stack:
        size = int(ledger(member, "limit", "inbound_bytes")) // 3 - 90_000
        for _ in range(3):
            stack.enter_context(connect(member)).sendall(request("POST", "/v1/kv/get", b" " * size, length=size + 1))
        eventually(lambda: ledger(member, "used", "inbound_bytes") > 3 * size, "they are counted")
        equal(member.v1("kv/get", {"key": "a"}).status_code, 200)

        def is_served():
            status = member.raw("POST", "/v1/kv/get", b'{"key":"a"}' + b" " * 2 * MIB).status_code
            true(status in (200, 429), status)
            return status == 200
        eventually(is_served, "a long body takes the room of a stalled one")
        true(ledger(member, "used", "inbound_bytes") < 3 * size, "none was evicted")


def check_unread_watches_of_a_large_revision_stop_no_other_call_and_fill_no_member(cluster, members):
    member = members[0]

    def text(key):
        return base64.b64encode(key).decode()

    def call(path, **message):
        answer = member.raw("POST", path, json.dumps(message).encode())
        equal(answer.status_code, 200)
        return json.loads(answer.content)

    for number in range(20):
        call("/v3/kv/put", key=text(b"big%d" % number), value=text(b"x" * 1_000_000))
    keys = {"key": text(b"big"), "range_end": text(b"bih")}
    revision = call("/v3/kv/deleterange", **keys)["header"]["revision"]
    create = json.dumps({"create_request": {**keys, "start_revision": revision, "prev_kv": True}}).encode()
    before = memory(cluster)
    with contextlib.ExitStack() as stack:
        for watches in [10] + [1] * 40:
            stack.enter_context(connect(member, 4096)).sendall(request("POST", "/v3/watch", create * watches))
            call("/v3/kv/range", key=text(b"a"))
        wait_until_idle(member)
        call("/v3/kv/range", key=text(b"a"))
        true(memory(cluster) - before < 900 * MIB, "memory is bounded")
    eventually(lambda: metric(member, "swiftwater_http_unsent_bytes") == 0, "their room is free again", 30)


def check_requests_that_a_client_leaves_behind_are_not_all_parsed(cluster, members):
    before = metric(members[0], "process_cpu_seconds_total")
    for _ in range(100):
        with connect(members[0]) as connection:
            connection.sendall(request("POST", "/v3/election/observe", b'{"name":"bm9ib2R5"}') + b"GET / HTTP/1.1\r\nHost: a\r\n\r\n" * 4_000)
    wait_until_idle(members[0])
    spent = metric(members[0], "process_cpu_seconds_total") - before
    print(f"      they took {spent:.1f} s of processor time")
    true(spent < 1.5, "that is too much")


def check_a_watch_that_creates_nothing_is_refused_and_keeps_no_place(cluster, members):
    for body in [b"", b"{}{}", b'{"create_request":null}', b'{"progress_request":{}}', b'{"create_request":{},"cancel_request":{}}']:
        equal((body, members[0].raw("POST", "/v3/watch", body).status_code), (body, 400))


def check_a_stream_with_junk_behind_its_last_allowed_object_is_refused(cluster, members):
    equal(members[0].raw("POST", "/v3/lease/keepalive", b"{}" * 4000 + b"[]").status_code, 400)


def check_long_names_and_bodies_of_many_values_cost_little(cluster, members):
    """`String` compares combining marks in quadratic time. Each of these took a second or more."""
    marks = "a" + "\u0301" * 19_000 + "\u0316" * 19_000
    before = metric(members[0], "process_cpu_seconds_total")
    for status, costly in [(431, f"GET /v1/cluster/status HTTP/1.1\r\nHost: {marks}\r\n\r\n".encode()),
                           (400, request("GET", f"/v1/kv/watch?{urllib.parse.quote(marks)}=1")),
                           (400, request("POST", "/v3/kv/range", b"1 " * 4_900_000))]:
        with connect(members[0]) as connection:
            equal(status_of(connection, costly), status)
    spent = metric(members[0], "process_cpu_seconds_total") - before
    true(spent < 0.8, f"they took {spent:.1f} s of processor time")


def status_of(connection, asked):
    connection.sendall(asked)
    return int(connection.recv(12)[9:])


def check_long_lists_in_and_out_keep_no_shorter_request_waiting(cluster, members):
    member = members[1]
    body = json.dumps({"key": "list", "value": {"list": [""] * 300_000}}).encode()
    revision = json.loads(member.raw("POST", "/v1/kv/set", body).content)["revision"]
    equal(member.v1("kv/set", {"key": "medium", "value": {"data": "x" * 40_000}}).status_code, 200)
    refused = request("POST", "/v1/kv/get", b'{"x":[' + b'{"\\n":1,"\\t":1},' * 250_000 + b"1]}")
    with contextlib.ExitStack() as stack:
        for costly in [request("GET", f"/v1/kv/watch?key=list&from={revision}"), request("GET", "/keys/list")] * 20 + [refused] * 4:
            stack.enter_context(connect(member, 4096)).sendall(costly)
        slowest, until = 0, time.monotonic() + 1
        while (began := time.monotonic()) < until:
            equal(member.raw("POST", "/v3/kv/range", b'{"key":"bWVkaXVt"}').status_code, 200)
            slowest = max(slowest, time.monotonic() - began)
    print(f"      an answer of 40 KB took {slowest * 1000:.0f} ms at most")
    true(slowest < 0.8, "that is too long")
    wait_until_idle(member)


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def check_long_answers_are_not_encoded_for_clients_that_have_reset(cluster, members):
    before = metric(members[1], "process_cpu_seconds_total")
    connections = [connect(members[1], 4096) for _ in range(100)]
    for connection in connections:
        connection.sendall(request("GET", "/keys/list"))
    eventually(lambda: metric(members[1], "swiftwater_http_requests_in_flight") > 40, "they wait")
    for connection in connections:
        reset(connection)
    wait_until_idle(members[1])
    spent = metric(members[1], "process_cpu_seconds_total") - before
    true(spent < 4, f"they took {spent:.1f} s of processor time")


def check_long_answers_that_a_page_has_aborted_keep_its_host_served(cluster, members):
    """A browser aborts with a FIN too. A client that still reads gets its list."""
    connections = []
    for number in range(60):
        connections.append(ask_and_end(connect(members[1]), "/keys/list"))
        if number % 10 == 0:
            equal(members[1].v1("kv/get", {"key": "medium"}).status_code, 200)
    equal(set(map(list_answer, connections)), {(200, 300_000)})


def check_hosts_take_turns_at_bodies_that_are_costly_to_read(cluster, members):
    costly = request("POST", "/v1/kv/get", b'{"x":[' + b'{"\\n":1,"\\t":1},' * 14_000 + b"1]}")
    with contextlib.ExitStack() as stack:
        for connection in (connections := [stack.enter_context(connect(members[1], source="127.0.0.66")) for _ in range(100)]):
            connection.sendall(costly)
        equal(members[1].v1("kv/set", {"key": "medium", "value": {"data": "x" * 40_000}}).status_code, 200)
        answered = len(select.select(connections, [], [], 0)[0])
        for connection in connections:
            reset(connection)
    true(answered < 50, f"another host's write waited for {answered} of them")
    wait_until_idle(members[1])


def check_connections_that_were_answered_and_stay_open_keep_no_probe_out(cluster, members):
    """Each is closed after a second."""
    with contextlib.ExitStack() as stack:
        for number in range(3000):
            with contextlib.suppress(ConnectionError):
                stack.enter_context(connect(members[2], source=f"127.0.0.{66 + number % 2}")).sendall(b"x\0\r\n\r\n")
            if number % 50 == 0:
                probe(members[2], ["/livez"])
    wait_until_idle(members[2])


def check_requests_of_clients_that_have_reset_are_not_answered(cluster, members):
    """Thousands of them in a second once kept probes waiting. Here they all wait for a stopped member."""
    before = metric(members[2], 'swiftwater_http_requests_total{code="2xx"}')
    cluster.processes[2].send_signal(signal.SIGSTOP)
    try:
        for _ in range(500):
            connection = connect(members[2])
            connection.sendall(request("GET", "/livez"))
            reset(connection)
    finally:
        cluster.processes[2].send_signal(signal.SIGCONT)
    probe(members[2], ["/livez"])
    wait_until_idle(members[2])
    answered = metric(members[2], 'swiftwater_http_requests_total{code="2xx"}') - before
    true(answered < 50, f"{answered:.0f} requests were answered")


def check_endless_spaces_in_a_head_end_the_connection(_cluster, members):
    for start in (b"GET /livez ", b"GET /livez HTTP/1.1\r\nHost: localhost\r\na:"):
        with connect(members[0]) as connection, contextlib.suppress(ConnectionError):
            connection.settimeout(10)
            connection.sendall(start + b" " * 2 * MIB)
            while connection.recv(1 << 16):
                pass


def check_a_burst_of_long_results_is_delayed_and_evicts_no_reader(cluster, _members):
    """Together they have over three times the room for responses."""
    with small_cluster(cluster) as (_, member), concurrent.futures.ThreadPoolExecutor(100) as threads:
        equal(member.v1("kv/set", {"key": "list", "value": {"list": ["x" * 1000] * 1400}}).status_code, 200)
        connections = [ask_and_end(connect(member), "/keys/list") for _ in range(100)]
        equal(set(threads.map(list_answer, connections)), {(200, 1400)})


def check_a_flood_of_requests_over_http2_keeps_no_probe_out(_cluster, members):
    head = b"".join(literal(*field) for field in [(b":method", b"GET"), (b":scheme", b"http"), (b":path", b"/livez"), (b":authority", b"localhost")])

    def flood():
        with connect(members[0]) as connection:
            connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + frame(WINDOW, 0, 0, struct.pack(">I", 1 << 30)))
            for first in range(1, 100_000, 1_000):
                connection.sendall(b"".join(frame(HEADERS, END_HEADERS | END_STREAM, stream, head) for stream in range(first, first + 1_000, 2)))
                connection.recv(1 << 20)

    with concurrent.futures.ThreadPoolExecutor(6) as threads:
        floods = [threads.submit(flood) for _ in range(6)]
        while not all(each.done() for each in floods):
            probe(members[0], ["/livez"])
    for each in floods:
        each.result()


def check_probes_are_answered_while_all_connections_are_busy(cluster, _members):
    with small_cluster(cluster) as (_, member):
        probe_beside_unread_answers(member)


def probe_beside_unread_answers(member):
    """Each asks for so much that its answers never end, and reads none of it."""
    busy = []
    for _ in range(170):
        busy.append(connect(member, 4096))
        busy[-1].sendall(request("GET", "/openapi.json") * 20)
    began = time.monotonic()
    for _ in range(20):
        probe(member)
    print(f"      60 probes took {time.monotonic() - began:.2f} s")
    # Others take the places of clients that have read nothing for a second.
    wait_until_idle(member)
    time.sleep(1)
    for _ in range(60):
        busy.append(connect(member, 4096))
        true(status_of(busy[-1], request("GET", "/openapi.json") * 20) != 503, "a connection is for probes alone")
        time.sleep(0.01)
    for connection in busy:
        connection.close()
    eventually(lambda: member.get("/v1/cluster/status").status_code == 200, "and served again")


def check_a_connection_beyond_the_limit_answers_probes_alone_and_is_closed(cluster, _members):
    with small_cluster(cluster, members=3) as (small, member), contextlib.ExitStack() as stack:
        for process in small.processes[1:]:
            process.kill()
        eventually(lambda: member.get("/readyz").status_code == 503, "the member has no leader")
        # Each read waits for a leader, so its connection does not give way.
        for _ in range(170):
            last = stack.enter_context(connect(member))
            last.sendall(request("POST", "/v1/kv/get", b'{"key":"a"}'))
            select.select([last], [], [], 0.003)
        with last.makefile("rb") as until_closed:
            answer = until_closed.read()
        true(answer.startswith(b"HTTP/1.1 503") and b"limit of 144 connections" in answer, answer)
        probe(member, ["/livez"])


def main(binaries):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    runner = Runner()
    with ready_cluster(binaries, runner) as (cluster, members):
        for name, check in [(name, value) for name, value in globals().items() if name.startswith("check_")]:
            runner.check(name.removeprefix("check_").replace("_", " "), check, cluster, members)
        runner.check("all members still run", equal, [process.poll() for process in cluster.processes], [None] * 3)
    return runner.finish()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: http_hostile.py DIRECTORY-OF-THE-PROGRAMS")
    sys.exit(main(sys.argv[1]))

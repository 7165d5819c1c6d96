"""HTTP clients that use up a small member's connections and buffers: others are still served."""

import contextlib
import select
import time

import pytest
from expect import equal, eventually, true
from http_floods import expect_lists, probe, status_of
from http_member import MIB, HTTPCluster, wait_until_ready
from http_raw import ask_and_end, connect, metric, request
from work import wait_until_idle


@pytest.fixture
def small(request):
    """Members whose limits are soon reached: 144 connections, 21 MiB of unfinished requests and 42 MiB of unread responses."""
    small = HTTPCluster(getattr(request, "param", 1), ["--memory", "256MiB"])
    for member in small.members:
        member.prefix = ["prlimit", "--nofile=400"]
    with small:
        wait_until_ready(small.clients)
        yield small


def ledger(member, figure, account):
    return metric(member, f'swiftwater_ledger_{figure}{{account="{account}"}}')


def test_readers_that_trickle_give_up_their_room_when_it_is_short(small):
    member = small.clients[0]
    with contextlib.ExitStack() as stack:
        value = {"data": "x" * 1_500_000}
        equal(member.v1("kv/set", {"key": "long", "value": value}).status_code, 200)
        trickling = [stack.enter_context(connect(member, 2048, f"127.0.2.{host}")) for host in range(1, 33)]
        for connection in trickling:
            equal(status_of(connection, request("POST", "/v1/kv/get", b'{"key":"long"}')), 200)
        equal(member.v1("kv/get", {"key": "long"}).json()["value"], value)
        true(ledger(member, "refusals_total", "outbound_bytes") > 0, "nobody was evicted")
        true(ledger(member, "used", "outbound_bytes") < 44 * MIB, "they hold more than the limit")


@pytest.mark.latency
def test_a_host_with_hundreds_of_silent_connections_gives_way_before_another(small):
    member = small.clients[0]
    with contextlib.ExitStack() as stack:
        slow = stack.enter_context(connect(member, source="127.0.0.2"))
        whole = request("POST", "/v3/kv/range", b'{"key": "YQ=="}')
        slow.sendall(whole[:-1])
        for _ in range(700):
            stack.enter_context(connect(member)).sendall(whole[:-1])
        probe(member)
        equal(status_of(slow, whole[-1:]), 200)


def test_watches_at_the_limit_keep_their_connections_and_no_writer_out(small):
    member = small.clients[0]
    with contextlib.ExitStack() as stack:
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


def test_a_few_long_unfinished_bodies_keep_no_other_out(small):
    member = small.clients[0]
    with contextlib.ExitStack() as stack:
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


@pytest.mark.latency
def test_a_burst_of_long_results_is_delayed_and_evicts_no_reader(small):
    """Together they have over three times the room for responses."""
    member = small.clients[0]
    equal(member.v1("kv/set", {"key": "list", "value": {"list": ["x" * 1000] * 1400}}).status_code, 200)
    expect_lists("a burst of 100 large lists", small[0],
                 lambda count: [ask_and_end(connect(member), "/keys/list") for _ in range(count)], 100, 1400)


@pytest.mark.latency
def test_probes_are_answered_while_all_connections_are_busy(small):
    """Each asks for so much that its answers never end, and reads none of it."""
    member = small.clients[0]
    busy = []
    for _ in range(170):
        busy.append(connect(member, 4096))
        busy[-1].sendall(request("GET", "/openapi.json") * 20)
    for _ in range(20):
        probe(member)
    # Others take the places of clients that have read nothing for a second.
    wait_until_idle(small[0])
    time.sleep(1)
    for _ in range(60):
        busy.append(connect(member, 4096))
        true(status_of(busy[-1], request("GET", "/openapi.json") * 20) != 503, "a connection is for probes alone")
        time.sleep(0.01)
    for connection in busy:
        connection.close()
    eventually(lambda: member.get("/v1/cluster/status").status_code == 200, "and served again")


@pytest.mark.latency
@pytest.mark.parametrize("small", [3], indirect=True, ids=["three_members"])
def test_a_connection_beyond_the_limit_answers_probes_alone_and_is_closed(small):
    member = small.clients[0]
    with contextlib.ExitStack() as stack:
        for other in small.members[1:]:
            other.kill()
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

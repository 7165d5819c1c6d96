"""Honest HTTP clients get their answers however the connection ends."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import socket
import time

import pytest
from expect import equal, eventually, true
from http_member import HTTPCluster, wait_until_ready
from http_raw import ask_and_end, connect, list_answer, request, wait_until_idle

pytestmark = pytest.mark.suite(seconds=45)


def set_long_list(member):
    equal(member.v1("kv/set", {"key": "list", "value": {"list": ["x" * 1000] * 1400}}).status_code, 200)


def test_a_client_that_offers_http2_is_answered_and_told_to_connect_anew(members):
    """As Java's HttpClient does by default. NIO reads nothing behind such a request: it must not look as if one more could follow."""
    for headers in (["Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAEAAEAAAAIAAAAA"], ["Connection: Close"],
                    ["Connection: keep-alive, close"]):
        with connect(members[0]) as connection:
            connection.sendall(request("GET", "/livez", b"", *headers))
            answer = b""
            while piece := connection.recv(1 << 16):
                answer += piece
            true(answer.startswith(b"HTTP/1.1 200") and b"connection: close" in answer.lower(), f"{headers}: {answer}")


def test_a_client_that_half_closes_gets_the_answer_to_its_put(members):
    with connect(members[0]) as connection:
        connection.sendall(request("POST", "/v3/kv/put", b'{"key":"YQ==","value":"YQ=="}'))
        connection.shutdown(socket.SHUT_WR)
        equal(connection.recv(12), b"HTTP/1.1 200")


def test_a_client_that_ends_its_side_gets_the_whole_of_a_long_answer(members):
    set_long_list(members[1])
    for headers in [(), ("Connection: close",)]:
        equal(list_answer(ask_and_end(connect(members[1], 4096), "/keys/list", *headers)), (200, 1400))


def test_a_client_that_ends_its_side_has_its_lease_kept_alive(members):
    equal(members[1].raw("POST", "/v3/lease/grant", b'{"ID":77,"TTL":60}').status_code, 200)
    for _ in range(30):
        with connect(members[1]) as connection, connection.makefile("rb") as until_closed:
            connection.sendall(request("POST", "/v3/lease/keepalive", b'{"ID":77}'))
            connection.shutdown(socket.SHUT_WR)
            true(b'"TTL":"60"' in (answer := until_closed.read()), answer)


def test_a_connection_of_http_1_0_is_closed_after_its_answer(members):
    with connect(members[1]) as connection, connection.makefile("rb") as until_closed:
        connection.sendall(b"GET /livez HTTP/1.0\r\nHost: localhost\r\n\r\n")
        true(until_closed.read().startswith(b"HTTP/1.1 200"), "it is answered")


def test_a_new_cluster_grants_a_lease_as_soon_as_it_is_ready():
    for _ in range(3):
        # Entering a cluster would wait for more than /readyz.
        with contextlib.closing(HTTPCluster()) as new:
            for member in new.members:
                member.start()
            wait_until_ready(new.clients)
            equal([member.raw("POST", "/v3/lease/grant", b'{"TTL":60}').status_code for member in new.clients], [200] * 3)


@pytest.mark.cluster(members=1)
def test_a_stop_lets_a_long_answer_be_read_to_its_end_and_cuts_off_one_that_is_not_read(cluster):
    member = cluster.clients[0]
    set_long_list(member)
    with connect(member, 4096) as reading, connect(member, 4096) as unread:
        for connection in reading, unread:
            connection.sendall(request("GET", "/keys/list"))
            connection.recv(1, socket.MSG_PEEK)
        wait_until_idle(member)
        cluster[0].child.terminate()
        eventually(lambda: "shutting down" in cluster.logs(), "the member stops")
        equal(list_answer(reading), (200, 1400))
        equal(cluster[0].wait_for_exit(), 0)
    true("shutdown timed out" not in cluster.logs(), cluster.logs())


def test_slow_readers_and_paused_watchers_keep_their_connections(members):
    watches = []
    for asked in request("GET", "/v1/kv/watch?key=list"), request("POST", "/v3/watch", b'{"create_request":{"key":"bGlzdA=="}}'):
        with connect(members[1], 4096) as watcher:
            watcher.sendall(asked)
            watches.append(http.client.HTTPResponse(watcher))
            watches[-1].begin()
    set_long_list(members[1])
    with connect(members[1], 4096) as slow, http.client.HTTPResponse(slow) as response:
        slow.sendall(request("GET", "/keys/list"))
        response.begin()
        # 2 KB a second, beyond the 20 s after which a silent reader is dropped.
        body, until = b"", time.monotonic() + 26
        while time.monotonic() < until:
            body += response.read(1000)
            time.sleep(0.5)
        equal(len(json.loads(body + response.read())), 1400)
    for watch in watches:
        with watch:
            true(any(len(line) > 1_400_000 for line in watch), "the paused watch has ended")


def append_until_refused(member, key, writer, statuses):
    """Notes each item's status, or None when no answer came."""
    connection = http.client.HTTPConnection(member.address, timeout=60)
    for number in itertools.count():
        item = f"{writer}.{number}"
        statuses[item] = None
        try:
            connection.request("POST", f"/keys/{key}", json.dumps({"type": "APPEND", "value": item}))
            with connection.getresponse() as response:
                response.read()
                statuses[item] = response.status
        except (OSError, http.client.HTTPException):
            return connection.close()


@pytest.mark.cluster(members=1)
def test_a_stop_answers_each_write_that_it_applies(cluster):
    member = cluster.clients[0]
    writers = cluster.enter_context(concurrent.futures.ThreadPoolExecutor(16))
    cluster.callback(cluster.kill)
    for key in "abcdefgh":
        statuses = {}
        writing = [writers.submit(append_until_refused, member, key, writer, statuses) for writer in range(16)]
        eventually(lambda statuses=statuses: len(statuses) > 200, "the clients write")
        equal(cluster[0].stop(), 0)
        for writer in writing:
            writer.result()
        cluster.start()
        applied = set(member.get(f"/keys/{key}").json())
        equal(applied ^ {item for item, status in statuses.items() if status == 204}, set())


def refusal_on(connection):
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        equal(response.status, 503)
        return json.load(response)


def test_a_stop_answers_requests_that_wait_for_a_leader(cluster):
    member = cluster.clients[0]
    for process in cluster[1:]:
        process.kill()
    with connect(member) as connection, connect(member) as etcd:
        connection.sendall(request("GET", "/keys/a") * 2)
        etcd.sendall(request("POST", "/v3/kv/range", b'{"key":"YQ=="}'))
        eventually(lambda: member.get("/v1/cluster/status").json()["requests_in_flight"] > 1, "the requests wait")
        cluster[0].child.terminate()
        eventually(lambda: "shutting down" in cluster.logs(), "the member stops")
        with connect(member) as late:
            late.sendall(request("GET", "/keys/a"))
            equal(refusal_on(late)["not_applied"], True)
        equal(refusal_on(etcd)["message"], "etcdserver: server stopped")
        answer = connection.recv(1 << 12)
        equal(answer[:12], b"HTTP/1.1 503")
        true(b"connection: close" in answer.lower(), "the client is told that its second request is not run")

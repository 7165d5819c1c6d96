"""Honest HTTP clients get their answers however the connection ends: `http_endings.py DIRECTORY-OF-THE-PROGRAMS`."""

import concurrent.futures
import http.client
import itertools
import json
import socket
import sys
import time

import checks_http
from expect import equal, eventually, true
from http_api import HTTPCluster, run_checks
from http_raw import ask_and_end, connect, has_ended, list_answer, request, wait_until_idle


def set_long_list(member):
    equal(member.v1("kv/set", {"key": "list", "value": {"list": ["x" * 1000] * 1400}}).status_code, 200)


def check_a_client_that_offers_http2_is_answered_and_told_to_connect_anew(cluster, members):
    """As Java's HttpClient does by default. NIO reads nothing behind such a request: it must not look as if one more could follow."""
    for headers in (["Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAEAAEAAAAIAAAAA"], ["Connection: Close"],
                    ["Connection: keep-alive, close"]):
        with connect(members[0]) as connection:
            connection.sendall(request("GET", "/livez", b"", *headers))
            answer = b""
            while piece := connection.recv(1 << 16):
                answer += piece
            true(answer.startswith(b"HTTP/1.1 200") and b"connection: close" in answer.lower(), f"{headers}: {answer}")


def check_a_client_that_half_closes_gets_the_answer_to_its_put(cluster, members):
    with connect(members[0]) as connection:
        connection.sendall(request("POST", "/v3/kv/put", b'{"key":"YQ==","value":"YQ=="}'))
        connection.shutdown(socket.SHUT_WR)
        equal(connection.recv(12), b"HTTP/1.1 200")


def check_a_client_that_ends_its_side_gets_the_whole_of_a_long_answer(cluster, members):
    set_long_list(members[1])
    for headers in [(), ("Connection: close",)]:
        equal(list_answer(ask_and_end(connect(members[1], 4096), "/keys/list", *headers)), (200, 1400))


def check_a_client_that_ends_its_side_has_its_lease_kept_alive(cluster, members):
    equal(members[1].raw("POST", "/v3/lease/grant", b'{"ID":77,"TTL":60}').status_code, 200)
    for _ in range(30):
        with connect(members[1]) as connection, connection.makefile("rb") as until_closed:
            connection.sendall(request("POST", "/v3/lease/keepalive", b'{"ID":77}'))
            connection.shutdown(socket.SHUT_WR)
            true(b'"TTL":"60"' in (answer := until_closed.read()), answer)


def check_a_connection_of_http_1_0_is_closed_after_its_answer(cluster, members):
    with connect(members[1]) as connection, connection.makefile("rb") as until_closed:
        connection.sendall(b"GET /livez HTTP/1.0\r\nHost: localhost\r\n\r\n")
        true(until_closed.read().startswith(b"HTTP/1.1 200"), "it is answered")


def check_a_new_cluster_grants_a_lease_as_soon_as_it_is_ready(cluster, _members):
    for _ in range(3):
        with HTTPCluster(cluster.binaries) as new:
            members = [checks_http.Member(address) for address in new.http]
            checks_http.wait_until_ready(members)
            equal([member.raw("POST", "/v3/lease/grant", b'{"TTL":60}').status_code for member in members], [200] * 3)


def check_a_stop_lets_a_long_answer_be_read_to_its_end_and_cuts_off_one_that_is_not_read(cluster, _members):
    with HTTPCluster(cluster.binaries, members=1) as alone:
        member = checks_http.Member(alone.http[0])
        checks_http.wait_until_ready([member])
        set_long_list(member)
        with connect(member, 4096) as reading, connect(member, 4096) as unread:
            for connection in reading, unread:
                connection.sendall(request("GET", "/keys/list"))
                connection.recv(1, socket.MSG_PEEK)
            wait_until_idle(member)
            alone.processes[0].terminate()
            eventually(lambda: "shutting down" in alone.logs(), "the member stops")
            equal(list_answer(reading), (200, 1400))
            equal(alone.processes[0].wait(10), 0)
        true("shutdown timed out" not in alone.logs(), alone.logs())


def check_slow_readers_and_paused_watchers_keep_their_connections(cluster, members):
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
    connection = http.client.HTTPConnection(member.address, timeout=10)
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


def check_a_stop_answers_each_write_that_it_applies(cluster, _members):
    with HTTPCluster(cluster.binaries, members=1) as alone, concurrent.futures.ThreadPoolExecutor(16) as writers:
        member = checks_http.Member(alone.http[0])
        checks_http.wait_until_ready([member])
        for key in "abcdefgh":
            statuses = {}
            writing = [writers.submit(append_until_refused, member, key, writer, statuses) for writer in range(16)]
            eventually(lambda: len(statuses) > 200, "the clients write")
            alone.processes[0].terminate()
            equal(alone.processes[0].wait(10), 0)
            for writer in writing:
                writer.result()
            alone.restart(0)
            checks_http.wait_until_ready([member])
            applied = set(member.get(f"/keys/{key}").json())
            equal(applied ^ {item for item, status in statuses.items() if status == 204}, set())


def refusal_on(connection):
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        equal(response.status, 503)
        return json.load(response)


def check_a_stop_answers_requests_that_wait_for_a_leader(cluster, _members):
    with HTTPCluster(cluster.binaries) as other:
        member = checks_http.Member(other.http[0])
        checks_http.wait_until_ready([member])
        for process in other.processes[1:]:
            process.kill()
        with connect(member) as connection, connect(member) as etcd:
            connection.sendall(request("GET", "/keys/a") * 2)
            etcd.sendall(request("POST", "/v3/kv/range", b'{"key":"YQ=="}'))
            eventually(lambda: member.get("/v1/cluster/status").json()["requests_in_flight"] > 1, "the requests wait")
            other.processes[0].terminate()
            eventually(lambda: "shutting down" in other.logs(), "the member stops")
            with connect(member) as late:
                late.sendall(request("GET", "/keys/a"))
                equal(refusal_on(late)["not_applied"], True)
            equal(refusal_on(etcd)["message"], "etcdserver: server stopped")
            answer = connection.recv(1 << 12)
            equal(answer[:12], b"HTTP/1.1 503")
            true(b"connection: close" in answer.lower(), "the client is told that its second request is not run")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: http_endings.py DIRECTORY-OF-THE-PROGRAMS")
    sys.exit(run_checks(sys.modules[__name__], sys.argv[1]))

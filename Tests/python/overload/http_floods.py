"""What the tests with hostile HTTP clients share."""

import concurrent.futures
import functools
import http.client
import json
import socket
import struct
import time

from expect import equal, true
from http_raw import connect, request
from latency import timed
from work import runnable_seconds


def probe(member, paths=("/livez", "/readyz", "/metrics")):
    """As a kubelet asks: on a new connection."""
    for path in paths:
        with timed("a probe beside an HTTP flood", 2), connect(member) as connection:
            connection.sendall(request("GET", path, b"", "Connection: close"))
            true(connection.recv(1 << 16).startswith(b"HTTP/1.1 200"), f"{path} is answered")


def status_of(connection, asked):
    connection.sendall(asked)
    return int(connection.recv(12)[9:])


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def write(member, key, data):
    equal(member.v1("kv/set", {"key": key, "value": {"data": data}}).status_code, 200)


def expect_lists(what, member, ask, count, length):
    """All lists of a burst must arrive whole. `ask(count)` sends the requests, and returns their connections.

    Lists may time out, and be asked for again, only if the member and this client were busy or waited for a processor meanwhile.
    The timing stage allows no second attempt.
    """
    with timed(what, 4.5), concurrent.futures.ThreadPoolExecutor(count) as threads:
        for _ in range(15):
            before = runnable_seconds(member.pid, "self")
            read = functools.partial(got_list, length=length, asked_at=time.monotonic())
            if not (count := list(threads.map(read, ask(count))).count(False)):
                return
            busy = sum(seconds - before.get(thread, 0) for thread, seconds in runnable_seconds(member.pid, "self").items())
            true(busy > 2, f"{count} lists timed out, although there was work for only {busy:.1f} s")
    raise AssertionError(f"{count} lists never arrived")


def got_list(connection, length, asked_at):
    """False if the gateway gave up after its 4.5 s, as it does on a starved machine. Anything else but the whole list is a failure."""
    with connection, http.client.HTTPResponse(connection) as response:
        response.begin()
        waited, body = time.monotonic() - asked_at, response.read()
    if response.status in (429, 503) and waited >= 4.5:
        return False
    equal(response.status, 200)
    equal(len(json.loads(body)), length)
    return True

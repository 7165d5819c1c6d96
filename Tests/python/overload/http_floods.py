"""What the tests with hostile HTTP clients share."""

import socket
import struct

from expect import equal, true
from http_raw import connect, request
from latency import timed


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

"""Watchers on a host that has stopped: their windows are wide open, and nobody reads their sockets."""

import contextlib
import socket
import struct

from etcd import rpc_pb2 as rpc
from http2 import request_headers

WINDOW = 1 << 30


def frame(kind, flags, stream, payload):
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


@contextlib.contextmanager
def stalled_watchers(endpoint, count):
    host, port = endpoint.split(":")
    request = rpc.WatchRequest(create_request={"key": b"/", "range_end": b"0"}).SerializeToString()
    opening = b"".join([
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", frame(4, 0, 0, struct.pack(">HI", 4, WINDOW)), frame(8, 0, 0, struct.pack(">I", WINDOW)),
        frame(4, 1, 0, b""), frame(1, 4, 1, request_headers(b"/etcdserverpb.Watch/Watch")),
        frame(0, 0, 1, struct.pack(">BI", 0, len(request)) + request)])
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(socket.create_connection((host, port))) for _ in range(count)]
        for link in links:
            link.sendall(opening)
        yield links

"""HTTP/2 by hand: frames for clients that behave badly, and a connection on which a call costs little."""

import asyncio
import collections
import contextlib
import functools
import gzip
import socket
import struct
import time
import urllib.parse

import grpc
import hpack
from expect import true
from rig import PATIENCE

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST, SETTINGS, PING, GOAWAY, WINDOW, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
ACK, END_STREAM, END_HEADERS = 1, 1, 4
LARGEST_FRAME, LARGEST_WINDOW = 2**14, 2**31 - 1
CODES = {str(code.value[0]): code for code in grpc.StatusCode}
WATCH, GZIP = b"/etcdserverpb.Watch/Watch", (b"grpc-encoding", b"gzip")


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def literal(name, value):
    """A header field without indexing (RFC 7541, 6.2.2), lengths below 127 or in one extra run."""
    def text(content):
        if len(content) < 127:
            return bytes([len(content)]) + content
        rest, out = len(content) - 127, bytearray([127])
        while rest >= 128:
            out.append(rest & 127 | 128)
            rest >>= 7
        return bytes(out) + bytes([rest]) + content
    return b"\0" + text(name) + text(value)


def request_headers(path=b"/swiftwater.v1.KV/Get", *more):
    fields = [(b":method", b"POST"), (b":scheme", b"http"), (b":path", path), (b":authority", b"x"),
              (b"content-type", b"application/grpc"), (b"te", b"trailers"), *more]
    return b"".join(literal(name, value) for name, value in fields)


@functools.cache
def decoded(block):
    """A block of headers. Without a dynamic table it means the same each time."""
    return dict(hpack.Decoder().decode(block))


def call(stream, path, message, *headers, flag=b"\0"):
    body = flag + struct.pack(">I", len(message)) + message
    return frame(HEADERS, END_HEADERS, stream, request_headers(path, *headers)) + frame(DATA, END_STREAM, stream, body)


def connect(member):
    return socket.create_connection(tuple(member.endpoint.split(":")), PATIENCE)


def greet(member, frames=b""):
    """A new connection, on which the preface, default settings and `frames` have been sent."""
    connection = connect(member)
    connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + frames)
    return connection


def wait_until_read(connection, frames=b""):
    """Sends `frames` and a PING, and discards what arrives up to the PING's answer."""
    connection.sendall(frames + frame(PING, 0, 0, b"all read"))
    heard = b""
    while b"all read" not in heard:
        true(more := connection.recv(65536), "the connection was closed")
        heard = heard[-8:] + more


def until_closed(connection):
    """Reads until the other side ends it; how many bytes came. Gives up before a member ends it for an unanswered keepalive."""
    count, until = 0, time.monotonic() + 30
    with contextlib.suppress(ConnectionError):
        while (left := until - time.monotonic()) > 0:
            connection.settimeout(left)
            if not (got := connection.recv(65536)):
                break
            count += len(got)
        true(left > 0, "the connection is still open")
    return count


def wait_for_headers(connection, count):
    """Returns the last block."""
    with connection.makefile("rb") as frames:
        while count:
            true(head := frames.read(9), "the connection was closed")
            payload = frames.read(int.from_bytes(head[:3]))
            count -= head[3] == HEADERS
    return payload


class Streams:
    """A raw connection for streams with many messages."""

    def __init__(self, member, window=65_535):
        self.connection = connect(member)
        self.connection.sendall(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, window)))
        self.connection.sendall(frame(WINDOW, 0, 0, struct.pack(">I", 1 << 30)) + frame(SETTINGS, ACK, 0))
        self.frames, self.messages, self.rest = self.connection.makefile("rb"), 0, collections.defaultdict(bytes)

    def close(self):
        self.frames.close()
        self.connection.close()

    def open(self, stream, path):
        self.connection.sendall(frame(HEADERS, 4, stream, request_headers(path, GZIP)))
        self.connection.sendall(frame(WINDOW, 0, stream, struct.pack(">I", 1 << 30)))

    def read(self):
        true(head := self.frames.read(9), "the connection was closed")
        return head, self.frames.read(int.from_bytes(head[:3]))

    def ask(self, stream, messages):
        """Sends less than a window, and reads an answer for each message."""
        self.connection.sendall(b"".join(frame(DATA, 0, stream, message) for message in messages))
        self.messages -= len(messages)
        while self.messages < 0:
            head, body = self.read()
            rest = self.rest[head[5:]] + (body if head[3] == DATA else b"")
            while len(rest) >= 5 and len(rest) >= (size := 5 + int.from_bytes(rest[1:5])):
                rest, self.messages = rest[size:], self.messages + 1
            self.rest[head[5:]] = rest


def framed(message, packs=False):
    body = message if isinstance(message, bytes) else message.SerializeToString()
    body = gzip.compress(body) if packs else body
    return struct.pack(">BI", packs, len(body)) + body


class Channel(asyncio.Protocol):
    """A client of gRPC for thousands of small calls: those that are made together leave in one write. It takes a tenth of grpcio's
    time, and keeps no account of flow control: what is on its way must fit into the 64 KiB that every server takes."""

    def __init__(self):
        self.received, self.next, self.calls = b"", 1, {}

    @classmethod
    async def open(cls, endpoint):
        host, port = endpoint.split(":")
        return (await asyncio.get_running_loop().create_connection(cls, host, int(port)))[1]

    def connection_made(self, transport):
        self.transport = transport
        # No dynamic table for headers (setting 1), and no end to what may be sent to us (4).
        settings = struct.pack(">HIHI", 1, 0, 4, LARGEST_WINDOW)
        transport.write(PREFACE + frame(SETTINGS, 0, 0, settings) + frame(WINDOW, 0, 0, struct.pack(">I", LARGEST_WINDOW - 65535)))

    async def call(self, calls):
        """Makes calls, pairs of headers and a message, and gives back their answers: a message's bytes, or a status and its text."""
        answers, frames = [], []
        for headers, message in calls:
            answers.append(asyncio.get_running_loop().create_future())
            self.calls[self.next] = answers[-1], []
            frames.append(frame(HEADERS, END_HEADERS, self.next, headers))
            message = struct.pack(">BI", 0, len(message)) + message
            for place in range(0, len(message), LARGEST_FRAME):
                is_last = place + LARGEST_FRAME >= len(message)
                frames.append(frame(DATA, END_STREAM if is_last else 0, self.next, message[place:place + LARGEST_FRAME]))
            self.next += 2
        self.transport.write(b"".join(frames))
        async with asyncio.timeout(60):
            return await asyncio.gather(*answers)

    def data_received(self, data):
        data, place = self.received + data, 0
        while len(data) >= place + 9 and len(data) >= (end := place + 9 + int.from_bytes(data[place:place + 3])):
            self.take(data[place + 3], data[place + 4], int.from_bytes(data[place + 5:place + 9]), data[place + 9:end])
            place = end
        self.received = data[place:]

    def take(self, kind, flags, stream, payload):
        if kind == DATA:
            self.calls[stream][1].append(payload)
        elif kind == HEADERS and flags & END_STREAM:
            answer, parts = self.calls.pop(stream)
            trailers = decoded(payload)
            code = CODES[trailers["grpc-status"]]
            answer.set_result(b"".join(parts)[5:] if code == grpc.StatusCode.OK else (code, urllib.parse.unquote(trailers["grpc-message"])))
        elif kind in (SETTINGS, PING) and not flags & ACK:
            self.transport.write(frame(kind, ACK, 0, payload if kind == PING else b""))
        elif kind == GOAWAY or kind == RST and stream in self.calls:
            self.connection_lost(payload)

    def connection_lost(self, reason):
        for answer, _ in self.calls.values():
            answer.set_exception(ConnectionError(f"the server has ended the connection: {reason}"))
        self.calls = {}

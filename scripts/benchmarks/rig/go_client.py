"""A gRPC connection that behaves on the wire as grpc-go does: it follows received data with a PING whenever none is unanswered."""

import collections
import socket
import ssl
import struct

import hpack  # type: ignore[import-not-found,import-untyped,unused-ignore]

from .base import Failure, require
from .client import Client, Request

DATA, HEADERS, RESET, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
BANDWIDTH_PING = bytes([2, 4, 16, 16, 9, 14, 7, 7])


def frame(kind: int, flags: int, stream: int, body: bytes = b"") -> bytes:
    return len(body).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + body


class GoClient:
    """Requests must fit into one frame."""

    def __init__(self, member: Client) -> None:
        if member.tls is None:
            raise Failure("this client needs TLS")
        host, port = member.address.split(":")
        self.socket = member.tls.wrap_socket(socket.create_connection((host, int(port)), 60), server_hostname=host)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        windows = frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 2**31 - 1)) + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2**30))
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + windows)
        self.encoder, self.stream, self.input, self.is_pinging, self.unreported = hpack.Encoder(), -1, b"", False, 0
        self.data: dict[int, bytes] = collections.defaultdict(bytes)

    def fileno(self) -> int:
        return self.socket.fileno()

    def begin(self, request: Request, is_unary: bool = True) -> int:
        self.stream += 2
        head = self.encoder.encode([
            (":method", "POST"), (":scheme", "https"), (":path", request.path), (":authority", "127.0.0.1"),
            ("content-type", "application/grpc"), ("user-agent", "turn-cost"), ("te", "trailers"), ("client-api-version", "3.6"),
            *[("grpc-timeout", "60S")] * is_unary])
        body = struct.pack(">BI", 0, len(request.body)) + request.body
        self.socket.sendall(frame(HEADERS, END_HEADERS, self.stream, head) + frame(DATA, END_STREAM * is_unary, self.stream, body))
        return self.stream

    def receive(self) -> None:
        self.socket.setblocking(False)
        try:
            received = self.socket.recv(1 << 16)
        except ssl.SSLWantReadError:
            return
        finally:
            self.socket.settimeout(60)
        require(received, "a member closed the connection")
        self.input += received
        while len(self.input) >= (end := 9 + int.from_bytes(self.input[:3], "big")):
            kind, flags, stream = struct.unpack(">BBI", self.input[3:9])
            self.take(kind, flags, stream, self.input[9:end])
            self.input = self.input[end:]

    def take(self, kind: int, flags: int, stream: int, body: bytes) -> None:
        if kind == DATA and body:
            self.data[stream] += body
            self.unreported += len(body)
            if not self.is_pinging:
                self.socket.sendall(frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", self.unreported)) + frame(PING, 0, 0, BANDWIDTH_PING))
                self.is_pinging, self.unreported = True, 0
        elif kind in (SETTINGS, PING) and not flags & ACK:
            self.socket.sendall(frame(kind, ACK, 0, body if kind == PING else b""))
        elif kind == PING:
            self.is_pinging = False
        require(kind != RESET, "a member reset a call")

    def message(self, stream: int) -> bytes | None:
        """Takes the stream's next message, if it is complete."""
        data = self.data[stream]
        if len(data) < (end := 5 + int.from_bytes(data[1:5], "big")):
            return None
        self.data[stream] = data[end:]
        return data[5:end]

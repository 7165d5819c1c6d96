"""Very many watches of etcd's API. It frames HTTP/2 itself, because grpcio needs a thread for each stream."""

import selectors
import socket
import struct
import time
from collections.abc import Callable, Iterable
from typing import Any

import hpack  # type: ignore[import-not-found,import-untyped,unused-ignore]

from .base import require
from .client import etcd_pb
from .go_client import ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PING, RESET, SETTINGS, WINDOW_UPDATE, frame

# Makes the fields of a numbered WatchCreateRequest.
Fields = Callable[[int], dict[str, Any]]

WINDOW = 1 << 30
DEFAULT_WINDOW = 65_535
FRAME_BYTES = 16_384
INITIAL_WINDOW_SETTING = 4
HEAD = hpack.Encoder().encode([(":method", "POST"), (":scheme", "http"), (":path", "/etcdserverpb.Watch/Watch"), (":authority", "bench"),
                               ("content-type", "application/grpc"), ("te", "trailers")])


class Stream:
    """One Watch call, on a connection of its own."""

    def __init__(self, address: str, number: int) -> None:
        host, port = address.split(":")
        self.number = number
        self.socket = socket.create_connection((host, int(port)), 120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SETTING, WINDOW))
                            + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW)) + frame(HEADERS, END_HEADERS, 1, HEAD))
        self.input, self.data, self.output = bytearray(), bytearray(), bytearray()
        # What may be sent, by stream id; 0 is the connection.
        self.credit = [DEFAULT_WINDOW, DEFAULT_WINDOW]
        self.initial_window = DEFAULT_WINDOW
        self.unreported = 0

    def ask(self, requests: Iterable[Any]) -> None:
        for request in requests:
            body = request.SerializeToString()
            self.output += struct.pack(">BI", 0, len(body)) + body
        self.flush()

    def flush(self) -> None:
        while (size := min(len(self.output), FRAME_BYTES, *self.credit)) > 0:
            self.socket.sendall(frame(DATA, 0, 1, bytes(self.output[:size])))
            del self.output[:size]
            self.credit = [each - size for each in self.credit]

    def receive(self) -> list[Any]:
        received = self.socket.recv(1 << 20)
        require(received, "a member closed a watcher's connection")
        self.input += received
        while len(self.input) >= (end := 9 + int.from_bytes(self.input[:3], "big")):
            self.take(self.input[3], self.input[4], self.input[8], bytes(self.input[9:end]))
            del self.input[:end]
        self.flush()
        responses = []
        while len(self.data) >= (end := 5 + int.from_bytes(self.data[1:5], "big")):
            responses.append(etcd_pb.WatchResponse.FromString(bytes(self.data[5:end])))
            del self.data[:end]
        return responses

    def take(self, kind: int, flags: int, stream: int, body: bytes) -> None:
        require(kind != RESET and not (kind == HEADERS and flags & END_STREAM), "a member ended a watch stream")
        if kind == DATA:
            self.data += body
            self.unreported += len(body)
            if self.unreported > WINDOW // 2:
                self.socket.sendall(b"".join(frame(WINDOW_UPDATE, 0, each, struct.pack(">I", self.unreported)) for each in (0, 1)))
                self.unreported = 0
        elif kind == WINDOW_UPDATE:
            self.credit[stream] += int.from_bytes(body, "big")
        elif kind in (SETTINGS, PING) and not flags & ACK:
            for setting, value in struct.iter_unpack(">HI", body if kind == SETTINGS else b""):
                if setting == INITIAL_WINDOW_SETTING:
                    self.credit[1] += value - self.initial_window
                    self.initial_window = value
            self.socket.sendall(frame(kind, ACK, 0, body if kind == PING else b""))


class Crowd:
    """Streams to the given members in turn. It counts the responses; `on_response` may look at each."""

    def __init__(self, addresses: list[str], streams: int) -> None:
        self.streams = [Stream(addresses[number % len(addresses)], number) for number in range(streams)]
        self.selector = selectors.DefaultSelector()
        for stream in self.streams:
            self.selector.register(stream.socket, selectors.EVENT_READ, stream)
        self.created = self.events = self.reports = 0
        self.on_response: Callable[[Stream, Any], None] | None = None

    def __enter__(self) -> "Crowd":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.selector.close()
        for stream in self.streams:
            stream.socket.close()

    def watch(self, count: int, fields: Fields) -> None:
        """Spreads the watches over the streams in turn, and waits until all are created."""
        goal = self.created + count
        for stream in self.streams:
            numbers = range(stream.number, count, len(self.streams))
            stream.ask(etcd_pb.WatchRequest(create_request=fields(number)) for number in numbers)
        self.wait(lambda: self.created >= goal)

    def wait_for_events(self, total: int) -> None:
        self.wait(lambda: self.events >= total)
        require(self.events == total, f"{self.events} events arrived instead of {total}")

    def wait(self, is_done: Callable[[], bool], seconds: float = 300) -> None:
        deadline = time.monotonic() + seconds
        while not is_done():
            require(time.monotonic() < deadline, f"watchers waited {seconds:.0f} s, with {self.created} created and {self.events} events")
            self.read(1)

    def read(self, seconds: float) -> None:
        for key, _ in self.selector.select(seconds):
            for response in key.data.receive():
                require(not response.canceled, f"a watch was cancelled: {response.cancel_reason or 'compacted'}")
                events = len(response.events)
                self.created += response.created
                self.events += events
                self.reports += not (events or response.created)
                if self.on_response:
                    self.on_response(key.data, response)

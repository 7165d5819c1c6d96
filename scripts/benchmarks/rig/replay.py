"""Prepared requests for servers whose responses have a fixed length. replay.c sends them at full speed."""

import signal
import socket
from collections.abc import Callable, Sequence
from typing import NamedTuple

from .base import require
from .session import Rig

# The bytes of a response. None matches any byte.
Pattern = list[int | None]


class Exchange(NamedTuple):
    request: bytes
    response: Pattern

    def perform(self, connection: socket.socket) -> None:
        connection.sendall(self.request)
        with connection.makefile("rb") as file:
            received = file.read(len(self.response))
        require(len(received) == len(self.response), f"the server closed the connection after {received[:200]!r}")
        matches = all(expected in (None, byte) for expected, byte in zip(self.response, received, strict=True))
        require(matches, f"unexpected response: {received[:200]!r}")


NO_GREETING = Exchange(b"", [])


def anything(length: int) -> Pattern:
    return [None] * length


def replay(rig: Rig, port: int, greeting: Exchange, exchanges: Sequence[Exchange], connections: int, in_flight: int,
           seconds: float, on_start: Callable[[], None]) -> tuple[int, float]:
    """Returns the number of responses, and the seconds that they took. All requests must have one length and one response."""
    request, response = exchanges[0]
    files = {
        "greeting": greeting.request, "requests": b"".join(exchange.request for exchange in exchanges),
        "response": bytes(byte or 0 for byte in response), "mask": bytes(0 if byte is None else 0xFF for byte in response)}
    for name, content in files.items():
        (rig.data / name).write_bytes(content)
    command = [rig.compile("replay"), rig.data, port, connections, in_flight, seconds, len(request), len(greeting.response)]
    process = rig.spawn("replay", command)
    process.wait_until_stopped()
    on_start()
    process.child.send_signal(signal.SIGCONT)
    count, elapsed = process.result(seconds + 120).split()
    return int(count), float(elapsed)

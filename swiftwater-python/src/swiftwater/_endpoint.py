"""One of the client's endpoints. Its name may stand for several members, and its addresses may change."""

from __future__ import annotations

import ipaddress
import math
import re
import threading
import weakref

import grpc

from ._certificates import Certificates
from ._clock import monotonic
from ._connection import Connection
from ._runtime import CallFailed, Runtime, Signal

# A connection or a lookup that is younger than this is not repeated, however many calls fail.
FRESH_SECONDS = 1
# While earlier addresses are known, a slow name server delays a call by at most this long.
LOOKUP_SECONDS = 0.25


def parse(endpoint: str) -> tuple[str, int]:
    found = re.fullmatch(r"(?:https?://)?(\[[^\]]+\]|[^\s:/]+):(\d+)/?", endpoint)
    if not found or not 0 < int(found[2]) < 65536 or found[1].startswith("[") and not is_address(found[1]):
        raise ValueError(f"an endpoint must be HOST:PORT or [IPV6]:PORT, not {endpoint!r}")
    return found[1], int(found[2])


def is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return False
    return True


class Endpoint:
    def __init__(self, runtime: Runtime, host: str, port: int, certificates: Certificates | None) -> None:
        self.name = f"{host}:{port}"
        # The first is in use, or is tried next.
        self.addresses = [host.strip("[]")] if is_address(host) else []
        self._connections: weakref.WeakSet[Connection] = weakref.WeakSet()
        self._runtime = runtime
        self._host = host
        self._port = port
        self._certificates = certificates
        self._current: Connection | None = None
        self._newest: dict[str, Connection] = {}
        self._lookup: Signal | None = None
        self._looked_up_at = -math.inf
        self._lookup_error = "no answer in time"
        self._mutex = threading.RLock()

    async def connect(self, timeout: float) -> Connection:
        if connection := self._current:
            # grpcio reconnects by itself with the channel's certificates, so new ones need a new channel.
            if connection.credentials is self._credentials(FRESH_SECONDS):
                return connection
            self._current = None
        if not is_address(self._host):
            await self._refresh(timeout)
        with self._mutex:
            if not self.addresses:
                raise CallFailed(grpc.StatusCode.UNAVAILABLE, f"DNS resolution failed: {self._lookup_error}")
            self._current = self._current or self._open(self.addresses[0])
            return self._current

    def leave(self, connection: Connection) -> bool:
        """The next call gets a new connection, to the next address. Returns False if another call has left this one already."""
        with self._mutex:
            if self._current is not connection:
                return False
            self._current = None
            self.addresses = self.addresses[1:] + self.addresses[:1]
            return True

    def channels(self) -> list[object]:
        with self._mutex:
            return [connection.channel for connection in self._connections]

    def _credentials(self, max_age: float) -> grpc.ChannelCredentials | None:
        if not self._certificates:
            return None
        self._certificates.refresh(max_age)
        return self._certificates.credentials

    def _open(self, address: str) -> Connection:
        credentials = self._credentials(0)
        self._newest = {other: each for other, each in self._newest.items() if monotonic() < each.opened_at + FRESH_SECONDS}
        if address not in self._newest or self._newest[address].credentials is not credentials:
            target = f"ipv6:[{address.replace('%', '%25')}]:{self._port}" if ":" in address else f"ipv4:{address}:{self._port}"
            self._newest[address] = Connection(self._runtime, target, self.name, credentials)
            self._connections.add(self._newest[address])
        return self._newest[address]

    async def _refresh(self, timeout: float) -> None:
        """A lookup cannot be given a deadline, so it runs in the background."""
        with self._mutex:
            if not self._lookup or self._lookup.is_set() and monotonic() >= self._looked_up_at + FRESH_SECONDS:
                self._lookup = self._runtime.signal()
                self._looked_up_at = monotonic()
                self._runtime.spawn("lookup", self._look_up(self._lookup))
            lookup = self._lookup
        await lookup.wait_until(self._looked_up_at + min(timeout, LOOKUP_SECONDS) if self.addresses else monotonic() + timeout)

    async def _look_up(self, done: Signal) -> None:
        try:
            found = dict.fromkeys(each[4][0] for each in await self._runtime.resolve(self._host))
            with self._mutex:
                # New addresses come first. Known ones keep their order, or a name server that shuffles could repeat a silent one.
                self.addresses = [each for each in found if each not in self.addresses] + [each for each in self.addresses if each in found]
        except (OSError, UnicodeError) as error:
            self._lookup_error = str(error)
        finally:
            done.set()

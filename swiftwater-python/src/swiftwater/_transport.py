"""Takes calls to whichever member works, signs in, and numbers writes."""

from __future__ import annotations

import threading
import weakref
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from time import monotonic
from typing import Any, Generic

import grpc

from ._connection import CLOSED_CHANNEL, Connection, Metadata, Stream, Watchdog
from ._endpoint import Endpoint
from ._errors import Error, LeaseLost, Refused, Unavailable
from ._forks import PARENT
from ._gather import Gatherer
from ._retry import ATTEMPT_SECONDS, Kind, Retry, SessionExpired
from ._runtime import Permits, Runtime, T
from ._session import Session
from ._settings import Settings
from ._values import Listing, decode_entry
from .v1 import cluster_pb2
from .v1 import kv_pb2 as kv

# It gets a connection, a timeout and the caller's identity.
Attempt = Callable[[Connection, float, Metadata], Awaitable[T]]
Send = Callable[[Connection, str, Any, float, Metadata], Awaitable[Any]]
# In an outage, closing waits this long for leases to be revoked.
CLOSE_SECONDS = 10
# More calls at once would only wait for this process, time out, and be taken for the member's silence.
CONCURRENT_CALLS = 256


@dataclass(frozen=True, eq=False)
class Cleanup:
    """Work for the closing of a client. Every `begin` runs before any `finish`, which gets a time limit and returns False in an outage."""

    begin: Callable[[], None]
    finish: Callable[[Transport, float], Awaitable[bool]]


class Cached(Generic[T]):
    """A value that one caller fetches for all."""

    def __init__(self, runtime: Runtime, fetch: Callable[[float], Awaitable[T]]) -> None:
        self._fetch = fetch
        self._value: T | None = None
        self._turn = Permits(runtime)

    async def get(self, deadline: float) -> T:
        if (value := self._value) is not None:
            return value
        if not await self._turn.acquire(deadline):
            raise Unavailable("no member served the call in time")
        try:
            if (value := self._value) is None:
                value = await self._fetch(deadline)
                self._value = value
            return value
        finally:
            self._turn.release()

    def discard(self, value: T) -> None:
        if self._value is value:
            self._value = None


class Transport:
    """A client's state in one process and event loop. `newest` returns the client's transport for the caller."""

    def __init__(self, runtime: Runtime, settings: Settings, newest: Callable[[], Transport]) -> None:
        self._newest = newest
        self.runtime = runtime
        self.timeout = settings.timeout
        self.closed = runtime.signal()
        self.is_closing = False
        self._settings = settings
        self._endpoints = [Endpoint(runtime, host, port, settings.certificates) for host, port in settings.endpoints]
        self._preferred = self._endpoints[0]
        self._has_connected = False
        self._metadata = Cached(runtime, self._sign_in)
        self._session = Cached(runtime, self._open_session)
        self._places = Permits(runtime, CONCURRENT_CALLS)
        self._send: Send = Gatherer().call if runtime.has_event_loop else Connection.call
        self._watchdog = Watchdog(runtime, self.closed)
        self._cleanups: weakref.WeakSet[Cleanup] = weakref.WeakSet()
        self._mutex = threading.RLock()

    @property
    def is_inherited(self) -> bool:
        """The caller is a forked child."""
        return self.runtime.foreign_owner() == PARENT

    def successor(self, runtime: Runtime) -> Transport:
        """Replaces this transport for a new owner. Within one process, it takes over the cleanups."""
        self.runtime.abandon(self)
        successor = Transport(runtime, self._settings, self._newest)
        if not self.is_inherited:
            successor._cleanups.update(self._cleanups)
        return successor

    def for_cleanup(self) -> Transport:
        """A transport on which the caller can undo this one's work, even on a later event loop. Raises in a forked child."""
        if self.is_inherited:
            self.check_usable()
        return self._newest() if self.runtime.foreign_owner() else self

    def retry(self, kind: Kind = "read", patience: float = ATTEMPT_SECONDS) -> Retry:
        return Retry(monotonic() + self.timeout, kind, patience)

    async def call(self, name: str, request: Any, retry: Retry | None = None) -> Any:
        retry = retry or self.retry()
        return await self._run_in_turn(lambda to, timeout, metadata: self._send(to, name, request, timeout, metadata), retry)

    async def write(self, name: str, request: Any, retry: Retry | None = None) -> Any:
        self.check_usable()
        retry = retry or self.retry("write")
        while True:
            session = await self._session.get(retry.deadline)
            await session.begin(request.request_id, retry.deadline)
            try:
                return await self.call(name, request, retry)
            except SessionExpired:
                self._session.discard(session)
            except Refused as error:
                # In a write, only a lease can be missing.
                raise (LeaseLost(str(error)) if error.code == "NOT_FOUND" else error) from None
            finally:
                session.end(request.request_id)

    async def stream(self, name: str, request: Any, retry: Retry, read: Callable[[Stream], Awaitable[T]]) -> T:
        def attempt(to: Connection, _: float, metadata: Metadata) -> Awaitable[T]:
            return read(Stream(self.runtime.open_stream(to.method(name), request, metadata), to, retry.patience, self._watchdog))

        return await self._run_in_turn(attempt, retry)

    async def collect(self, name: str, request: Any) -> list[Any]:
        """All messages of a stream. Once they flow, the timeout no longer applies."""
        async def read_all(stream: Stream) -> list[Any]:
            messages = [await stream.read(retry.deadline)]
            while (message := await stream.read()) is not None:
                messages.append(message)
            return messages

        retry = self.retry()
        return await self.stream(name, request, retry, read_all)

    async def range(self, request: kv.RangeRequest) -> Listing:
        pages = await self.collect("KV/Range", request)
        listing = Listing(decode_entry(entry.key, entry) for page in pages for entry in page.entries)
        listing.revision = pages[0].revision
        listing.cluster_id = pages[0].cluster_id
        return listing

    async def run(self, attempt: Attempt[T], retry: Retry, signs_in: bool = True) -> T:
        may_sign_in_again = signs_in and self._settings.login is not None
        try:
            while True:
                self.check_usable()
                metadata = await self._metadata.get(retry.deadline) if signs_in else ()
                endpoint = self._preferred
                connection = None
                try:
                    connection = await endpoint.connect(retry.attempt_timeout())
                    result = await attempt(connection, retry.attempt_timeout(), metadata)
                    self._has_connected = True
                    return result
                except grpc.RpcError as error:
                    if error.code() == grpc.StatusCode.UNAUTHENTICATED and may_sign_in_again:
                        may_sign_in_again = False
                        self._metadata.discard(metadata)
                    else:
                        await self.recover(error, endpoint.name, connection, retry)
                except CLOSED_CHANNEL:
                    self.check_usable()
                    raise
        except Error as error:
            raise retry.final(error) from None

    async def recover(self, error: grpc.RpcError, endpoint: str, connection: Connection | None, retry: Retry) -> None:
        """Prepares the next attempt, or raises."""
        addresses = sum({each.name: len(each.addresses) or 1 for each in self._endpoints}.values())
        moves_on, pause = retry.judge(error, endpoint, connection.target if connection else "", addresses)
        # Once TLS has worked, a refused certificate is an outage like any other, such as a botched renewal.
        if not self._has_connected:
            retry.check_certificates(addresses)
        if moves_on:
            self.leave(endpoint, connection)
        await self.pause(pause, retry.deadline)

    def leave(self, endpoint: str, connection: Connection | None) -> None:
        for index, each in enumerate(self._endpoints):
            has_left = each.leave(connection) if connection else each.name == endpoint
            if has_left and self._preferred is each:
                self._preferred = self._endpoints[(index + 1) % len(self._endpoints)]
                return

    async def pause(self, seconds: float, deadline: float) -> None:
        await self.closed.wait_until(min(monotonic() + seconds, deadline))

    def on_close(self, cleanup: Cleanup) -> None:
        """The cleanup is forgotten when its owner is collected."""
        self.check_usable()
        with self._mutex:
            if self.is_closing:
                raise Error("the client is closed")
            self._cleanups.add(cleanup)

    async def close(self) -> None:
        if self.runtime.foreign_owner():
            return
        with self._mutex:
            self.is_closing = True
            cleanups = list(self._cleanups)
        for cleanup in cleanups:
            cleanup.begin()
        try:
            for cleanup in cleanups:
                if not await cleanup.finish(self, CLOSE_SECONDS):
                    # The others would only wait for the same outage.
                    break
        finally:
            self.closed.set()
            await self.runtime.close([channel for endpoint in self._endpoints for channel in endpoint.channels()])

    def check_usable(self) -> None:
        self.runtime.claim()
        # Two processes would number their writes alike, and the cluster would drop one's as repeats.
        if owner := self.runtime.foreign_owner():
            raise Error(f"this object belongs to {owner}: get a new one from the client")
        if self.closed.is_set():
            raise Error("the client is closed")

    async def _run_in_turn(self, attempt: Attempt[T], retry: Retry) -> T:
        """Renewals of leases cannot wait, and call `run` directly."""
        self.check_usable()
        if not await self._places.acquire(retry.deadline):
            raise retry.final(Unavailable(f"{CONCURRENT_CALLS} earlier calls of this client are still unanswered"))
        try:
            return await self.run(attempt, retry)
        finally:
            self._places.release()

    async def _open_session(self, deadline: float) -> Session:
        opened = await self.call("Cluster/OpenSession", cluster_pb2.OpenSessionRequest(), Retry(deadline))
        return Session(self.runtime, opened.session_id)

    async def _sign_in(self, deadline: float) -> Metadata:
        token = self._settings.token
        if login := self._settings.login:
            try:
                token = (await self.run(lambda to, timeout, _: to.call("Auth/SignIn", login, timeout, ()), Retry(deadline), False)).token
            except Refused as error:
                # Clients get their passwords before an operator turns authentication on.
                if error.reason != "authIsOff":
                    raise
        return (("authorization", f"Bearer {token}"),) if token else ()

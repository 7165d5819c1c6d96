"""Takes calls to whichever member works, signs in, and numbers writes."""

from __future__ import annotations

import math
import threading
from collections.abc import Awaitable, Callable
from typing import Any

import grpc

from ._cached import Cached
from ._clock import monotonic
from ._closing import Cleanup, PendingWrites
from ._connection import CLOSED_CHANNEL, Connection, Metadata, Stream, Watchdog
from ._endpoint import Endpoint
from ._errors import Error, LeaseLost, Refused, Unavailable
from ._forks import PARENT
from ._gather import Gatherer
from ._retry import ATTEMPT_SECONDS, SILENT, Kind, Retry, SessionExpired
from ._runtime import Permits, Runtime, T
from ._session import Session
from ._settings import Settings, check_timeout
from .v1 import cluster_pb2, lease_pb2
from .v1 import kv_pb2 as kv

# It gets a connection, a timeout and the caller's identity.
Attempt = Callable[[Connection, float, Metadata], Awaitable[T]]
Send = Callable[[Connection, str, Any, float, Metadata], Awaitable[Any]]
# In an outage, closing waits this long for leases to be revoked.
CLOSE_SECONDS = 10
# More calls at once would only wait for this process, time out, and be taken for the member's silence.
CONCURRENT_CALLS = 256
# Calls that reach their own deadline must have waited this long in all before the client leaves their member.
HASTY_SILENCE_SECONDS = 0.5


class Transport:
    """A client's state in one process and event loop. `newest` returns the client's transport for the caller."""

    def __init__(self, runtime: Runtime, settings: Settings, newest: Callable[[], Transport]) -> None:
        self._newest = newest
        self.runtime = runtime
        self.timeout = settings.timeout
        self.closed = runtime.signal()
        self.is_closing = False
        self.settings = settings
        self._endpoints = [Endpoint(runtime, host, port, settings.certificates) for host, port in settings.endpoints]
        self._preferred = self._endpoints[0]
        self._has_connected = False
        self._metadata = Cached(runtime, self._sign_in)
        self._session = Cached(runtime, self._open_session)
        self._places = Permits(runtime, CONCURRENT_CALLS)
        # Local reads need no quorum, and releases are exempt from rates, so neither waits behind other calls.
        self._local_places = Permits(runtime, CONCURRENT_CALLS)
        self._release_places = Permits(runtime, CONCURRENT_CALLS)
        self._release_session = Cached(runtime, self._open_session)
        self.pending = PendingWrites(runtime)
        # Until then, locks use the calls of a cluster that is not fully upgraded.
        self.contends_from = -math.inf
        self.send: Send = Gatherer().call if runtime.has_event_loop else Connection.call
        self._watchdog = Watchdog(runtime, self.closed)
        self._cleanups: set[Cleanup] = set()
        self._mutex = threading.RLock()

    @property
    def is_inherited(self) -> bool:
        """The caller is a forked child."""
        return self.runtime.foreign_owner() == PARENT

    def successor(self, runtime: Runtime) -> Transport:
        """Replaces this transport for a new owner. Within one process, it takes over the cleanups."""
        self.runtime.abandon(self)
        successor = Transport(runtime, self.settings, self._newest)
        if not self.is_inherited:
            successor._cleanups = self._cleanups
        return successor

    def for_cleanup(self) -> Transport:
        """A transport on which the caller can undo this one's work, even on a later event loop. Raises in a forked child."""
        if self.is_inherited:
            self.check_usable()
        return self._newest() if self.runtime.foreign_owner() else self

    def seconds(self, timeout: float | None) -> float:
        """A call's own timeout, or else the client's."""
        return self.timeout if timeout is None else check_timeout(timeout)

    def retry(self, kind: Kind = "read", timeout: float | None = None) -> Retry:
        return Retry(monotonic() + self.seconds(timeout), kind)

    async def call(self, name: str, request: Any, retry: Retry) -> Any:
        def attempt(to: Connection, timeout: float, metadata: Metadata) -> Awaitable[Any]:
            return self.send(to, name, request, timeout, metadata)

        return await self.run_in_turn(attempt, retry, self._places_for(request))

    async def write(self, name: str, request: Any, retry: Retry) -> Any:
        def send() -> Awaitable[Any]:
            self._check_open(self.pending.is_sealed)
            return self.call(name, request, retry)

        self._check_open(self.is_closing)
        return await self._write_in(self._session, request, retry, send)

    async def prepare_release(self, deadline: float) -> None:
        """Opening a session is not exempt from rates, so it must not wait until the release."""
        await self._fresh_session(self._release_session, deadline)

    async def release(self, request: kv.TransactRequest, retry: Retry) -> Any:
        return await self._write_in(self._release_session, request, retry, lambda: self._call_urgently("KV/Transact", request, retry))

    async def revoke(self, request: lease_pb2.LeaseRevokeRequest, retry: Retry) -> None:
        await self._call_urgently("Lease/Revoke", request, retry)

    async def stream(self, name: str, request: Any, retry: Retry, read: Callable[[Stream], Awaitable[T]]) -> T:
        return await self.run_in_turn(lambda to, _, metadata: read(self.open_stream(to, name, request, metadata, retry)), retry)

    def open_stream(self, to: Connection, name: str, request: Any, metadata: Metadata, retry: Retry) -> Stream:
        return Stream(to.open_stream(name, request, metadata), to, retry.patience, self._watchdog)

    async def collect(self, name: str, request: Any, retry: Retry) -> list[Any]:
        """All messages of a stream. Once they flow, the timeout no longer applies."""
        def attempt(to: Connection, _: float, metadata: Metadata) -> Awaitable[list[Any]]:
            return self.collect_at(to, name, request, metadata, retry)

        return await self.run_in_turn(attempt, retry, self._places_for(request))

    async def collect_at(self, to: Connection, name: str, request: Any, metadata: Metadata, retry: Retry) -> list[Any]:
        """One attempt of `collect`."""
        stream = self.open_stream(to, name, request, metadata, retry)
        messages = [await stream.read(retry.deadline)]
        while (message := await stream.read()) is not None:
            messages.append(message)
        return messages

    async def run_in_turn(self, attempt: Attempt[T], retry: Retry, places: Permits | None = None) -> T:
        """Renewals of leases cannot wait, and call `run` directly."""
        self.check_usable()
        places = places or self._places
        if not await places.acquire(retry.deadline):
            raise retry.final(Unavailable(f"{CONCURRENT_CALLS} earlier calls of this client are still unanswered"))
        try:
            return await self.run(attempt, retry)
        finally:
            places.release()

    async def run(self, attempt: Attempt[T], retry: Retry, signs_in: bool = True) -> T:
        may_sign_in_again = signs_in and self.settings.login is not None
        try:
            while True:
                self.check_usable()
                metadata = await self._metadata.get(retry.deadline) if signs_in else ()
                endpoint = self._preferred
                connection = None
                sent_at = math.inf
                try:
                    connection = await endpoint.connect(retry.attempt_timeout())
                    sent_at = monotonic()
                    if not retry.is_in_doubt:
                        retry.sent_at = sent_at
                    result = await attempt(connection, retry.attempt_timeout(), metadata)
                    self._has_connected = True
                    return result
                except grpc.RpcError as error:
                    if error.code() == grpc.StatusCode.UNAUTHENTICATED and may_sign_in_again:
                        may_sign_in_again = False
                        self._metadata.discard(metadata)
                    else:
                        may_leave = not connection or not was_hasty(error, connection, sent_at, retry)
                        await self.recover(error, endpoint.name, connection, retry, may_leave)
                except CLOSED_CHANNEL:
                    self.check_usable()
                    raise
                except BaseException as error:
                    # The caller gave up. With short deadlines, no single call waits long enough to find that its member is frozen.
                    if connection and not isinstance(error, Error) and connection.count_silence(sent_at) >= ATTEMPT_SECONDS:
                        self.leave(endpoint.name, connection)
                    raise
        except Error as error:
            raise retry.final(error) from None

    async def recover(self, error: grpc.RpcError, endpoint: str, connection: Connection | None, retry: Retry,
                      may_leave: bool = True) -> None:
        """Prepares the next attempt, or raises."""
        addresses = sum({each.name: len(each.addresses) or 1 for each in self._endpoints}.values())
        moves_on, pause = retry.judge(error, endpoint, connection.target if connection else "", addresses)
        # Once TLS has worked, a refused certificate is an outage like any other, such as a botched renewal.
        if not self._has_connected:
            retry.check_certificates(addresses)
        if moves_on and may_leave:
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
        with self._mutex:
            self._check_open(self.is_closing)
            self._cleanups.add(cleanup)

    def set_cleanup(self, cleanup: Cleanup, is_needed: bool) -> None:
        if is_needed:
            self._cleanups.add(cleanup)
        else:
            self._cleanups.discard(cleanup)

    async def close(self) -> None:
        if self.runtime.foreign_owner():
            return
        try:
            for cleanup in await self._begin_closing():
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

    def _check_open(self, is_closed: bool) -> None:
        self.check_usable()
        if is_closed:
            raise Error("the client is closed")

    async def _begin_closing(self) -> list[Cleanup]:
        """Writes finish first, because they may need the client's leases and locks."""
        try:
            # A write whose task was only just created is pending too.
            await self.runtime.yield_turn()
            self.is_closing = True
            await self.pending.drain()
        finally:
            with self._mutex:
                self.is_closing = True
                cleanups = list(self._cleanups)
            for cleanup in cleanups:
                cleanup.begin()
        return cleanups

    def _places_for(self, request: Any) -> Permits:
        is_local = isinstance(request, (kv.GetRequest, kv.RangeRequest)) and request.consistency == kv.LOCAL
        return self._local_places if is_local else self._places

    async def _call_urgently(self, name: str, request: Any, retry: Retry) -> Any:
        return await self.run_in_turn(lambda to, timeout, metadata: to.call(name, request, timeout, metadata), retry, self._release_places)

    async def _write_in(self, sessions: Cached[Session], request: Any, retry: Retry, send: Callable[[], Awaitable[Any]]) -> Any:
        with self.pending:
            while True:
                session = await self._fresh_session(sessions, retry.deadline)
                await session.begin(request.request_id, retry.deadline)
                try:
                    response = await send()
                    session.used_at = retry.sent_at
                    return response
                except SessionExpired:
                    sessions.discard(session)
                except Refused as error:
                    # In a write, only a lease can be missing.
                    raise (LeaseLost(str(error)) if error.code == "NOT_FOUND" else error) from None
                finally:
                    session.end(request.request_id)

    async def _fresh_session(self, sessions: Cached[Session], deadline: float) -> Session:
        session = await sessions.get(deadline)
        if session.may_expire:
            sessions.discard(session)
            return await sessions.get(deadline)
        return session

    async def _open_session(self, deadline: float) -> Session:
        request = cluster_pb2.OpenSessionRequest()
        opened = await self.run(lambda to, timeout, metadata: to.call("Cluster/OpenSession", request, timeout, metadata), Retry(deadline))
        return Session(self.runtime, opened.session_id)

    async def _sign_in(self, deadline: float) -> Metadata:
        token = self.settings.token
        if login := self.settings.login:
            try:
                token = (await self.run(lambda to, timeout, _: to.call("Auth/SignIn", login, timeout, ()), Retry(deadline), False)).token
            except Refused as error:
                # Clients get their passwords before an operator turns authentication on.
                if error.reason != "authIsOff":
                    raise
        return (("authorization", f"Bearer {token}"),) if token else ()


def was_hasty(error: grpc.RpcError, connection: Connection, sent_at: float, retry: Retry) -> bool:
    """Whether the call's own deadline ended the attempt too early to blame the member."""
    if error.code().name not in SILENT:
        connection.note_response()
        return False
    return retry.deadline < sent_at + retry.patience and connection.count_silence(sent_at) < HASTY_SILENCE_SECONDS

"""Takes calls to whichever member works, signs in, and numbers writes."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from time import monotonic
from typing import Any, Generic, TypeVar

import grpc

from ._endpoint import Endpoint, Metadata, Stream, Watchdog
from ._errors import Error, LeaseLost, Refused, Unavailable
from ._retry import ATTEMPT_SECONDS, Kind, Retry, SessionExpired
from .v1 import auth_pb2, cluster_pb2, kv_pb2

T = TypeVar("T")


def seconds_until(deadline: float) -> float:
    return min(max(0, deadline - monotonic()), threading.TIMEOUT_MAX)


class Cached(Generic[T]):
    """A value that one thread fetches for all."""

    def __init__(self, fetch: Callable[[float], T]) -> None:
        self._fetch = fetch
        self._value: T | None = None
        self._mutex = threading.Lock()

    def get(self, deadline: float) -> T:
        if (value := self._value) is not None:
            return value
        if not self._mutex.acquire(timeout=seconds_until(deadline)):
            raise Unavailable("no member served the call in time")
        try:
            if (value := self._value) is None:
                value = self._fetch(deadline)
                self._value = value
            return value
        finally:
            self._mutex.release()

    def discard(self, value: T) -> None:
        if self._value is value:
            self._value = None


class Session:
    """Numbers writes, so that the cluster applies each one once (Raft dissertation 6.3)."""

    # The cluster remembers a session's newest 256 writes.
    WINDOW = 200

    def __init__(self, session_id: int) -> None:
        self._id = session_id
        self._next = 1
        self._pending: list[int] = []
        self._room = threading.Condition()

    def begin(self, request_id: kv_pb2.RequestId, deadline: float) -> None:
        with self._room:
            while self._pending and self._next - self._pending[0] >= self.WINDOW:
                if not self._room.wait(seconds_until(deadline)):
                    raise Unavailable("earlier writes of this client are still unanswered")
            request_id.session_id = self._id
            request_id.sequence = self._next
            self._next += 1
            self._pending.append(request_id.sequence)
            request_id.lowest_awaited = self._pending[0]

    def end(self, request_id: kv_pb2.RequestId) -> None:
        with self._room:
            self._pending.remove(request_id.sequence)
            self._room.notify_all()


class Transport:
    def __init__(self, endpoints: list[Endpoint], timeout: float, login: auth_pb2.SignInRequest | None, token: str | None) -> None:
        self.timeout = timeout
        self.closed = threading.Event()
        self.preferred = endpoints[0]
        self._endpoints = endpoints
        self._login = login
        self._token = token
        self._metadata = Cached(self._sign_in)
        self._session = Cached(self._open_session)
        self._watchdog = Watchdog()
        self._process = 0

    def retry(self, kind: Kind = "read", patience: float = ATTEMPT_SECONDS) -> Retry:
        return Retry(monotonic() + self.timeout, kind, patience)

    def call(self, name: str, request: Any, retry: Retry | None = None) -> Any:
        return self.run(lambda endpoint, timeout, metadata: endpoint.method(name)(request, timeout, metadata), retry or self.retry())

    def write(self, name: str, request: Any) -> Any:
        self._check_usable()
        retry = self.retry("write")
        while True:
            session = self._session.get(retry.deadline)
            session.begin(request.request_id, retry.deadline)
            try:
                return self.call(name, request, retry)
            except SessionExpired:
                self._session.discard(session)
            except Refused as error:
                # In a write, only a lease can be missing.
                raise (LeaseLost(str(error)) if error.code == "NOT_FOUND" else error) from None
            finally:
                session.end(request.request_id)

    def stream(self, name: str, request: Any, retry: Retry, read: Callable[[Stream], T]) -> T:
        def attempt(endpoint: Endpoint, _: float, metadata: Metadata) -> T:
            return read(Stream(endpoint.method(name)(request, None, metadata), endpoint, retry.patience, self._watchdog))

        return self.run(attempt, retry)

    def collect(self, name: str, request: Any) -> list[Any]:
        """All messages of a stream. Once they flow, the timeout no longer applies."""
        retry = self.retry()
        return self.stream(name, request, retry, lambda stream: [stream.read(retry.deadline), *iter(stream.read, None)])

    def run(self, attempt: Callable[[Endpoint, float, Metadata], T], retry: Retry, signs_in: bool = True) -> T:
        may_sign_in_again = signs_in and self._login is not None
        try:
            while True:
                self._check_usable()
                metadata = self._metadata.get(retry.deadline) if signs_in else ()
                endpoint = self.preferred
                try:
                    return attempt(endpoint, retry.attempt_timeout(), metadata)
                except grpc.RpcError as error:
                    if error.code() == grpc.StatusCode.UNAUTHENTICATED and may_sign_in_again:
                        may_sign_in_again = False
                        self._metadata.discard(metadata)
                    else:
                        self.recover(error, endpoint, retry)
                except ValueError:
                    # grpcio's error for a closed channel.
                    self._check_usable()
                    raise
        except Error as error:
            raise retry.final(error) from None

    def recover(self, error: grpc.RpcError, endpoint: Endpoint, retry: Retry) -> None:
        """Prepares the next attempt, or raises."""
        moves_on, pause = retry.judge(error, endpoint.address, len(self._endpoints))
        if moves_on:
            self.leave(endpoint)
        self.closed.wait(min(pause, seconds_until(retry.deadline)))

    def leave(self, endpoint: Endpoint) -> None:
        if self.preferred is endpoint:
            self.preferred = self._endpoints[(self._endpoints.index(endpoint) + 1) % len(self._endpoints)]

    def close(self) -> None:
        self.closed.set()
        for endpoint in self._endpoints:
            endpoint.close()

    def _check_usable(self) -> None:
        if self.closed.is_set():
            raise Error("the client is closed")
        # Two processes would number their writes alike, and the cluster would drop one's as repeats.
        self._process = self._process or os.getpid()
        if self._process != os.getpid():
            raise Error("this client was used before a fork: create a new one in each process")

    def _open_session(self, deadline: float) -> Session:
        return Session(self.call("Cluster/OpenSession", cluster_pb2.OpenSessionRequest(), Retry(deadline)).session_id)

    def _sign_in(self, deadline: float) -> Metadata:
        token = self._token
        if self._login:
            try:
                token = self.run(lambda to, timeout, _: to.method("Auth/SignIn")(self._login, timeout), Retry(deadline), False).token
            except Refused as error:
                # Clients get their passwords before an operator turns authentication on.
                if error.reason != "authIsOff":
                    raise
        return (("authorization", f"Bearer {token}"),) if token else ()

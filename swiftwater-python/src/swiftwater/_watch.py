from __future__ import annotations

import math
from collections import deque
from time import monotonic

import grpc

from ._connection import Stream
from ._errors import Compacted, Error, StoreReplaced, Unavailable
from ._handle import Handle, log
from ._retry import ATTEMPT_SECONDS, BROKEN, Retry
from ._runtime import Permits
from ._transport import Transport
from ._values import Change, Listing, decode_optional
from .v1 import kv_pb2 as kv

REMEDY = "read the keys again, and watch from the next revision"


class Watch(Handle):
    """An iterator of changes: in order, each once, through failovers and outages of any length. It may raise `Compacted`."""

    def __init__(self, transport: Transport, request: kv.WatchRequest, until: float = math.inf, cluster_id: int = 0) -> None:
        super().__init__(transport)
        # Invariant: all changes before `from_revision` have entered `_complete`, and no others.
        self._request = request
        self._until = until
        # The cluster in which `from_revision` counts; 0 while it is unknown.
        self._cluster_id = cluster_id
        self._complete: deque[Change] = deque()
        # A watch can resume only between revisions, so the parts of a large one wait here.
        self._partial: deque[Change] = deque()
        self._stream: Stream | None = None
        self._is_broken = False
        # A linearizable read that must succeed after each break. A member without a quorum accepts watches, but has no news.
        self._quorum_check: kv.RangeRequest | None = None
        self._is_closed = False
        self._turn = Permits(transport.runtime)
        self._retry = Retry(until)

    async def __aexit__(self, *_: object) -> None:
        self._stop()

    def __aiter__(self) -> Watch:
        return self

    async def __anext__(self) -> Change:
        if changes := await self._take_changes(1):
            return changes[0]
        raise StopAsyncIteration

    async def close(self) -> None:
        """Ends the iteration. Another thread or task may be waiting in it."""
        self._stop()

    async def _start(self) -> None:
        self._retry = self._transport.retry()
        try:
            await self._connect()
        except Error:
            if not self._is_closed:
                raise

    def _stop(self) -> None:
        self._is_closed = True
        self._retry.deadline = -math.inf
        if (stream := self._stream) and not self._transport.runtime.foreign_owner():
            stream.call.cancel()

    def _is_over(self) -> bool:
        return self._is_closed or self._transport.closed.is_set() or monotonic() >= self._until

    async def _take_changes(self, limit: float = math.inf) -> list[Change]:
        """Waits for changes; none at the end. Without a limit, they make up whole revisions."""
        if not self._is_over():
            self._transport.check_usable()
            await self._started()
        await self._turn.acquire(math.inf)
        try:
            while not self._is_over():
                if self._complete:
                    return [self._complete.popleft() for _ in range(int(min(limit, len(self._complete))))]
                try:
                    await self._advance()
                except Error as error:
                    if self._is_over():
                        break
                    if not isinstance(error, Unavailable):
                        raise
                    log.warning("a watch is waiting for the cluster: %s", error)
            self._stop()
            return []
        finally:
            self._turn.release()

    async def _connect(self) -> None:
        async def read_first(stream: Stream) -> tuple[Stream, kv.WatchResponse | None]:
            self._stream = stream
            try:
                return stream, await stream.read(retry.deadline)
            except BaseException:
                self._drop(stream)
                raise

        self._partial.clear()
        retry = self._retry
        self._take(*await self._transport.stream("KV/Watch", self._request, retry, read_first))

    async def _advance(self) -> None:
        stream = self._stream
        if stream is None:
            if self._is_broken and self._quorum_check:
                await self._transport.range(self._quorum_check)
            self._retry.deadline = min(self._until, monotonic() + self._transport.timeout)
            await self._connect()
            return
        try:
            self._take(stream, await stream.read(self._until))
        except grpc.RpcError as error:
            self._drop(stream)
            # After another error, such as an expired token, the next connection shows whether it is final.
            if error.code().name in BROKEN and not self._is_over():
                self._retry.deadline = self._until
                await self._transport.recover(error, stream.connection.name, stream.connection, self._retry)
        except BaseException:
            # A KeyboardInterrupt or a cancellation may have lost a message.
            self._drop(stream)
            raise

    def _drop(self, stream: Stream) -> None:
        self._stream = None
        self._is_broken = True
        stream.call.cancel()

    def _take(self, stream: Stream, message: kv.WatchResponse | None) -> None:
        if message is None:
            return self._drop(stream)
        self._cluster_id = self._cluster_id or message.cluster_id
        if message.cluster_id != self._cluster_id:
            self._drop(stream)
            raise StoreReplaced(f"the store was wiped, restored or rebuilt: {REMEDY}")
        if message.compacted_revision:
            self._drop(stream)
            raise Compacted(f"revision {self._request.from_revision} is compacted: {REMEDY}", message.compacted_revision)
        self._is_broken = False
        self._partial.extend(
            Change(each.key, decode_optional(each.value), each.revision, decode_optional(each.previous)) for each in message.changes)
        while self._partial and self._partial[0].revision <= message.revision:
            self._complete.append(self._partial.popleft())
        if message.revision >= self._request.from_revision:
            self._request.from_revision = message.revision + 1
            # On a slow link, the next large message needs as much patience as this one.
            is_large = message.ByteSize() > 32 << 10
            self._retry = Retry(self._until, patience=self._retry.patience if is_large else ATTEMPT_SECONDS)


def watch_after(transport: Transport, listing: Listing, request: kv.WatchRequest, until: float = math.inf) -> Watch:
    """Continues a listing. The cluster has just answered, so a failure to connect is an outage."""
    request.from_revision = listing.revision + 1
    watch = Watch(transport, request, until, listing.cluster_id)
    watch._has_started = True
    return watch

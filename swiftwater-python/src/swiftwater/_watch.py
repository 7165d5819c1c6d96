from __future__ import annotations

import math
from collections import deque
from collections.abc import Generator
from typing import Any, Generic

from ._clock import monotonic
from ._errors import Compacted, Error, StoreReplaced, Unavailable
from ._feed import Feed
from ._handle import Handle, log
from ._runtime import Permits
from ._space import Space
from ._transport import Transport
from ._values import Change, K, V
from .v1 import kv_pb2 as kv
from .v1.lease_pb2 import LockResponse

REMEDY = "read the keys again, and watch from the next revision"


class ChangeStream(Handle):
    """The changes as the cluster sends them, for watches, views and locks."""

    def __init__(self, transport: Transport, request: kv.WatchRequest, until: float = math.inf, cluster_id: int = 0,
                 timeout: float | None = None) -> None:
        super().__init__(transport, timeout)
        # Invariant: all changes before `from_revision` have entered `_complete`, and no others.
        self._request = request
        self._feed = Feed(transport, "KV/Watch", request, until)
        # The cluster in which `from_revision` counts; 0 while it is unknown.
        self._cluster_id = cluster_id
        self._complete: deque[kv.Change] = deque()
        # A watch can resume only between revisions, so the parts of a large one wait here.
        self._partial: deque[kv.Change] = deque()
        # A linearizable read that must succeed after each break. A member without a quorum accepts watches, but has no news.
        self._quorum_check: kv.RangeRequest | None = None
        self._turn = Permits(transport.runtime)

    async def _start(self) -> None:
        self._partial.clear()
        try:
            self._take(await self._feed.connect(monotonic() + self._timeout))
        except Error:
            if not self._feed.is_stopped:
                raise

    async def _take_changes(self, limit: float = math.inf, stops_at_progress: bool = False) -> list[kv.Change]:
        """Waits for changes; none at the end. Without a limit, they make up whole revisions."""
        if not self._feed.is_over:
            self._transport.check_usable()
            await self._started()
        await self._turn.acquire(math.inf)
        try:
            start = self._request.from_revision
            while not self._feed.is_over:
                if self._complete or stops_at_progress and self._request.from_revision > start:
                    return [self._complete.popleft() for _ in range(int(min(limit, len(self._complete))))]
                try:
                    await self._advance()
                except Error as error:
                    if self._feed.is_over:
                        break
                    if not isinstance(error, Unavailable):
                        raise
                    log.warning("a watch is waiting for the cluster: %s", error)
            self._feed.stop()
            return []
        finally:
            self._turn.release()

    async def _advance(self) -> None:
        if not self._feed.stream:
            self._partial.clear()
            if self._feed.is_broken and self._quorum_check:
                await self._transport.collect("KV/Range", self._quorum_check, self._transport.retry())
        self._take(await self._feed.read())

    def _take(self, message: kv.WatchResponse | None) -> None:
        try:
            if message is not None:
                self._add(message)
        except BaseException:
            # This includes a KeyboardInterrupt, which may have lost a part of the message.
            self._feed.drop()
            raise

    def _add(self, message: kv.WatchResponse) -> None:
        self._cluster_id = self._cluster_id or message.cluster_id
        if message.cluster_id != self._cluster_id:
            raise StoreReplaced(f"the store was wiped, restored or rebuilt: {REMEDY}")
        if message.compacted_revision:
            raise Compacted(f"revision {self._request.from_revision} is compacted: {REMEDY}", message.compacted_revision)
        self._partial.extend(message.changes)
        revision = message.revision
        while self._partial and self._partial[0].revision <= revision:
            self._complete.append(self._partial.popleft())
        if message.revision >= self._request.from_revision:
            self._request.from_revision = message.revision + 1
            # On a slow link, the next large message needs as much patience as this one.
            self._feed.forget_failures(keeps_patience=message.ByteSize() > 32 << 10)


class Watch(Generic[K, V]):
    """An iterator of changes: in order, each once, through failovers and outages of any length. It may raise `Compacted`."""

    def __init__(self, changes: ChangeStream, space: Space[K, V, Any]) -> None:
        self._changes = changes
        self._feed = changes._feed
        self._space = space

    def __await__(self) -> Generator[Any, None, Watch[K, V]]:
        return self._started().__await__()

    async def __aenter__(self) -> Watch[K, V]:
        return await self._started()

    async def __aexit__(self, *_: object) -> None:
        self._feed.stop()

    def __aiter__(self) -> Watch[K, V]:
        return self

    async def __anext__(self) -> Change[K, V]:
        if change := self._take_ready():
            return change
        if changes := await self._changes._take_changes(1):
            return self._space.change(changes[0])
        raise StopAsyncIteration

    async def close(self) -> None:
        """Ends the iteration. Another thread or task may be waiting in it."""
        self._feed.stop()

    async def _started(self) -> Watch[K, V]:
        await self._changes._started()
        return self

    def _take_ready(self) -> Change[K, V] | None:
        """The next change, if it has arrived already."""
        if self._feed.is_over or self._changes._transport.runtime.foreign_owner():
            return None
        try:
            found = self._changes._complete.popleft()
        except IndexError:
            return None
        return self._space.change(found)


def watch_after(transport: Transport, seen: kv.RangeResponse | LockResponse, request: kv.WatchRequest) -> ChangeStream:
    """Continues from a response's revision. The cluster has just answered, so a failure to connect is an outage."""
    request.from_revision = seen.revision + 1
    watch = ChangeStream(transport, request, cluster_id=seen.cluster_id)
    watch._has_started = True
    return watch

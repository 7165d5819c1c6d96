"""Local copies of a prefix."""

from __future__ import annotations

import itertools
import math
import threading
from collections.abc import Callable, ItemsView, Iterable, Iterator, Mapping, ValuesView
from operator import attrgetter
from typing import Any, Generic, TypeVar, overload

from ._clock import monotonic
from ._errors import Compacted, Error, Refused, Unavailable
from ._handle import Handle, log
from ._retry import Retry
from ._runtime import Runtime
from ._space import Space
from ._transport import Transport
from ._values import Data, K, V, Value, decode
from ._watch import ChangeStream, watch_after
from .v1 import kv_pb2 as kv

D = TypeVar("D")


class Mirror:
    """Lists a prefix, follows its changes, and lists it again whenever the watch ends."""

    def __init__(self, transport: Transport, prefix: bytes, is_queue: bool = False) -> None:
        # By absolute key, and undecoded. Those of a queue are in order of creation.
        self.values: dict[bytes, Value] = {}
        self.revision = 0
        self.mutex = threading.RLock()
        self._transport = transport
        self._prefix = prefix
        self._is_queue = is_queue
        self._watch: ChangeStream | None = None
        self._is_closed = False
        # The values have all changes through this revision of this cluster. Unlike `revision`, it also advances without changes.
        self._through = 0
        self._cluster_id = 0
        # Listings are numbered as they begin. The values descend from the one with the number `_listing`.
        self._listings_begun = 0
        self._listing = 0
        self._moved = transport.runtime.signal()

    @property
    def is_over(self) -> bool:
        return self._is_closed or self._transport.closed.is_set()

    @property
    def is_cut_off(self) -> bool:
        watch = self._watch
        return self.is_over or not watch or watch._feed.is_broken or not self._transport.runtime.is_running()

    async def advance(self, timeout: float | None = None) -> bool:
        """Waits until the values may have changed, and returns False at the end. Only the first listing can raise `Unavailable`."""
        while not self.is_over:
            try:
                watch = self._watch
                if await (self._follow(watch) if watch and not watch._feed.is_stopped else self._list(timeout)):
                    return True
            except Error as error:
                self._watch = None
                if isinstance(error, Unavailable) and self.revision:
                    log.warning("a view is waiting for the cluster: %s", error)
                elif not isinstance(error, Compacted) and not self.is_over:
                    raise
        self.close()
        return False

    async def sync(self, timeout: float | None) -> None:
        deadline = monotonic() + self._transport.seconds(timeout)
        with self.mutex:
            self._check_open()
            # This listing, and any later one, has every earlier write.
            fresh = self._listings_begun + 1
            cluster_id = self._cluster_id
            request = kv.ProgressRequest(prefix=self._prefix, after_revision=self._through)
        progress = await self._ask_progress(request, deadline)
        while True:
            with self.mutex:
                moved = self._moved
                self._check_open()
                if self._listing >= fresh:
                    return
                if progress is None or not progress.cluster_id == cluster_id == self._cluster_id:
                    if self._listings_begun < fresh:
                        self._stop_watching()
                elif self._through >= progress.last_change:
                    self._through = max(self._through, progress.revision)
                    return
            if not await moved.wait_until(deadline):
                raise Unavailable(f"the view of {self._prefix!r} did not catch up in time: call `sync` again, or raise `timeout`")

    def close(self) -> None:
        self._is_closed = True
        self._stop_watching()
        if not self._transport.runtime.foreign_owner():
            self._moved.set()

    def _check_open(self) -> None:
        if self.is_over:
            raise Error(f"the view of {self._prefix!r} is closed: get a new one from the client")

    def _stop_watching(self) -> None:
        if watch := self._watch:
            watch._feed.stop()

    async def _ask_progress(self, request: kv.ProgressRequest, deadline: float) -> kv.ProgressResponse | None:
        """None if the history that the member would search is compacted."""
        try:
            response: kv.ProgressResponse = await self._transport.call("KV/Progress", request, Retry(deadline))
        except Refused as error:
            if error.code != "OUT_OF_RANGE":
                raise
            return None
        return response

    async def _list(self, timeout: float | None) -> bool:
        with self.mutex:
            self._listings_begun += 1
        pages = await self._transport.collect("KV/Range", kv.RangeRequest(prefix=self._prefix), self._transport.retry("read", timeout))
        listing = pages[0]
        entries: Iterable[kv.KeyValue] = itertools.chain.from_iterable(page.entries for page in pages)
        if self._is_queue:
            entries = sorted(entries, key=attrgetter("created"))
        values = {entry.key: entry.value.data or decode(entry.value) for entry in entries}
        watch = watch_after(self._transport, listing, kv.WatchRequest(prefix=self._prefix))
        watch._quorum_check = kv.RangeRequest(prefix=self._prefix, limit=1, keys_only=True)
        with self.mutex:
            self.values = values
            self.revision = listing.revision
            self._cluster_id = listing.cluster_id
            self._listing = self._listings_begun
            self._watch = watch
            self._move_to(listing.revision)
        return True

    async def _follow(self, watch: ChangeStream) -> bool:
        changes = await watch._take_changes(stops_at_progress=True)
        with self.mutex:
            for change in changes:
                if change.HasField("value"):
                    self.values[change.key] = decode(change.value)
                else:
                    self.values.pop(change.key, None)
                self.revision = change.revision
            # A watch that was stopped may have kept changes back.
            if not watch._complete:
                self._move_to(max(self._through, watch._request.from_revision - 1))
        return bool(changes)

    def _move_to(self, revision: int) -> None:
        self._through = revision
        moved = self._moved
        self._moved = self._transport.runtime.signal()
        moved.set()


class MirrorMapping(Mapping[K, V]):
    def __init__(self, mirror: Mirror, space: Space[K, V, Any], runtime: Runtime) -> None:
        self._mirror = mirror
        self._space = space
        self._runtime = runtime

    def __getitem__(self, key: Data) -> V:
        absolute = self._space.absolute(key)
        with self._checked.mutex:
            stored = self._mirror.values.get(absolute)
        if stored is None:
            raise KeyError(key)
        return self._space.convert(absolute, stored)

    @overload
    def get(self, key: Data, /) -> V | None: ...

    @overload
    def get(self, key: Data, /, default: V | D) -> V | D: ...

    def get(self, key: Data, default: Any = None) -> Any:
        try:
            return self[key]
        except KeyError:
            return default

    def __contains__(self, key: Any) -> bool:
        with self._checked.mutex:
            return self._space.absolute(key) in self._mirror.values

    def __len__(self) -> int:
        with self._checked.mutex:
            return len(self._mirror.values)

    def __iter__(self) -> Iterator[K]:
        with self._checked.mutex:
            return map(self._space.relative, list(self._mirror.values))

    def items(self) -> ItemsView[K, V]:
        return self.copy().items()

    def values(self) -> ValuesView[V]:
        return self.copy().values()

    def copy(self) -> dict[K, V]:
        """All keys and values as of one revision."""
        with self._checked.mutex:
            stored = self._mirror.values.copy()
        return self._space.mapping(stored)

    @property
    def revision(self) -> int:
        return self._checked.revision

    @property
    def is_cut_off(self) -> bool:
        """True while the view receives no changes, and so may be outdated."""
        return self._checked.is_cut_off

    @property
    def _checked(self) -> Mirror:
        if owner := self._runtime.foreign_owner():
            raise Error(f"this view belongs to {owner}, and gets no changes here: get a new one from the client")
        if not self._mirror.revision:
            raise Error("this view has not started yet: use `await` or `async with`")
        return self._mirror


class View(Handle, MirrorMapping[K, V]):
    """A read-only mapping of the keys under a prefix, which follows the store by whole revisions. Reading it makes no call.

    A lookup accepts bytes and text. During an outage the view keeps its content, and `is_cut_off` is true. A value that is not in the
    scope's format raises `InvalidValue` when it is read.
    It also follows while `on_change` runs, and the changes during one call lead to one more call.
    """

    def __init__(self, transport: Transport, space: Space[K, V, Any], prefix: Data, on_change: Callable[[Any], object] | None,
                 timeout: float | None) -> None:
        Handle.__init__(self, transport, timeout)
        MirrorMapping.__init__(self, Mirror(transport, space.absolute(prefix)), space, transport.runtime)
        self._on_change = on_change
        self._changed = transport.runtime.signal()

    def __hash__(self) -> int:
        """`asyncio.gather` needs it."""
        return id(self)

    async def __aexit__(self, *_: object) -> None:
        self._mirror.close()

    async def close(self) -> None:
        self._mirror.close()

    async def sync(self, *, timeout: float | None = None) -> None:
        """Returns once the view shows every write that was acknowledged before this call. Raises `Unavailable` after the timeout."""
        await self._checked.sync(timeout)

    async def _start(self) -> None:
        await self._mirror.advance(self._timeout)
        if self._on_change:
            self._transport.runtime.spawn("callback", self._report(self._on_change))
        self._transport.runtime.spawn("view", self._follow())

    async def _follow(self) -> None:
        try:
            while await self._advance():
                self._changed.set()
        finally:
            # A program that shuts down may cancel all tasks.
            self._mirror.close()
            self._changed.set()

    async def _report(self, on_change: Callable[[Any], object]) -> None:
        while True:
            await self._call_back(on_change, self)
            await self._changed.wait_until(math.inf)
            self._changed = self._transport.runtime.signal()
            if self._mirror.is_over:
                return

    async def _advance(self) -> bool:
        reported = ""
        while True:
            try:
                return await self._mirror.advance()
            except Error as error:
                # An operator may yet restore the right to read.
                if str(error) != reported:
                    reported = str(error)
                    log.error("a view gets no changes: %s", error)
                await self._transport.pause(1, math.inf)


class Observer(Handle, Generic[V]):
    """An iterator of an election's leaders: first the current one's value, then each new one. None means that nobody leads."""

    def __init__(self, transport: Transport, space: Space[Any, V, Any], name: Data, timeout: float | None) -> None:
        super().__init__(transport, timeout)
        self._space = space
        self._mirror = Mirror(transport, space.lock_name(name) + b"/", is_queue=True)
        self._reported: tuple[bytes, Value | None] | None = None

    async def __aexit__(self, *_: object) -> None:
        self._mirror.close()

    def __aiter__(self) -> Observer[V]:
        return self

    async def __anext__(self) -> V | None:
        await self._started()
        while not self._mirror.is_over:
            key, stored = next(iter(self._mirror.values.items()), (b"", None))
            if (key, stored) != self._reported:
                self._reported = key, stored
                return None if stored is None else self._space.convert(key, stored)
            await self._mirror.advance()
        raise StopAsyncIteration

    async def close(self) -> None:
        """Ends the iteration. Another thread or task may be waiting in it."""
        self._mirror.close()

    async def _start(self) -> None:
        await self._mirror.advance(self._timeout)

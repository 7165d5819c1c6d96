"""A key that exists as long as its owner does: the basis of locks, elections and registrations."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from ._clock import monotonic
from ._errors import Compacted, Error, Unavailable
from ._feed import Feed
from ._lease import Lease
from ._requests import set_request
from ._retry import Retry
from ._transport import Transport
from ._watch import watch_after
from .v1 import kv_pb2 as kv
from .v1.lease_pb2 import ContendRequest, LockResponse

# A lock that is held for less than this needs no watch: its release notices a loss.
UNGUARDED_SECONDS = 0.075


class LeasedKey:
    def __init__(self, transport: Transport, ttl: float, timeout: float | None) -> None:
        self.lease = Lease(transport, ttl, None, timeout)
        self.key = b""
        # The revision that stored the key.
        self.revision = 0
        # Why the release could not reach the key.
        self.failure: Error | None = None
        self._transport = transport
        self._owns_lease = False

    @property
    def fence(self) -> kv.Comparison:
        return kv.Comparison(key=self.key, created=self.revision)

    async def store(self, key: bytes, value: kv.Value, retry: Retry) -> None:
        self.key = key
        self.revision = (await self._transport.write("KV/Set", set_request(key, value, lease=self.lease), retry)).revision

    async def contend(self, name: bytes, value: kv.Value) -> LockResponse:
        """Grants the lease and joins a lock's queue, in one write. That lease ends with the key."""
        response = await self.lease._contend(ContendRequest(name=name, value=value))
        self._owns_lease = True
        return response

    def hold(self, response: LockResponse, on_lost: Callable[[], object] | None) -> None:
        """From now on the key is a lock that is held. Raises if the lease has ended."""
        self.key = response.key
        self.revision = response.token
        with self.lease._mutex:
            self.lease.check()
            self.lease._on_lost = on_lost
            self.lease._before_revoke = self._delete
        self.lease._schedule("guard", monotonic() + UNGUARDED_SECONDS, lambda: self._transport.runtime.spawn("lock", self.guard(response)))

    async def _delete(self, transport: Transport, retry: Retry) -> None:
        """Reports a loss unless the key was still there. The watch in `guard` may not have seen a recent deletion yet."""
        request = kv.TransactRequest(compare=[self.fence], operations=[kv.Operation(delete_range=kv.DeleteRangeRequest(key=self.key))])
        try:
            if not (await transport.release(request, retry)).succeeded:
                self.lease._report_loss(f"no longer has the key {self.key!r}")
            elif self._owns_lease:
                self.lease._is_revoked = True
        except Error as error:
            self.failure = error
            self.lease._report_loss(f"could not be confirmed at the release: {error}")

    async def guard(self, seen: kv.RangeResponse | LockResponse | None = None) -> None:
        """Returns when the lease has ended. It ends the lease if the key is deleted. `seen` is a response that has the key."""
        while not self.lease._ended.is_set():
            try:
                if seen is not None:
                    await self._wait_for_deletion(seen)
                    self.lease.check()
                pages = await self._transport.collect("KV/Range", kv.RangeRequest(key=self.key, keys_only=True), self._transport.retry())
                seen = pages[0]
                if not any(entry.created <= self.revision for page in pages for entry in page.entries):
                    self.lease._end(f"no longer has the key {self.key!r}")
            except Unavailable:
                # The lease decides how long an outage may last.
                continue
            except Error as error:
                self.lease._end(f"was given up, because its key cannot be watched: {error}")

    @contextmanager
    def stopping(self, feed: Feed) -> Iterator[None]:
        """Stops the feed when the lease or the block ends."""
        self.lease._on_end = feed.stop
        try:
            self.lease.check()
            yield
        finally:
            feed.stop()

    async def _wait_for_deletion(self, seen: kv.RangeResponse | LockResponse) -> None:
        """May return early, so the caller reads the key again."""
        watch = watch_after(self._transport, seen, kv.WatchRequest(key=self.key, only="DELETES"))
        with self.stopping(watch._feed), suppress(Compacted):
            await watch._take_changes()

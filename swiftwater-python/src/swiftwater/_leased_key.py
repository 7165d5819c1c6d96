"""A key that exists as long as its owner does: the basis of locks, elections and registrations."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from . import txn
from ._errors import Compacted, Error, Unavailable
from ._feed import Feed
from ._lease import Lease
from ._retry import Retry
from ._transport import Transport
from ._values import Listing, NewValue
from ._watch import watch_after
from .v1 import kv_pb2 as kv
from .v1.lease_pb2 import LockResponse


class LeasedKey:
    def __init__(self, transport: Transport, ttl: float) -> None:
        self.lease = Lease(transport, ttl, None)
        self.key = b""
        # The revision that stored the key.
        self.revision = 0
        # Why the release could not reach the key.
        self.failure: Error | None = None
        self._transport = transport

    async def store(self, key: bytes, value: NewValue) -> None:
        self.key = key
        self.revision = (await self._transport.write("KV/Set", txn.set(key, value, lease=self.lease).set)).revision

    def hold(self, on_lost: Callable[[], object] | None) -> None:
        """From now on the key is a lock that is held. Raises if the lease has ended."""
        with self.lease._mutex:
            self.lease.check()
            self.lease._on_lost = on_lost
            self.lease._before_revoke = self._delete

    async def _delete(self, transport: Transport, retry: Retry) -> None:
        """Reports a loss unless the key was still there. The watch in `guard` may not have seen a recent deletion yet."""
        request = kv.TransactRequest(compare=[txn.created(self.key, "==", self.revision)], operations=[txn.delete(self.key)])
        try:
            if not (await transport.write("KV/Transact", request, retry)).succeeded:
                self.lease._report_loss(f"no longer has the key {self.key!r}")
        except Error as error:
            self.failure = error
            self.lease._report_loss(f"could not be confirmed at the release: {error}")

    async def guard(self, seen: Listing | LockResponse | None = None) -> None:
        """Returns when the lease has ended. It ends the lease if the key is deleted. `seen` is a response that has the key."""
        while not self.lease._ended.is_set():
            try:
                if seen is not None:
                    await self._wait_for_deletion(seen)
                    self.lease.check()
                seen = await self._transport.range(kv.RangeRequest(key=self.key, keys_only=True))
                if not seen or seen[0].created > self.revision:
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

    async def _wait_for_deletion(self, seen: Listing | LockResponse) -> None:
        """May return early, so the caller reads the key again."""
        watch = watch_after(self._transport, seen, kv.WatchRequest(key=self.key, only="DELETES"))
        with self.stopping(watch._feed), suppress(Compacted):
            await watch._take_changes()

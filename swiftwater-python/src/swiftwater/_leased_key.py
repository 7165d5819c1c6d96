"""A key that exists as long as its owner does: the basis of locks, elections and registrations."""

from __future__ import annotations

import math
from contextlib import suppress
from time import monotonic

from . import txn
from ._errors import Compacted, Error, LeaseLost, LockTimeout, Unavailable
from ._handle import log
from ._lease import Lease
from ._retry import Retry
from ._transport import Transport
from ._values import Listing, NewValue
from ._watch import Watch, watch_after
from .v1 import kv_pb2 as kv


class LeasedKey:
    def __init__(self, transport: Transport, ttl: float) -> None:
        self.lease = Lease(transport, ttl, None)
        self.lease._on_end = self._stop_watching
        self.key = b""
        # The revision that stored the key.
        self.revision = 0
        # Why `delete` could not reach the key.
        self.failure: Error | None = None
        self._transport = transport
        self._watch: Watch | None = None

    async def store(self, key: bytes, value: NewValue) -> None:
        self.key = key
        self.revision = (await self._transport.write("KV/Set", txn.set(key, value, lease=self.lease).set)).revision

    async def delete(self, transport: Transport, retry: Retry) -> None:
        """Reports a loss unless the key was still there. The watch in `guard` may not have seen a recent deletion yet."""
        request = kv.TransactRequest(compare=[txn.created(self.key, "==", self.revision)], operations=[txn.delete(self.key)])
        try:
            if not (await transport.write("KV/Transact", request, retry)).succeeded:
                self.lease._report_loss(f"no longer has the key {self.key!r}")
        except Error as error:
            self.failure = error
            self.lease._report_loss(f"could not be confirmed at the release: {error}")

    async def wait_for_turn(self, name: bytes, until: float) -> Listing:
        """The protocol of `swiftwater lock` and etcd: the oldest key under "NAME/" holds the lock. Returns the queue at that moment."""
        reported = None
        while True:
            self.lease.check()
            queue = await self._transport.range(kv.RangeRequest(prefix=name + b"/", keys_only=True))
            if not any(entry.created == self.revision for entry in queue):
                raise LeaseLost(f"{self.key!r} was deleted")
            earlier = [entry for entry in queue if entry.created < self.revision]
            if not earlier:
                return queue
            obstacle = next((f"the key {entry.key!r} has no lease, and blocks the lock {name!r} until it is deleted: "
                             "use a name that is not a prefix of your data" for entry in earlier if not entry.lease), None)
            if monotonic() >= until:
                raise LockTimeout(obstacle or f"another client holds the lock {name!r}")
            if obstacle and not reported:
                log.warning("%s", obstacle)
                reported = obstacle
            # Each waiter watches only its predecessor, so that a release wakes one of them.
            await self._wait_for_deletion(max(earlier, key=lambda entry: entry.created).key, queue, until)

    async def guard(self, seen: Listing | None = None) -> None:
        """Returns when the lease has ended. It ends the lease if the key is deleted. `seen` is a listing that has the key."""
        while not self.lease._ended.is_set():
            try:
                if seen is not None:
                    await self._wait_for_deletion(self.key, seen, math.inf)
                    self.lease.check()
                seen = await self._transport.range(kv.RangeRequest(key=self.key, keys_only=True))
                if not seen or seen[0].created > self.revision:
                    self.lease._end(f"no longer has the key {self.key!r}")
            except Unavailable:
                # The lease decides how long an outage may last.
                continue
            except Error as error:
                self.lease._end(f"was given up, because its key cannot be watched: {error}")

    async def _wait_for_deletion(self, key: bytes, seen: Listing, until: float) -> None:
        """May return early, so the caller reads the key again."""
        self._watch = watch_after(self._transport, seen, kv.WatchRequest(key=key, only="DELETES"), until)
        try:
            self.lease.check()
            with suppress(Compacted):
                await self._watch._take_changes()
        finally:
            self._stop_watching()

    def _stop_watching(self) -> None:
        if self._watch:
            self._watch._stop()

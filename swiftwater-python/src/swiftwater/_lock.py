"""The protocol of `swiftwater lock` and etcd: each waiter has a leased key under "NAME/", and the oldest key holds the lock."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from contextlib import suppress
from time import monotonic
from typing import TYPE_CHECKING

from . import txn
from ._errors import Compacted, Error, LeaseLost, LockLost, LockTimeout, Unavailable
from ._values import Data
from ._watch import Watch
from .v1 import kv_pb2 as kv

if TYPE_CHECKING:
    from ._client import Client


class Lock:
    """A lock that is held.

    `token` is a fencing token, greater than that of every earlier holder. The event `lost` is set when the lock's key is deleted or its
    lease is lost. A `with` block releases the lock at its end, and raises `LockLost` if it was lost meanwhile.
    """

    def __init__(self, client: Client, name: bytes, value: Data, ttl: float, until: float, on_lost: Callable[[], object] | None) -> None:
        """Raises `LeaseLost` if the place in the queue is lost."""
        self._client = client
        self._name = name
        self._on_lost: Callable[[], object] | None = None
        # On the predecessor's key, and later on the lock's own.
        self._watch: Watch | None = None
        self._mutex = threading.Lock()
        self._lease = client.lease(ttl, on_lost=self._note_loss)
        self.lost = self._lease.lost
        self.key = b"%s/%x" % (name, self._lease.id)
        try:
            self.token = client.set(self.key, value, lease=self._lease)
            self._wait_for_turn(until)
            with self._mutex:
                self._lease.check()
                self._on_lost = on_lost
            threading.Thread(target=self._guard, name="swiftwater-lock", daemon=True).start()
        except BaseException:
            self.release()
            raise

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, raised: object, *_: object) -> None:
        self.release()
        if self.lost.is_set() and not raised:
            self.check()

    @property
    def fence(self) -> kv.Comparison:
        """A condition for `Client.transact`. The cluster evaluates it, so it also stops a holder that was paused."""
        return txn.created(self.key, "==", self.token)

    def check(self) -> None:
        """Raises `LockLost` unless the lock is still held, as far as this client knows. It makes no call."""
        try:
            self._lease.check()
        except LeaseLost as error:
            raise LockLost(f"the lock {self._name!r} is lost: its {error}") from None

    def release(self) -> None:
        """If no member answers, the lock expires after its time to live."""
        self._lease._release()
        self._close_watch()

    def _wait_for_turn(self, until: float) -> None:
        while True:
            self._lease.check()
            queue = self._client.range(self._name + b"/", keys_only=True)
            if not any(entry.created == self.token for entry in queue):
                raise LeaseLost(f"{self.key!r} was deleted")
            earlier = [entry for entry in queue if entry.created < self.token]
            if not earlier:
                return
            if monotonic() >= until:
                raise LockTimeout(f"another client holds the lock {self._name!r}")
            # Each waiter watches only its predecessor, so that a release wakes one of them.
            self._wait_for_deletion(max(earlier, key=lambda entry: entry.created).key, queue.revision, until)

    def _wait_for_deletion(self, key: bytes, after: int, until: float) -> None:
        """May return early, so the caller reads the key again."""
        request = kv.WatchRequest(key=key, from_revision=after + 1, only="DELETES")
        with suppress(Compacted), Watch(self._client._transport, request, until) as watch:
            self._watch = watch
            self._lease.check()
            next(watch, None)

    def _guard(self) -> None:
        revision = self.token
        while not self._lease._ended.is_set():
            try:
                self._wait_for_deletion(self.key, revision, math.inf)
                self._lease.check()
                found = self._client.range(start=self.key, end=self.key + b"\0", keys_only=True)
                revision = found.revision
                if not found or found[0].created != self.token:
                    self._lease._end("no longer has the lock's key")
            except Unavailable:
                # The lease decides how long an outage may last.
                continue
            except Error as error:
                self._lease._end(f"was given up, because its key cannot be watched: {error}")

    def _close_watch(self) -> None:
        if self._watch:
            self._watch.close()

    def _note_loss(self) -> None:
        self._close_watch()
        with self._mutex:
            on_lost = self._on_lost
        if on_lost:
            on_lost()

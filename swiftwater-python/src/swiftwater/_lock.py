from __future__ import annotations

import math
from collections.abc import Callable
from time import monotonic
from typing import Any

from . import txn
from ._errors import Error, LeaseLost, LockLost, LockTimeout, OutcomeUnknown, Unavailable
from ._handle import Handle
from ._leased_key import LeasedKey
from ._runtime import Permits
from ._transport import Transport
from ._values import Data, encode, milliseconds, to_bytes
from ._waiter import Waiter
from .v1 import kv_pb2 as kv
from .v1 import lease_pb2


class Lock(Handle):
    """A lock, or the office that an election grants.

    A `with` block runs only with the lock. It releases the lock at its end, and raises `LockLost` if the lock was lost meanwhile, or if no
    member confirms the release. A later block acquires it again. A second entry waits for the first block to end, or raises if it comes
    from the same thread or task.
    """

    def __init__(self, transport: Transport, name: Data, value: Data, ttl: float, wait: float | None,
                 on_lost: Callable[[], object] | None) -> None:
        super().__init__(transport)
        if not name:
            raise ValueError("a lock needs a name")
        milliseconds(ttl)
        self._name = to_bytes(name)
        self._value = encode(value)
        self._ttl = ttl
        self._wait = math.inf if wait is None else wait
        self._on_lost = on_lost
        self._newest: LeasedKey | None = None
        # The lock was acquired outside a block, and the next block takes it over.
        self._is_unclaimed = False
        self._entrance = Permits(transport.runtime)
        self._inside: object = None

    async def __aenter__(self) -> Lock:
        self._transport.check_usable()
        caller = self._transport.runtime.caller()
        if self._inside == caller:
            raise Error(f"this thread or task already holds the lock {self._name!r}: locks are not reentrant")
        until = monotonic() + self._wait
        if not await self._entrance.acquire(until):
            raise LockTimeout(f"another thread or task holds the lock {self._name!r}")
        self._has_started = True
        try:
            if not self._is_unclaimed:
                await self._acquire(until)
            self._is_unclaimed = False
            self.check()
        except BaseException as error:
            await self._leave(error)
            raise
        self._inside = caller
        return self

    async def __aexit__(self, _: object, raised: BaseException | None, __: object) -> None:
        lease = self._held.lease
        await self._leave(raised)
        if lease._is_lost and not raised:
            raise self._loss(f"lease {lease.id} {lease._why}")

    @property
    def token(self) -> int:
        """A fencing token, greater than that of every earlier holder."""
        return self._held.revision

    @property
    def key(self) -> bytes:
        return self._held.key

    @property
    def lost(self) -> Any:
        """An event that is set when the lock's key is deleted or its lease is lost. Each acquisition has its own."""
        return self._held.lease.lost

    @property
    def fence(self) -> kv.Comparison:
        """A condition for `Client.transact`. The cluster evaluates it, so it also stops a holder that was paused."""
        return txn.created(self.key, "==", self.token)

    def check(self) -> None:
        """Raises `LockLost` unless the lock is still held, as far as this client knows. It makes no call."""
        try:
            self._held.lease.check()
        except LeaseLost as error:
            raise self._loss(str(error)) from None

    async def release(self) -> None:
        """Frees the lock, and sets `lost` if it was broken. If no member answers, it raises, and the lock expires by itself."""
        if self._transport.is_inherited:
            self._transport.check_usable()
        place = self._newest
        await self._release(None)
        if place and place.failure and not place.lease._is_revoked:
            kind = OutcomeUnknown if isinstance(place.failure, OutcomeUnknown) else Unavailable
            raise kind(f"could not release the lock {self._name!r}, which expires after its time to live: {place.failure}")

    @property
    def _held(self) -> LeasedKey:
        if not self._newest:
            raise Error(f"the lock {self._name!r} is not acquired yet: use `await` or `async with`")
        return self._newest

    def _loss(self, why: str) -> LockLost:
        return LockLost(f"the lock {self._name!r} is lost: its {why}")

    async def _started(self) -> Lock:
        if self._has_started:
            raise Error(f"the lock {self._name!r} was already used: acquire it again with `async with`")
        self._transport.check_usable()
        self._has_started = True
        await self._acquire(monotonic() + self._wait)
        self._is_unclaimed = True
        return self

    async def _acquire(self, until: float) -> None:
        request = lease_pb2.LockRequest(name=self._name, value=self._value)
        self._newest = await Waiter(self._transport, request, self._ttl, until).acquire(self._on_lost)

    async def _release(self, raised: BaseException | None) -> None:
        self._is_unclaimed = False
        if self._newest:
            await self._newest.lease._release(raised)

    async def _leave(self, raised: BaseException | None) -> None:
        self._inside = None
        try:
            await self._release(raised)
        finally:
            self._entrance.release()

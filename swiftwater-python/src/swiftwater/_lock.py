from __future__ import annotations

import math
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Generic

from ._clock import monotonic
from ._errors import Error, LeaseLost, LockLost, LockTimeout, OutcomeUnknown, Unavailable
from ._handle import Handle
from ._leased_key import LeasedKey
from ._runtime import Permits
from ._space import Space
from ._steps import Condition
from ._transport import Transport
from ._values import Data, K, milliseconds
from ._waiter import Waiter
from .v1 import kv_pb2 as kv
from .v1 import lease_pb2

# The locks whose blocks the current context has entered.
entered: ContextVar[tuple[Lock[Any], ...]] = ContextVar("swiftwater.entered", default=())


class Lock(Handle, Generic[K]):
    """A lock, or the office that an election grants.

    A `with` block runs only with the lock. It releases the lock at its end, and raises `LockLost` if the lock was lost meanwhile, or if no
    member confirms the release. A later block acquires it again. A second entry waits for the first block to end, or raises if it comes
    from the same thread or task.
    """

    def __init__(self, transport: Transport, space: Space[K, Any, Any], name: Data, value: kv.Value, ttl: float, wait: float | None,
                 on_lost: Callable[[], object] | None, timeout: float | None) -> None:
        super().__init__(transport, timeout)
        milliseconds(ttl)
        self._space = space
        self._name = space.lock_name(name)
        self._value = value
        self._ttl = ttl
        self._wait = math.inf if wait is None else wait
        self._on_lost = on_lost
        self._newest: LeasedKey | None = None
        # The lock was acquired outside a block, and the next block takes it over.
        self._is_unclaimed = False
        self._entrance = Permits(transport.runtime)
        self._inside: object = None

    async def __aenter__(self) -> Lock[K]:
        self._transport.check_usable()
        caller = self._transport.runtime.caller()
        if self._inside == caller:
            raise Error(self._reentry())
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
        entered.set((*entered.get(), self))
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
    def key(self) -> K:
        return self._space.relative(self._held.key)

    @property
    def lost(self) -> Any:
        """An event that is set when the lock's key is deleted or its lease is lost. Each acquisition has its own."""
        return self._held.lease.lost

    @property
    def fence(self) -> Condition:
        """A condition for `transact` in any scope. The cluster evaluates it, so it also stops a holder that was paused."""
        fence = self._held.fence
        return Condition(lambda _: fence)

    def check(self) -> None:
        """Raises `LockLost` unless the lock is still held, as far as this client knows. It makes no call."""
        try:
            self._held.lease.check()
        except LeaseLost as error:
            raise self._loss(str(error)) from None

    async def release(self, *, timeout: float | None = None) -> None:
        """Frees the lock, and sets `lost` if it was broken. If no member answers, it raises, and the lock expires by itself."""
        if self._transport.is_inherited:
            self._transport.check_usable()
        place = self._newest
        await self._release(None, timeout)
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

    async def _started(self) -> Lock[K]:
        if self._has_started:
            raise Error(f"the lock {self._name!r} was already used: acquire it again with `async with`")
        self._transport.check_usable()
        self._has_started = True
        await self._acquire(monotonic() + self._wait)
        self._is_unclaimed = True
        return self

    async def _acquire(self, until: float) -> None:
        if any(self._waits_for(each) for each in entered.get()):
            raise (Error if until == math.inf else LockTimeout)(self._reentry())
        request = lease_pb2.LockRequest(name=self._name, value=self._value)
        self._newest = await Waiter(self._transport, request, self._ttl, until, self._timeout).acquire(self._on_lost)

    def _waits_for(self, other: Lock[Any]) -> bool:
        """Whether the caller is inside the other lock's block, and so could never get this one."""
        is_same = other._name == self._name and other._transport is self._transport
        return is_same and other._inside == self._transport.runtime.caller() and not other._held.lease._ended.is_set()

    def _reentry(self) -> str:
        return f"this thread or task already holds the lock {self._name!r}: locks are not reentrant"

    async def _release(self, raised: BaseException | None, timeout: float | None = None) -> None:
        self._is_unclaimed = False
        if self._newest:
            await self._newest.lease._release(raised, timeout)

    async def _leave(self, raised: BaseException | None) -> None:
        self._inside = None
        entered.set(tuple(each for each in entered.get() if each._inside))
        try:
            await self._release(raised)
        finally:
            self._entrance.release()

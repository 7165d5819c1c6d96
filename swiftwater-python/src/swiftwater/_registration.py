from __future__ import annotations


from ._clock import monotonic
from ._errors import Error
from ._handle import Handle, log
from ._leased_key import LeasedKey
from ._transport import Transport
from ._values import milliseconds
from .v1 import kv_pb2 as kv

# The least time between two attempts to store the key.
PAUSE_SECONDS = 0.5


class Registration(Handle):
    """A key that exists while this program runs. It returns by itself after an outage, a lost lease or a deletion, and goes at `close`."""

    def __init__(self, transport: Transport, key: bytes, value: kv.Value, ttl: float, timeout: float | None) -> None:
        super().__init__(transport, timeout)
        milliseconds(ttl)
        self._key = key
        self._value = value
        self._ttl = ttl
        self._newest: LeasedKey | None = None
        self._is_closed = False

    async def __aexit__(self, _: object, raised: BaseException | None, __: object) -> None:
        await self._close(raised)

    async def close(self, *, timeout: float | None = None) -> None:
        """Deletes the key. If no member answers, it expires after its time to live."""
        await self._close(None, timeout)

    async def _close(self, raised: BaseException | None, timeout: float | None = None) -> None:
        self._is_closed = True
        if self._newest:
            await self._newest.lease._release(raised, timeout)

    async def _start(self) -> None:
        self._transport.runtime.spawn("registration", self._keep(await self._store(self._timeout)))

    async def _store(self, timeout: float | None = None) -> LeasedKey:
        leased = LeasedKey(self._transport, self._ttl, timeout)
        retry = self._transport.retry("write", timeout)
        self._newest = leased
        if self._is_closed:
            raise Error("the registration is closed")
        await leased.lease._started()
        try:
            await leased.store(self._key, self._value, retry)
        except BaseException as error:
            await leased.lease._abandon(error)
            raise
        return leased

    async def _keep(self, leased: LeasedKey) -> None:
        while True:
            stored_at = monotonic()
            await leased.guard()
            await self._transport.closed.wait_until(stored_at + PAUSE_SECONDS)
            if self._is_closed or self._transport.is_closing:
                break
            try:
                successor = await self._store()
            except Error as error:
                if not self._is_closed and not self._transport.is_closing:
                    log.warning("cannot register %r again yet: %s", self._key, error)
                continue
            await leased.lease._release()
            leased = successor
        # After an outage, the lost lease may still have the key.
        if leased is not self._newest:
            await leased.lease._release()

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from time import monotonic
from typing import Any

from ._connection import Connection, Metadata
from ._errors import Error, LeaseLost, Refused
from ._handle import Handle, log
from ._retry import ATTEMPT_SECONDS, Retry
from ._transport import Transport
from ._values import milliseconds
from .v1 import lease_pb2

# After Ctrl-C or a cancellation, the caller waits for the cleanup this long: enough for one failover.
HURRIED_SECONDS = 3


class Lease(Handle):
    """A lease that is renewed in the background until it is revoked or lost.

    The event `lost` is set when the lease ends, or when no renewal has succeeded for `ttl` seconds. A `with` block revokes the lease at
    its end, and raises `LeaseLost` if it was lost meanwhile.
    """

    def __init__(self, transport: Transport, ttl: float, on_lost: Callable[[], object] | None) -> None:
        super().__init__(transport)
        self.ttl = ttl
        self.id = 0
        self.lost = transport.runtime.event()
        self._request = lease_pb2.LeaseGrantRequest(ttl_ms=milliseconds(ttl))
        self._on_lost = on_lost
        # Called without delay when the lease ends in any way.
        self._on_end: Callable[[], None] = lambda: None
        self._ended = transport.runtime.signal()
        self._is_releasing = False
        self._is_revoked = False
        self._mutex = threading.RLock()
        self._why = ""
        self._renewed_at = math.inf
        # Leaves time for the other members when one is silent.
        self._patience = min(ATTEMPT_SECONDS, ttl / 5)

    async def __aenter__(self) -> Lease:
        (await self._started()).check()
        return self

    async def __aexit__(self, _: object, raised: BaseException | None, __: object) -> None:
        await self._release(raised)
        if self.lost.is_set() and not raised:
            self.check()

    def check(self) -> None:
        """Raises `LeaseLost` unless the lease is still alive. It makes no call."""
        if owner := self._transport.runtime.foreign_owner():
            raise LeaseLost(f"lease {self.id} belongs to {owner}")
        self._expire_if_due()
        if self._ended.is_set():
            raise LeaseLost(f"lease {self.id} {self._why}")
        if not self.id:
            raise LeaseLost("lease is not granted yet: use `await` or `async with`")

    async def revoke(self) -> None:
        """Ends the lease, and deletes its keys."""
        self._transport.check_usable()
        self._give_up()
        await self._transport.runtime.finish(self._revoke(math.inf), math.inf)

    async def _start(self) -> None:
        self._transport.adopt(self)
        try:
            await self._transport.runtime.finish(self._grant(), math.inf)
        except BaseException as error:
            await self._release(error)
            raise

    async def _grant(self) -> None:
        self._renewed_at, granted = await self._ask("Lease/Grant", self._request, monotonic() + self._transport.timeout)
        self.id = granted.id
        if self._ended.is_set():
            await self._revoke_quietly()
        else:
            self._transport.runtime.spawn("lease", self._keep_alive())

    async def _release(self, raised: BaseException | None = None) -> None:
        """Never fails. `raised` is the reason for the release, if any."""
        async def revoke() -> None:
            await self._revoke_quietly()

        if self._transport.runtime.foreign_owner():
            return
        self._give_up()
        is_hurried = raised is not None and not isinstance(raised, Exception)
        await self._transport.runtime.finish(revoke(), HURRIED_SECONDS if is_hurried else math.inf)

    def _give_up(self) -> None:
        self._expire_if_due()
        self._is_releasing = True
        self._end("was revoked", is_loss=False)

    async def _revoke(self, seconds: float) -> None:
        if self._is_revoked or not self.id:
            return
        retry = Retry(monotonic() + min(seconds, self._transport.timeout), "write", self._patience)
        try:
            await self._transport.call("Lease/Revoke", lease_pb2.LeaseRevokeRequest(id=self.id), retry)
        except Refused as error:
            if error.code != "NOT_FOUND":
                raise
        self._is_revoked = True

    async def _revoke_quietly(self, seconds: float = math.inf) -> bool:
        try:
            await self._revoke(min(seconds, self.ttl))
        except Error as error:
            if not self._is_revoked:
                log.warning("could not revoke lease %d, which expires by itself: %s", self.id, error)
        self._is_releasing = False
        return self._is_revoked or not self.id

    async def _ask(self, name: str, request: Any, deadline: float) -> tuple[float, Any]:
        """Also returns when the successful attempt was sent. Counting from then, the client gives up before the cluster does."""
        async def attempt(to: Connection, timeout: float, metadata: Metadata) -> tuple[float, Any]:
            return monotonic(), await to.call(name, request, timeout, metadata)

        return await self._transport.run(attempt, Retry(deadline, patience=self._patience))

    async def _keep_alive(self) -> None:
        request = lease_pb2.LeaseKeepAliveRequest(id=self.id)
        try:
            while not await self._ended.wait_until(self._renewed_at + self.ttl / 3):
                sent_at, response = await self._ask("Lease/KeepAlive", request, self._renewed_at + self.ttl)
                if response.ttl_ms:
                    self._renewed_at = sent_at
                else:
                    self._end("has expired, or was revoked by another client")
        except Exception as error:
            self._end(f"could not be renewed: {error}")

    def _expire_if_due(self) -> None:
        """After a pause of the whole process, the holder may run before the renewal does."""
        if monotonic() >= self._renewed_at + self.ttl:
            self._end(f"was not renewed for {self.ttl:g} s")

    def _end(self, why: str, is_loss: bool = True) -> None:
        with self._mutex:
            if self._ended.is_set():
                return
            self._why = why
            self._ended.set()
            if is_loss:
                self.lost.set()
        self._on_end()
        if is_loss and self._on_lost:
            self._transport.runtime.spawn("lost", self._call_back(self._on_lost))

from __future__ import annotations

import math
import threading
from collections.abc import Awaitable, Callable
from time import monotonic
from typing import Any

from ._connection import Connection, Metadata
from ._errors import Error, LeaseLost, Refused
from ._handle import Handle, log
from ._retry import ATTEMPT_SECONDS, Retry
from ._runtime import Permits
from ._transport import Cleanup, Transport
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
        self.lost = transport.runtime.event(self._is_overdue)
        self._request = lease_pb2.LeaseGrantRequest(ttl_ms=milliseconds(ttl))
        self._on_lost = on_lost
        self._grant_deadline = math.inf
        # Called without delay when the lease ends in any way.
        self._on_end: Callable[[], None] = lambda: None
        # Runs once, before a release revokes the lease, unless the lease is lost.
        self._before_revoke: Callable[[Transport, Retry], Awaitable[None]] | None = None
        self._release_turn = Permits(transport.runtime)
        self._cleanup = Cleanup(self._end_at_close, self._revoke_at_close)
        self._ended = transport.runtime.signal()
        self._is_lost = False
        self._is_given_up = False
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
        if self._is_lost and not raised:
            raise LeaseLost(f"lease {self.id} {self._why}")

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
        transport = self._transport.for_cleanup()
        transport.check_usable()
        self._give_up()
        await transport.runtime.finish(self._revoke(transport, self._retry(math.inf)), math.inf)

    async def _start(self) -> None:
        self._transport.on_close(self._cleanup)
        try:
            await self._transport.runtime.finish(self._grant(), math.inf)
        except BaseException as error:
            await self._release(error)
            raise

    async def _grant(self) -> None:
        deadline = min(self._grant_deadline, monotonic() + self._transport.timeout)
        self._renewed_at, granted = await self._ask("Lease/Grant", self._request, deadline)
        self.id = granted.id
        if self._ended.is_set():
            await self._revoke_quietly(self._transport, self._retry(self.ttl))
        else:
            self._transport.runtime.spawn("lease", self._keep_alive())

    async def _release(self, raised: BaseException | None = None) -> None:
        """Fails only if another thread's event loop owns the lease. `raised` is the reason for the release, if any."""
        if self._transport.is_inherited:
            return
        transport = self._transport.for_cleanup()
        self._give_up()
        is_hurried = raised is not None and not isinstance(raised, Exception)
        await transport.runtime.finish(self._finish_release(transport), HURRIED_SECONDS if is_hurried else math.inf)

    async def _finish_release(self, transport: Transport) -> None:
        retry = self._retry(self.ttl)
        # A second release must not revoke the lease while the first is still in `_before_revoke`.
        if not await self._release_turn.acquire(retry.deadline):
            return
        try:
            step = self._before_revoke
            self._before_revoke = None
            if step and not self._is_lost:
                await step(transport, self._retry(self.ttl))
            await self._revoke_quietly(transport, retry)
        finally:
            self._release_turn.release()

    def _give_up(self) -> None:
        self._expire_if_due()
        self._is_given_up = True
        self._is_releasing = True
        self._end("was revoked", is_loss=False)

    def _end_at_close(self) -> None:
        self._is_releasing |= not self._ended.is_set()
        self._end("was revoked when the client closed")

    async def _revoke_at_close(self, transport: Transport, seconds: float) -> bool:
        """This includes a lease that another caller is still revoking, because that call ends with the connections."""
        return not self._is_releasing or await self._revoke_quietly(transport, self._retry(min(seconds, self.ttl)))

    def _retry(self, seconds: float) -> Retry:
        return Retry(monotonic() + min(seconds, self._transport.timeout), "write", self._patience)

    async def _revoke(self, transport: Transport, retry: Retry) -> None:
        if self._is_revoked or not self.id:
            return
        try:
            await transport.call("Lease/Revoke", lease_pb2.LeaseRevokeRequest(id=self.id), retry)
        except Refused as error:
            if error.code != "NOT_FOUND":
                raise
        self._is_revoked = True

    async def _revoke_quietly(self, transport: Transport, retry: Retry) -> bool:
        try:
            await self._revoke(transport, retry)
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
                # The holder may have seen `lost` already, so a late response cannot save the lease.
                self._expire_if_due()
                if response.ttl_ms:
                    self._renewed_at = sent_at
                else:
                    self._end("has expired, or was revoked by another client")
        except Exception as error:
            self._end(f"could not be renewed: {error}")

    def _is_overdue(self) -> bool:
        """After a pause of the process or its event loop, the holder may run before the renewal does."""
        return not self._is_given_up and monotonic() >= self._renewed_at + self.ttl

    def _expire_if_due(self) -> None:
        if self._is_overdue():
            self._end(f"was not renewed for {self.ttl:g} s")

    def _end(self, why: str, is_loss: bool = True) -> None:
        with self._mutex:
            if self._ended.is_set():
                return
            self._why = why
            self._ended.set()
            if is_loss:
                self._report_loss(why)
        self._on_end()

    def _report_loss(self, why: str) -> None:
        self._why = why
        self._is_lost = True
        self.lost.set()
        if self._on_lost:
            self._transport.runtime.spawn("lost", self._call_back(self._on_lost))

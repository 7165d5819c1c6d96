"""Claims jobs for a worker, and keeps the leases of those claims."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import grpc

from ._clock import monotonic
from ._connection import Connection, Metadata, Stream
from ._errors import Refused, Unavailable
from ._handle import log
from ._job import Job
from ._lease import Lease
from ._retry import Retry
from ._transport import Transport
from ._values import milliseconds
from .v1 import queue_pb2

if TYPE_CHECKING:
    from ._queue import Queue

# The timeout of a grant, and the pause after a refused one.
GRANT_SECONDS = 5


class ClaimLease(Lease):
    """The lease of all claims of a worker, or the private lease of one claim."""

    def __init__(self, transport: Transport, ttl: float, on_end: Callable[[], None]) -> None:
        super().__init__(transport, ttl, None, GRANT_SECONDS)
        self.is_private = False
        self._on_end = on_end

    @property
    def has_ended(self) -> bool:
        self._expire_if_due()
        return self._ended.is_set()

    def adopt(self, lease_id: int, granted_at: float) -> ClaimLease:
        self.is_private = True
        self._request.id = lease_id
        self._begin(granted_at)
        return self

    def end_if_private(self) -> None:
        """Stops the renewals of a lease that ends with its claim."""
        if self.is_private:
            self._on_end = lambda: None
            self._end("ended with its claim", is_loss=False)

    def _grant_retry(self) -> Retry:
        retry = super()._grant_retry()
        retry.waits_for_rate = False
        return retry


class TakeCall:
    """A Take that is repeated until it is answered or cancelled. As a stream, it can be cancelled, and notices a frozen member."""

    def __init__(self, transport: Transport, request: queue_pb2.TakeJobsRequest) -> None:
        self.request = request
        self.sent_at = 0.0
        self._transport = transport
        self._retry = Retry(math.inf)
        self._stream: Stream | None = None
        self._is_cancelled = False

    async def run(self) -> list[queue_pb2.Job]:
        try:
            return await self._transport.run(self._attempt, self._retry)
        except Unavailable:
            if self._is_cancelled:
                return []
            raise

    def cancel(self) -> None:
        self._is_cancelled = True
        self._retry.deadline = -math.inf
        if self._stream:
            self._stream.call.cancel()

    async def _attempt(self, to: Connection, timeout: float, metadata: Metadata) -> list[queue_pb2.Job]:
        self.sent_at = monotonic()
        stream = self._transport.open_stream(to, "Queue/Take", self.request, metadata, self._retry)
        self._stream = stream
        try:
            return [] if self._is_cancelled else list((await stream.read(self.sent_at + self.request.wait_ms / 1000 + timeout)).jobs)
        except grpc.RpcError:
            # The member is not to blame for a cancellation.
            if self._is_cancelled:
                return []
            raise
        finally:
            stream.call.cancel()


class Taker:
    """It makes one Take at a time. `on_loss` is called when any of its leases ends."""

    def __init__(self, transport: Transport, queue: Queue[Any, Any, Any], ttl: float, on_loss: Callable[[], None]) -> None:
        self.is_stopping = False
        self._transport = transport
        self._queue = queue
        self._ttl = ttl
        self._ttl_ms = milliseconds(ttl)
        self._on_loss = on_loss
        # None while the cluster refuses a lease. Each claim then gets a private one.
        self._lease: ClaimLease | None = None
        self._grants_from = -math.inf
        self._newest_token = 0
        self._call: TakeCall | None = None

    async def take(self, most: int, wait: float) -> list[Job[Any, Any]]:
        await self._replace_lost_lease()
        # A private lease counts from the request, so a long wait would use up its time.
        wait = wait if self._lease else min(wait, self._ttl / 3)
        return await self._send(queue_pb2.TakeJobsRequest(most=most, wait_ms=int(wait * 1000)))

    async def take_unanswered(self) -> list[Job[Any, Any]]:
        """The jobs that a cancelled Take has claimed."""
        return await self._send(queue_pb2.TakeJobsRequest(only_repeat=True)) if self._lease else []

    def stop(self) -> None:
        self.is_stopping = True
        self._cancel_if_unwanted()

    async def release(self, raised: BaseException | None = None) -> None:
        if self._lease:
            await self._lease._release(raised)

    async def _replace_lost_lease(self) -> None:
        if self._lease and self._lease.has_ended:
            log.warning("a worker of queue %r needs a new lease, because its lease %s", self._queue._name, self._lease._why)
            # After an outage, the cluster may still have the lease and its claims.
            await self._lease._release(waits=False)
            self._lease = None
        if self._lease or monotonic() < self._grants_from:
            return
        try:
            self._lease = await ClaimLease(self._transport, self._ttl, self._note_loss)._started()
            self._newest_token = 0
        except Refused as error:
            if error.code != "RESOURCE_EXHAUSTED":
                raise
            self._grants_from = monotonic() + GRANT_SECONDS

    async def _send(self, request: queue_pb2.TakeJobsRequest) -> list[Job[Any, Any]]:
        lease = self._lease
        request.queue = self._queue._name
        request.attempts = self._queue._attempts
        request.limit = self._queue._limit
        if lease:
            request.lease = lease.id
            request.after = self._newest_token
        else:
            request.ttl_ms = self._ttl_ms
        call = TakeCall(self._transport, request)
        self._call = call
        self._cancel_if_unwanted()
        try:
            jobs = await call.run()
        except Refused as error:
            if error.code != "NOT_FOUND" or not lease:
                raise
            lease._end("has expired, or was revoked by another client")
            return []
        finally:
            self._call = None
        if jobs:
            # The jobs of one response share their token.
            self._newest_token = jobs[0].token
        return [Job(self._queue, job, lease or ClaimLease(self._transport, self._ttl, self._on_loss).adopt(job.lease, call.sent_at))
                for job in jobs]

    def _note_loss(self) -> None:
        self._cancel_if_unwanted()
        self._on_loss()

    def _cancel_if_unwanted(self) -> None:
        call = self._call
        lease = self._lease
        if call and (lease and lease.has_ended or self.is_stopping and not call.request.only_repeat):
            call.cancel()

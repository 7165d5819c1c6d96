"""A job, as its handler sees it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, Generic

from ._errors import Error
from ._runtime import T
from ._transaction import Transaction, atomically
from ._values import K, V, to_text
from .v1 import kv_pb2 as kv
from .v1 import queue_pb2

if TYPE_CHECKING:
    from ._queue import Queue
    from ._taker import ClaimLease


class Job(Generic[K, V]):
    """One attempt at a job. `attempt` counts from 1, and a later attempt has a greater `token`.

    The event `interrupted` is set when the handler should give up, because its lease is lost or its `job_timeout` has passed.
    """

    payload: V

    def __init__(self, queue: Queue[K, V, Any], taken: queue_pb2.Job, lease: ClaimLease) -> None:
        self.id = to_text(taken.id)
        self.attempt: int = taken.attempt
        self.token: int = taken.token
        self.interrupted = lease._transport.runtime.event(lease._is_overdue)
        self._queue = queue
        self._taken = taken
        self._lease = lease
        self._is_committed = False
        self._is_interrupted = False
        # The attempt has its outcome: a failure, or None for success.
        self._is_reported = False
        self._failure: str | None = None

    async def commit(self, function: Callable[[Transaction[K, V]], Awaitable[T]], *, timeout: float | None = None) -> T:
        """Runs `function` as `atomically` does, in the queue's scope, and finishes the job together with its writes.

        If the job was cancelled or has passed to another worker, it writes nothing, and raises `Refused` with the reason `claimLost`.
        After a commit, the job is finished whether the handler returns or raises.
        """
        if self._is_committed:
            raise Error(f"job {self.id!r} is committed already: make all its writes in one commit")
        finish = kv.Operation(finish_jobs=self._queue._finish_request([kv.JobResult(name=self._taken.name, token=self.token)]))
        result = await atomically(self._lease._transport, self._queue._space, function, None, timeout, [finish])
        self._is_committed = True
        return result

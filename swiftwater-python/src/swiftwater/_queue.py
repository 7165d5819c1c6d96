"""A work queue (proto/swiftwater/v1/queue.proto)."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from types import GenericAlias
from typing import TYPE_CHECKING, Generic, NamedTuple

from ._job import Job
from ._requests import check_count, delay_ms, job_id, put_request
from ._space import Space
from ._values import Data, Enqueued, K, V, W, to_text
from ._worker import Worker
from .v1 import kv_pb2 as kv
from .v1 import queue_pb2

if TYPE_CHECKING:
    from ._scope import Scope


class QueueCounts(NamedTuple):
    waiting: int
    running: int
    delayed: int
    dead: int


@dataclass(frozen=True)
class DeadJob(Generic[V]):
    """A job that has used up its attempts, with the error of the last one. `data` is the payload as it is stored."""

    id: str
    attempt: int
    error: str
    data: bytes
    _decode: Callable[[bytes, bytes], V] = field(repr=False, compare=False)

    @property
    def payload(self) -> V:
        """Raises `InvalidValue` if the payload is not in the scope's format."""
        return self._decode(job_id(self.id), self.data)


class Queue(Generic[K, V, W]):
    """Jobs that each run at least once, and commit exactly once. Its keys are under `NAME/`, and payloads have the scope's format."""

    if not TYPE_CHECKING:
        # `Generic` would demand the third parameter, which has a default.
        __class_getitem__ = classmethod(GenericAlias)

    def __init__(self, scope: Scope[K, V, W], name: Data, attempts: int, backoff: float, limit: int | None, keep: float) -> None:
        self._scope = scope
        self._space: Space[K, V, W] = scope._space
        self._name = self._space.queue_name(name)
        self._attempts = check_count("attempts", attempts)
        self._limit = 0 if limit is None else check_count("limit", limit)
        self._backoff_ms = delay_ms("backoff", backoff)
        self._keep_ms = delay_ms("keep", keep)

    async def put(self, payload: W, *, id: Data | None = None, delay: float = 0, timeout: float | None = None) -> Enqueued:
        """Adds a job, which waits for at least `delay` seconds. If its `id` is in use, nothing changes, and the result says so."""
        response = await self._scope._write("Queue/Put", put_request(self._space, self, payload, id, delay), timeout)
        return Enqueued(to_text(response.id), response.duplicate)

    async def work(self, handler: Callable[[Job[K, V]], object], *, concurrency: int = 1, ttl: float = 10,
                   job_timeout: float | None = None, stop: asyncio.Event | threading.Event | None = None,
                   until_empty: bool = False) -> None:
        """Runs `handler` for each job, in up to `concurrency` tasks. Returning finishes the job, and raising retries it.

        It goes on through outages until it is cancelled, `stop` is set or, with `until_empty`, no job is waiting, running or delayed.
        It then waits for the running handlers; a second cancellation abandons them. A dead worker's jobs return after `ttl` seconds.
        A handler is cancelled when the worker loses its lease, or after `job_timeout` seconds, which fails the job.
        """
        await Worker(self, handler, concurrency, ttl, job_timeout, stop, until_empty).run()

    async def counts(self, *, timeout: float | None = None) -> QueueCounts:
        counts = (await self._scope._read("Queue/Show", queue_pb2.ShowQueueRequest(queue=self._name), timeout)).counts
        return QueueCounts(counts.waiting, counts.running, counts.delayed, counts.dead)

    async def dead(self, *, timeout: float | None = None) -> list[DeadJob[V]]:
        """The jobs that have used up their attempts, oldest first."""
        request = queue_pb2.ShowQueueRequest(queue=self._name, state=queue_pb2.ShowQueueRequest.DEAD)
        jobs: list[DeadJob[V]] = []
        while True:
            page = await self._scope._read("Queue/Show", request, timeout)
            jobs += [DeadJob(to_text(job.id), job.attempt, job.error, job.payload, self._space.payload) for job in page.jobs]
            if not page.next:
                return jobs
            request.start_after = page.next

    async def retry(self, id: Data, *, timeout: float | None = None) -> bool:
        """Puts a dead job at the end of the queue, with all of its attempts. Returns False if no dead job has this ID."""
        return bool((await self._scope._write("Queue/Retry", queue_pb2.RetryJobRequest(queue=self._name, id=job_id(id)), timeout)).retried)

    async def cancel(self, id: Data, *, timeout: float | None = None) -> bool:
        """Deletes a job in any state, and returns whether it existed. A handler that is running goes on, but cannot commit."""
        return bool((await self._scope._write("Queue/Cancel", kv.CancelJobRequest(queue=self._name, id=job_id(id)), timeout)).cancelled)

    def _finish_request(self, results: list[kv.JobResult]) -> kv.FinishJobsRequest:
        return kv.FinishJobsRequest(queue=self._name, jobs=results, attempts=self._attempts, backoff_ms=self._backoff_ms,
                                    keep_ms=self._keep_ms)

"""The loop of `Queue.work`."""

from __future__ import annotations

import asyncio
import inspect
import math
import threading
import traceback
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from ._clock import monotonic
from ._errors import Error, OutcomeUnknown, Refused, Unavailable
from ._handle import log
from ._job import Job
from ._requests import check_count
from ._retry import BadCertificate, Retry
from ._taker import Taker
from .v1 import kv_pb2 as kv

if TYPE_CHECKING:
    from ._queue import Queue

AnyJob = Job[Any, Any]
# The limits of queue.proto.
MAX_CLAIMS = 1024
MAX_ERROR_BYTES = 1024
WAIT_SECONDS = 10
# The time between two looks at `stop`, or at the counts for `until_empty`.
POLL_SECONDS = 0.1
PAUSE_SECONDS = 0.5


def is_transient(error: Exception) -> bool:
    if isinstance(error, Refused):
        return error.code == "RESOURCE_EXHAUSTED"
    return isinstance(error, (Unavailable, OutcomeUnknown)) and not isinstance(error, BadCertificate)


def check_handler(handler: object) -> None:
    # Calling a generator function would finish the job without running it.
    if not callable(handler) or inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError(f"the handler must be a function that takes a job, and no generator, not {handler!r}")


def describe(error: BaseException) -> str:
    text = "".join(traceback.format_exception_only(type(error), error)).strip()
    return text.encode("utf-8", "backslashreplace")[:MAX_ERROR_BYTES].decode("utf-8", "ignore")


class Worker:
    """The caller's thread or task only waits, so that Ctrl-C or a cancellation interrupts no call."""

    def __init__(self, queue: Queue[Any, Any, Any], handler: Callable[[AnyJob], object], concurrency: int, ttl: float,
                 job_timeout: float | None, stop: asyncio.Event | threading.Event | None, until_empty: bool) -> None:
        check_handler(handler)
        if job_timeout is not None and not job_timeout > 0:
            raise ValueError(f"`job_timeout` must be more than 0 seconds, or None, not {job_timeout!r}")
        self._queue = queue
        self._handler = handler
        self._concurrency = check_count("concurrency", concurrency, MAX_CLAIMS)
        self._job_timeout = job_timeout
        self._stop = stop
        self._until_empty = until_empty
        self._transport = queue._scope._transport
        self._runtime = self._transport.runtime
        self._taker = Taker(self._transport, queue, ttl, self._interrupt_lost)
        self._pool = self._runtime.pool("worker")
        # A job waits for a slot, runs, and then waits for its Finish. A running job has the function that cancels its handler.
        self._ready: deque[AnyJob] = deque()
        self._running: dict[AnyJob, Callable[[], object]] = {}
        self._ended: list[AnyJob] = []
        self._is_finishing = False
        self._mutex = threading.RLock()
        self._changed = self._runtime.signal()
        self._done = self._runtime.signal()
        self._error: BaseException | None = None

    async def run(self) -> None:
        self._transport.check_usable()
        self._check_stop()
        self._pool.start(self._work(), self._done.set)
        try:
            while not await self._done.wait_until(monotonic() + POLL_SECONDS if self._stop else math.inf):
                self._check_stop()
        except BaseException as error:
            self._stop_taking()
            if not isinstance(error, GeneratorExit):
                await self._drain()
            raise
        if self._error:
            raise self._error

    async def _drain(self) -> None:
        if self._running:
            log.warning("a worker of queue %r stops after its %d running jobs", self._queue._name, len(self._running))
        try:
            await self._done.wait_until(math.inf)
        except (KeyboardInterrupt, SystemExit, asyncio.CancelledError) as error:
            await self._abandon(error)
            raise

    async def _abandon(self, raised: BaseException | None) -> None:
        with self._mutex:
            for job in [*self._ready, *self._running]:
                job._lease.end_if_private()
            for job in self._running:
                self._interrupt(job)
        await self._taker.release(raised)

    async def _work(self) -> None:
        try:
            try:
                await self._take_until_stopped()
            except Exception as error:
                self._fail(error)
            await self._wait_for(lambda: not (self._ready or self._running or self._is_finishing))
        except asyncio.CancelledError as error:
            # A program that shuts down may cancel all tasks.
            self._fail(error)
        try:
            await self._abandon(self._error)
        finally:
            self._pool.close()

    async def _take_until_stopped(self) -> None:
        while True:
            await self._wait_for(lambda: self._free_slots() > 0 or self._taker.is_stopping)
            self._check_stop()
            if self._taker.is_stopping:
                return self._accept(await self._taker.take_unanswered())
            try:
                jobs = await self._taker.take(self._free_slots(), POLL_SECONDS if self._until_empty else WAIT_SECONDS)
                self._accept(jobs)
                if self._until_empty and not jobs and not self._running:
                    counts = await self._queue.counts(timeout=WAIT_SECONDS)
                    if not counts.waiting + counts.running + counts.delayed:
                        return
            except Error as error:
                await self._may_repeat_after(error)

    async def _may_repeat_after(self, error: Exception) -> bool:
        """Pauses after a transient error. Any other stops the worker."""
        if not is_transient(error):
            self._fail(error)
            return False
        log.warning("a worker of queue %r will try again: %s", self._queue._name, error)
        await self._transport.pause(PAUSE_SECONDS, math.inf)
        return True

    async def _wait_for(self, condition: Callable[[], bool]) -> None:
        while True:
            with self._mutex:
                if condition():
                    return
                self._changed = self._runtime.signal()
            await self._changed.wait_until(math.inf)

    def _free_slots(self) -> int:
        with self._mutex:
            return self._concurrency - len(self._running) - len(self._ready)

    def _check_stop(self) -> None:
        if self._stop and self._stop.is_set():
            self._stop_taking()

    def _stop_taking(self) -> None:
        self._taker.stop()
        with self._mutex:
            self._changed.set()

    def _fail(self, error: BaseException) -> None:
        self._error = self._error or error
        self._stop_taking()

    def _accept(self, jobs: list[AnyJob]) -> None:
        with self._mutex:
            self._ready += jobs
            self._advance()

    def _advance(self) -> None:
        """Starts whatever can start. The caller holds the mutex."""
        while self._ready and len(self._running) < self._concurrency:
            job = self._ready.popleft()
            if not job._lease.has_ended:
                self._running[job] = self._pool.start(self._handle(job), partial(self._note_end, job))
        if self._ended and not self._is_finishing:
            self._pool.start(self._finish(), self._note_finish)
            self._is_finishing = True
        self._changed.set()

    async def _handle(self, job: AnyJob) -> None:
        alarm = self._job_timeout and self._runtime.call_at(monotonic() + self._job_timeout, partial(self._time_out, job))
        failure = None
        try:
            job.payload = self._queue._space.payload(job._taken.id, job._taken.payload)
            await self._runtime.call_back(self._handler, job)
        except BaseException as error:
            failure = describe(error)
            if isinstance(error, (KeyboardInterrupt, SystemExit)):
                self._fail(error)
            elif isinstance(error, Exception):
                log.warning("job %r of queue %r failed in attempt %d", job.id, self._queue._name, job.attempt, exc_info=True)
        if alarm:
            self._runtime.timer.cancel(alarm)
        self._report(job, failure)

    def _time_out(self, job: AnyJob) -> None:
        """A thread cannot be stopped, so the job does not wait for its handler. The slot does."""
        with self._mutex:
            if not job._is_reported:
                log.warning("job %r of queue %r timed out in attempt %d", job.id, self._queue._name, job.attempt)
                self._report(job, f"the handler did not return within {self._job_timeout:g} s")
                self._interrupt(job)
                self._advance()

    def _report(self, job: AnyJob, failure: str | None) -> None:
        """Only a job's first outcome counts."""
        with self._mutex:
            if not job._is_reported:
                job._is_reported = True
                job._failure = failure
                if job._is_committed:
                    job._lease.end_if_private()
                else:
                    self._ended.append(job)

    def _note_end(self, job: AnyJob) -> None:
        with self._mutex:
            if not job._is_reported:
                self._report(job, "the handler was cancelled before it started")
            del self._running[job]
            self._advance()

    def _interrupt_lost(self) -> None:
        """A committed job needs its claim no longer, and will not run again."""
        with self._mutex:
            for job in list(self._running):
                if job._lease.has_ended and not job._is_committed:
                    self._interrupt(job)

    def _interrupt(self, job: AnyJob) -> None:
        """Cancels the handler once, so that it can clean up."""
        if not job._is_interrupted:
            job._is_interrupted = True
            job.interrupted.set()
            self._running[job]()

    async def _finish(self) -> None:
        """Sends one Finish. A claim can end only once, so the jobs of a failed call simply join the next one."""
        with self._mutex:
            jobs = [job for job in self._ended[:MAX_CLAIMS] if not job._lease.has_ended]
            del self._ended[:MAX_CLAIMS]
        if not jobs:
            return
        request = self._queue._finish_request([kv.JobResult(name=job._taken.name, token=job.token, error=job._failure) for job in jobs])
        try:
            await self._transport.write("Queue/Finish", request, Retry(monotonic() + WAIT_SECONDS, "write"))
        except Exception as error:
            if await self._may_repeat_after(error):
                with self._mutex:
                    self._ended += jobs
                return
        for job in jobs:
            job._lease.end_if_private()

    def _note_finish(self) -> None:
        with self._mutex:
            self._is_finishing = False
            self._advance()

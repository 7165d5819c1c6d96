"""The runtime of the client for asyncio."""

from __future__ import annotations

import asyncio
import inspect
import math
import os
import socket
import weakref
from collections.abc import Callable
from typing import Any, Literal

import grpc

from ._errors import Error
from ._forks import PARENT, forks
from ._runtime import CallFailed, Job, Options, seconds_until


def wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done() and not waiter.get_loop().is_closed():
        waiter.set_result(None)


class TaskSignal:
    """Unlike `asyncio.wait_for`, it needs no task for a timeout, and never swallows a cancellation."""

    def __init__(self) -> None:
        self._is_set = False
        self._waiters: set[asyncio.Future[None]] = set()

    def set(self) -> None:
        self._is_set = True
        for waiter in self._waiters:
            wake(waiter)

    def is_set(self) -> bool:
        return self._is_set

    async def wait_until(self, deadline: float) -> bool:
        if not self._is_set:
            loop = asyncio.get_running_loop()
            waiter = loop.create_future()
            self._waiters.add(waiter)
            timer = loop.call_later(seconds_until(deadline), wake, waiter)
            try:
                await waiter
            finally:
                timer.cancel()
                self._waiters.remove(waiter)
        return self._is_set


class TaskEvent(asyncio.Event):
    def __init__(self, is_due: Callable[[], bool]) -> None:
        super().__init__()
        self._is_due = is_due

    def is_set(self) -> bool:
        return super().is_set() or self._is_due()

    async def wait(self) -> Literal[True]:
        return self.is_set() or await super().wait()


class Tasks:
    has_event_loop = True

    def __init__(self) -> None:
        self._process = 0
        self._loop: asyncio.AbstractEventLoop | None = None
        # A loop refers to its tasks only weakly.
        self._tasks: set[asyncio.Task[None]] = set()

    def signal(self) -> TaskSignal:
        return TaskSignal()

    def event(self, is_due: Callable[[], bool]) -> asyncio.Event:
        return TaskEvent(is_due)

    def claim(self) -> None:
        if not self._loop:
            self._loop = asyncio.get_running_loop()
            self._process = os.getpid()

    def foreign_owner(self) -> str:
        if not self._loop:
            return ""
        if self._process != os.getpid():
            return PARENT
        return "" if asyncio._get_running_loop() in (self._loop, None) else "another event loop"

    def abandon(self, state: object) -> None:
        if self._process != os.getpid():
            forks.inherited.append(state)
        elif self._loop and self._loop.is_running():
            raise Error("this client is in use on another thread's event loop: create one for each loop")

    def caller(self) -> object:
        return asyncio.current_task()

    def spawn(self, name: str, job: Job) -> None:
        self._start(name, job)

    async def finish(self, job: Job, seconds: float) -> None:
        task = self._start("cleanup", job)
        # If the caller gives up, nobody is interested in the job's error.
        task.add_done_callback(lambda _: task.cancelled() or task.exception())
        await asyncio.wait([task], timeout=None if seconds == math.inf else seconds)
        if task.done():
            task.result()

    async def call_back(self, callback: Callable[..., object], *arguments: object) -> None:
        if inspect.isawaitable(result := callback(*arguments)):
            await result

    async def resolve(self, host: str) -> list[Any]:
        return await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)

    def channel(self, owner: object, target: str, credentials: grpc.ChannelCredentials | None, options: Options) -> grpc.aio.Channel:
        forks.check(is_asyncio=True)
        channel = grpc.aio.secure_channel(target, credentials, options) if credentials else grpc.aio.insecure_channel(target, options)
        weakref.finalize(owner, self._close_soon, channel).atexit = False
        return channel

    async def close(self, channels: list[Any]) -> None:
        for channel in channels:
            await channel.close()
        # Otherwise a loop that closes next would complain of pending tasks.
        if others := self._tasks - {asyncio.current_task()}:
            await asyncio.wait(others, timeout=0.5)

    async def call(self, method: Any, request: Any, timeout: float, metadata: Any) -> Any:
        call = method(request, timeout=timeout, metadata=metadata)
        await self._outlast(call, call)
        return await call

    def open_stream(self, method: Any, request: Any, metadata: Any) -> Any:
        return method(request, metadata=metadata)

    async def read(self, stream: Any) -> Any:
        reading = asyncio.ensure_future(stream.read())
        reading.add_done_callback(lambda _: reading.cancelled() or reading.exception())
        await self._outlast(reading, stream)
        message = reading.result()
        return None if message is grpc.aio.EOF else message

    def begin(self, method: Any, request: Any, timeout: float) -> Any:
        return method(request, timeout=timeout)

    async def code(self, call: Any) -> Any:
        return await call.code()

    async def _outlast(self, work: Any, call: Any) -> None:
        """grpcio raises `CancelledError` for a call that this package cancels. The application must not take that for its own."""
        waiter = asyncio.get_running_loop().create_future()
        work.add_done_callback(lambda _: wake(waiter))
        try:
            await waiter
        except asyncio.CancelledError:
            call.cancel()
            raise
        if work.cancelled():
            raise CallFailed(grpc.StatusCode.CANCELLED)

    def _start(self, name: str, job: Job) -> asyncio.Task[None]:
        task = asyncio.create_task(job, name=f"swiftwater-{name}")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _close_soon(self, channel: grpc.aio.Channel) -> None:
        if self._loop and self._loop.is_running() and self._process == os.getpid():
            self._loop.call_soon_threadsafe(lambda: self.spawn("cleanup", channel.close()))

"""The runtime of the blocking client."""

from __future__ import annotations

import copy
import functools
import importlib
import math
import os
import queue
import socket
import sys
import threading
import traceback
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, cast

import grpc

from ._clock import Timer, grpc_timeout
from ._errors import Error
from ._forks import PARENT, forks, uses_gevent
from ._runtime import Job, Options, T, seconds_until


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("a coroutine of the blocking client was suspended")


def enter_grpc(function: Callable[..., T], *arguments: object) -> T:
    """Ctrl-C inside `Condition.__enter__` or `__exit__` leaves a lock of grpcio's held. Other threads would then hang."""
    try:
        return function(*arguments)
    except (KeyboardInterrupt, SystemExit) as interrupt:
        for frame, _ in traceback.walk_tb(interrupt.__traceback__):
            condition = frame.f_locals.get("self")
            if isinstance(condition, threading.Condition) and frame.f_code.co_name in ("__enter__", "__exit__"):
                # The lock is reentrant, so it refuses unless this thread holds it.
                with suppress(RuntimeError):
                    condition.release()
        raise


class ThreadSignal:
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    def is_set(self) -> bool:
        return self._event.is_set()

    async def wait_until(self, deadline: float) -> bool:
        return self._event.wait(seconds_until(deadline))


class ThreadEvent(threading.Event):
    def __init__(self, is_due: Callable[[], bool]) -> None:
        super().__init__()
        self._is_due = is_due

    def is_set(self) -> bool:
        return super().is_set() or self._is_due()

    def wait(self, timeout: float | None = None) -> bool:
        return self.is_set() or super().wait(timeout) or self.is_set()


class ThreadPool:
    """It reuses threads, which keeps an application's thread-local connections. Unlike an executor's, they do not delay an exit."""

    def __init__(self, spawn: Callable[[Job], None]) -> None:
        self._spawn = spawn
        self._jobs: queue.SimpleQueue[tuple[Job, Callable[[], None]] | None] = queue.SimpleQueue()
        self._idle = threading.Semaphore(0)

    def start(self, job: Job, on_end: Callable[[], None]) -> Callable[[], object]:
        if not self._idle.acquire(blocking=False):
            self._spawn(self._serve())
        self._jobs.put((job, on_end))
        return lambda: None

    def close(self) -> None:
        self._jobs.put(None)

    async def _serve(self) -> None:
        while item := self._jobs.get():
            job, on_end = item
            try:
                await job
            finally:
                on_end()
            self._idle.release()
        self.close()


@functools.cache
def adapt_to_gevent() -> None:
    """Otherwise grpcio blocks every greenlet while it waits, and its streams wait for ever."""
    importlib.import_module("grpc.experimental.gevent").init_gevent()


class Threads:
    has_event_loop = False

    def __init__(self) -> None:
        self._process = os.getpid()
        self._uses_gevent = uses_gevent()
        if self._uses_gevent:
            adapt_to_gevent()
        self.timer = Timer()

    def signal(self) -> ThreadSignal:
        return ThreadSignal()

    def event(self, is_due: Callable[[], bool]) -> threading.Event:
        return ThreadEvent(is_due)

    def claim(self) -> None:
        pass

    def foreign_owner(self) -> str:
        if self._process != os.getpid():
            return PARENT
        return "" if self._uses_gevent == uses_gevent() else "the threads that existed before gevent patched them"

    def abandon(self, state: object) -> None:
        forks.inherited.append(state)

    def caller(self) -> object:
        return threading.get_ident()

    def is_running(self) -> bool:
        return True

    def spawn(self, name: str, job: Job) -> None:
        self._start(name, job)

    def pool(self, name: str) -> ThreadPool:
        return ThreadPool(functools.partial(self.spawn, name))

    def call_at(self, deadline: float, action: Callable[[], None]) -> int:
        return self.timer.at(deadline, action)

    async def yield_turn(self) -> None:
        pass

    async def finish(self, job: Job, seconds: float) -> None:
        if seconds == math.inf:
            return await job
        try:
            thread = self._start("cleanup", job)
        except RuntimeError:
            # Some versions of Python start no thread in `atexit` handlers.
            return await job
        thread.join(seconds)

    async def call_back(self, callback: Callable[..., object], *arguments: object) -> None:
        callback(*arguments)

    async def resolve(self, host: str) -> list[Any]:
        return socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)

    def channel(self, owner: object, target: str, credentials: grpc.ChannelCredentials | None, options: Options) -> grpc.Channel:
        forks.check(is_asyncio=False)
        channel = grpc.secure_channel(target, credentials, options) if credentials else grpc.insecure_channel(target, options)
        forks.channels.add(channel)
        return channel

    async def close(self, channels: list[Any]) -> None:
        async def close_all() -> None:
            for channel in channels:
                channel.close()

        self.timer.close()
        # A channel waits for its calls to return. In a signal handler, one of those may be further up the stack.
        await self.finish(close_all(), 1)

    async def call(self, method: Any, request: Any, timeout: float, metadata: Any) -> Any:
        forks.begin_call()
        try:
            return enter_grpc(method, request, grpc_timeout(timeout), metadata)
        finally:
            forks.end_call()

    def stream_method(self, channel: Any, path: str, encode: Any, decode: Any) -> Any:
        method = channel.unary_stream(path, encode, decode)
        if type(method).__module__ == "grpc._channel":
            return method
        # OpenTelemetry's instrumentation turns such a stream into a generator, which cannot be cancelled. It leaves a bidirectional one
        # intact, which is the same on the wire, but costs a thread for the request.
        bidirectional = channel.stream_stream(path, encode, decode)
        return lambda request, timeout, metadata: bidirectional(iter([copy.copy(request)]), timeout, metadata)

    def open_stream(self, method: Any, request: Any, metadata: Any) -> Any:
        if (patcher := sys.modules.get("eventlet.patcher")) and patcher.is_monkey_patched("thread"):
            raise Error("grpcio's streams hang under eventlet: use gevent, threads or swiftwater.aio")
        return enter_grpc(method, request, None, metadata)

    async def read(self, stream: Any) -> Any:
        return enter_grpc(next, stream, None)

    def begin(self, method: Any, request: Any, timeout: float) -> Any:
        return method.future(request, grpc_timeout(timeout))

    async def code(self, call: Any) -> Any:
        return call.code()

    def _start(self, name: str, job: Job) -> threading.Thread:
        thread = threading.Thread(target=run, args=[job], name=f"swiftwater-{name}", daemon=True)
        thread.start()
        return thread

"""The runtime of the blocking client."""

from __future__ import annotations

import functools
import importlib
import math
import os
import socket
import sys
import threading
from collections.abc import Callable, Coroutine
from typing import Any, cast

import grpc

from ._runtime import INHERITED, PARENT, Job, Options, T, seconds_until


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("a coroutine of the blocking client was suspended")


class ThreadSignal:
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    def is_set(self) -> bool:
        return self._event.is_set()

    async def wait_until(self, deadline: float) -> bool:
        return self._event.wait(seconds_until(deadline))


def adapt_to_gevent() -> None:
    """Otherwise grpcio blocks every greenlet while it waits, and its streams wait for ever."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey and monkey.is_module_patched("threading"):
        init_gevent_once()


@functools.cache
def init_gevent_once() -> None:
    importlib.import_module("grpc.experimental.gevent").init_gevent()


class Threads:
    def __init__(self) -> None:
        adapt_to_gevent()
        self._process = 0

    def signal(self) -> ThreadSignal:
        return ThreadSignal()

    def event(self) -> threading.Event:
        return threading.Event()

    def claim(self) -> None:
        if not self._process:
            self._process = os.getpid()

    def foreign_owner(self) -> str:
        return "" if self._process in (0, os.getpid()) else PARENT

    def abandon(self, state: object) -> None:
        INHERITED.append(state)

    def caller(self) -> object:
        return threading.get_ident()

    def spawn(self, name: str, job: Job) -> None:
        self._start(name, job)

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
        return grpc.secure_channel(target, credentials, options) if credentials else grpc.insecure_channel(target, options)

    async def close(self, channels: list[Any]) -> None:
        async def close_all() -> None:
            for channel in channels:
                channel.close()

        # A channel waits for its calls to return. In a signal handler, one of those may be further up the stack.
        await self.finish(close_all(), 1)

    async def call(self, method: Any, request: Any, timeout: float, metadata: Any) -> Any:
        return method(request, timeout, metadata)

    async def read(self, stream: Any) -> Any:
        return next(stream, None)

    def begin(self, method: Any, request: Any, timeout: float) -> Any:
        return method.future(request, timeout)

    async def code(self, call: Any) -> Any:
        return call.code()

    def _start(self, name: str, job: Job) -> threading.Thread:
        thread = threading.Thread(target=run, args=[job], name=f"swiftwater-{name}", daemon=True)
        thread.start()
        return thread

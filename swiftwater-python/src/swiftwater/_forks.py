"""Keeps a forked child from using a grpcio that cannot work there.

A child inherits no threads, so it lacks the one that polls for `grpc.aio`. And before version 1.80, a child that was forked during a call
shares its parent's poller: its own calls hang, and can crash the parent.

Later versions fail the inherited calls in the child, and wake the threads that were polling for them. The records of those threads are on
their stacks, which the child has reused by then, so it may crash. Therefore no thread of this package polls during a fork.
"""

from __future__ import annotations

import os
import sys
import threading
import time
import weakref
from contextlib import suppress
from typing import Any

import grpc

from ._clock import monotonic
from ._errors import Error

PARENT = "the process that existed before the fork"
IS_OLD_GRPCIO = [int(part) for part in grpc.__version__.split(".")[:2]] < [1, 80]
# With this setting, grpcio pauses its threads itself.
HAS_FORK_SUPPORT = os.environ.get("GRPC_ENABLE_FORK_SUPPORT", "").lower() in ("1", "true", "yes")
# A fork waits at most this long for the calls in progress, and for each polling thread.
PAUSE_SECONDS = 1


def uses_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and monkey.is_module_patched("threading")


def pause_poller(channel: Any, resumed: threading.Event) -> None:
    """The polling thread also runs the callbacks of the channel's calls, so a callback that waits keeps it from polling."""
    def wait() -> None:
        paused.set()
        resumed.wait(10 * PAUSE_SECONDS)

    paused = threading.Event()
    # A call that has ended already takes no callback.
    for _ in range(10):
        call = channel.unary_unary("/grpc.health.v1.Health/Check").future(b"", wait_for_ready=True)
        if call.add_callback(wait):
            call.cancel()
            paused.wait(PAUSE_SECONDS)
            return


class Forks:
    def __init__(self) -> None:
        # Of the blocking client: its channels, and one item for each unary call in progress.
        self.channels: weakref.WeakSet[Any] = weakref.WeakSet()
        self.calls: list[None] = []
        # The state of a parent process. Collecting it would close channels that only the parent may touch.
        self.inherited: list[object] = []
        self._has_used_asyncio = False
        self._has_poller = False
        self._has_lost_poller = False
        self._shares_poller = False
        # For each thread that is forking, the event that ends the pause.
        self._pauses: dict[int, threading.Event] = {}

    def check(self, is_asyncio: bool) -> None:
        self._has_used_asyncio |= is_asyncio
        if is_asyncio and self._has_lost_poller:
            raise Error("grpcio's asyncio calls cannot work after a fork if the parent has made any: "
                        "use the blocking client in the parent, or start workers with the method 'spawn'")
        if self._shares_poller:
            raise Error(f"grpcio {grpc.__version__} cannot work in a process that was forked during a call, a watch or a lock: "
                        "install grpcio 1.80 or later, or start workers with the method 'spawn'")

    def begin_call(self) -> None:
        """A unary call polls in its own thread, so it waits for other threads' forks."""
        self.calls.append(None)
        if self._pauses and threading.get_ident() not in self._pauses:
            self.calls.pop()
            for resumed in list(self._pauses.values()):
                resumed.wait(10 * PAUSE_SECONDS)
            self.calls.append(None)

    def end_call(self) -> None:
        # After a fork in a signal handler, the child has forgotten the call.
        with suppress(IndexError):
            self.calls.pop()

    def before(self) -> None:
        targets = [getattr(thread, "_target", None) for thread in threading.enumerate()]
        self._has_poller = any(getattr(target, "__name__", "") == "_poll_wrapper" for target in targets)
        if IS_OLD_GRPCIO or HAS_FORK_SUPPORT or uses_gevent():
            return
        resumed = self._pauses.setdefault(threading.get_ident(), threading.Event())
        deadline = monotonic() + PAUSE_SECONDS
        while self.calls and monotonic() < deadline:
            time.sleep(0.001)
        for channel in list(self.channels):
            # The channel may be closed.
            with suppress(ValueError):
                pause_poller(channel, resumed)

    def after_in_parent(self) -> None:
        if resumed := self._pauses.pop(threading.get_ident(), None):
            resumed.set()

    def after_in_child(self) -> None:
        self._has_lost_poller |= self._has_poller
        if IS_OLD_GRPCIO:
            self._has_lost_poller |= self._has_used_asyncio
            # These versions are final, so their private fields cannot change. An interceptor's channel wraps a plain one.
            plain = [channel if hasattr(channel, "_call_state") else channel._channel for channel in self.channels]
            has_streams = any(channel._call_state.managed_calls for channel in plain)
            self._shares_poller |= self._has_poller or has_streams or bool(self.calls)
        self.channels = weakref.WeakSet()
        self.calls.clear()
        self._pauses.clear()


forks = Forks()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=forks.before, after_in_parent=forks.after_in_parent, after_in_child=forks.after_in_child)

"""Keeps a forked child from using a grpcio that cannot work there.

A child inherits no threads, so it lacks the one that polls for `grpc.aio`. And before version 1.80, a child that was forked during a call
shares its parent's poller: its own calls hang, and can crash the parent.
"""

from __future__ import annotations

import os
import threading
import weakref
from typing import Any

import grpc

from ._errors import Error

PARENT = "the process that existed before the fork"
IS_OLD_GRPCIO = [int(part) for part in grpc.__version__.split(".")[:2]] < [1, 80]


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

    def check(self, is_asyncio: bool) -> None:
        self._has_used_asyncio |= is_asyncio
        if is_asyncio and self._has_lost_poller:
            raise Error("grpcio's asyncio calls cannot work after a fork if the parent has made any: "
                        "use the blocking client in the parent, or start workers with the method 'spawn'")
        if self._shares_poller:
            raise Error(f"grpcio {grpc.__version__} cannot work in a process that was forked during a call, a watch or a lock: "
                        "install grpcio 1.80 or later, or start workers with the method 'spawn'")

    def before(self) -> None:
        targets = [getattr(thread, "_target", None) for thread in threading.enumerate()]
        self._has_poller = any(getattr(target, "__name__", "") == "_poll_wrapper" for target in targets)

    def after_in_child(self) -> None:
        self._has_lost_poller |= self._has_poller
        if IS_OLD_GRPCIO:
            self._has_lost_poller |= self._has_used_asyncio
            # These versions are final, so their private fields cannot change.
            has_streams = any(channel._call_state.managed_calls for channel in self.channels)
            self._shares_poller |= self._has_poller or has_streams or bool(self.calls)


forks = Forks()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=forks.before, after_in_child=forks.after_in_child)

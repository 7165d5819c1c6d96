"""Clocks and a timer that an application's tests cannot replace, as freezegun, time-machine and `mock.patch` do with the usual ones."""

from __future__ import annotations

import functools
import heapq
import itertools
import logging
import math
import sys
import threading
import time
from collections.abc import Callable

# `monotonic` also counts a suspend, during which leases and sessions expire. `time.monotonic` does that only on Windows.
if sys.platform == "win32":
    monotonic = functools.partial(time.monotonic)
    wall_clock = functools.partial(time.time)
else:
    monotonic = functools.partial(time.clock_gettime, getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
    wall_clock = functools.partial(time.clock_gettime, time.CLOCK_REALTIME)

# Linux has this clock, but the module `time` does not name it.
CLOCK_REALTIME_COARSE = 5
# A thread's wait does not count a suspend, so the timer reads the clock at least this often.
TICK_SECONDS = 1
# An idle timer keeps its thread for this long.
LINGER_SECONDS = 5
log = logging.getLogger("swiftwater")


def grpc_timeout(seconds: float) -> float:
    """grpcio adds a timeout to `time.time()`, and compares the sum with the real date."""
    now = wall_clock()
    # time-machine replaces that clock too.
    if sys.platform == "linux" and "time_machine" in sys.modules:
        now = time.clock_gettime(CLOCK_REALTIME_COARSE)
    offset = now - time.time()
    return seconds + offset if abs(offset) > 0.05 else seconds


class Timer:
    """Runs actions at their deadlines, in one thread. An action must not block."""

    def __init__(self) -> None:
        self._actions: dict[int, Callable[[], object]] = {}
        # A heap of deadlines and alarms, which may include cancelled ones.
        self._due: list[tuple[float, int]] = []
        self._alarms = itertools.count(1)
        self._mutex = threading.RLock()
        self._changed = threading.Event()
        self._wakes_at = math.inf
        self._is_running = False
        self._linger = LINGER_SECONDS

    def start(self) -> None:
        with self._mutex:
            if not self._is_running:
                threading.Thread(target=self._run, name="swiftwater-timer", daemon=True).start()
                self._is_running = True

    def at(self, deadline: float, action: Callable[[], object]) -> int:
        """Returns an alarm, for `cancel`."""
        if deadline == math.inf:
            return 0
        with self._mutex:
            self.start()
            if len(self._due) > 2 * len(self._actions) + 100:
                self._due = sorted(each for each in self._due if each[1] in self._actions)
            alarm = next(self._alarms)
            self._actions[alarm] = action
            heapq.heappush(self._due, (deadline, alarm))
            if deadline < self._wakes_at:
                self._wakes_at = deadline
                self._changed.set()
        return alarm

    def cancel(self, alarm: int) -> None:
        self._actions.pop(alarm, None)

    def close(self) -> None:
        """From now on, the thread ends as soon as it is idle."""
        self._linger = 0
        self._changed.set()

    def _run(self) -> None:
        busy_at = monotonic()
        while True:
            with self._mutex:
                self._changed.clear()
                now = monotonic()
                if self._actions:
                    busy_at = now
                elif now >= busy_at + self._linger:
                    self._is_running = False
                    return
                due = self._take_due(now)
                self._wakes_at = min(now + TICK_SECONDS, self._due[0][0] if self._due else math.inf)
            for alarm in due:
                self._fire(alarm)
            self._changed.wait(max(0, self._wakes_at - monotonic()))

    def _take_due(self, now: float) -> list[int]:
        due = []
        while self._due and (self._due[0][0] <= now or self._due[0][1] not in self._actions):
            due.append(heapq.heappop(self._due)[1])
        return due

    def _fire(self, alarm: int) -> None:
        try:
            if action := self._actions.pop(alarm, None):
                action()
        except Exception:
            log.exception("a timer's action failed")

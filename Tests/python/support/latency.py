"""Waits that tests record without judging them. `scripts/test latency` compares them with their limits."""

import collections
import contextlib
import time

# Seconds, by description and limit.
WAITS = collections.defaultdict(list)
# For how long `serve` goes on after its count. The benchmark raises this.
extra_seconds = 0


@contextlib.contextmanager
def timed(what, limit):
    began = time.monotonic()
    yield
    WAITS[what, limit].append(time.monotonic() - began)


def serve(what, limit, ask, count, progress=lambda: None):
    """An innocent client asks `count` times. Returns the flood's `progress` at that point."""
    ask = timed(what, limit)(ask)
    for _ in range(count):
        ask()
    reached, until = progress(), time.monotonic() + extra_seconds
    while time.monotonic() < until:
        ask()
    return reached

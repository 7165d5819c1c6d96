"""What a client must finish before it closes its connections."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ._clock import monotonic
from ._runtime import Runtime

if TYPE_CHECKING:
    from ._transport import Transport

# Closing waits this long for pending writes.
GRACE_SECONDS = 2


@dataclass(frozen=True, eq=False)
class Cleanup:
    """Work for the closing of a client. Every `begin` runs before any `finish`, which gets a time limit and returns False in an outage."""

    begin: Callable[[], None]
    finish: Callable[[Transport, float], Awaitable[bool]]


class PendingWrites:
    """A `with` block counts as one write in progress."""

    def __init__(self, runtime: Runtime) -> None:
        # A list, because its changes are atomic.
        self._writes: list[None] = []
        self._is_draining = False
        self._drained = runtime.signal()
        # The time to finish is over, so a write that still waits for its turn is not sent.
        self.is_sealed = False

    def __enter__(self) -> None:
        self._writes.append(None)

    def __exit__(self, *_: object) -> None:
        self._writes.pop()
        if self._is_draining and not self._writes:
            self._drained.set()

    async def drain(self) -> None:
        self._is_draining = True
        try:
            if self._writes:
                await self._drained.wait_until(monotonic() + GRACE_SECONDS)
        finally:
            self.is_sealed = True

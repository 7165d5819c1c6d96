from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Generic

from ._errors import Unavailable
from ._runtime import Permits, Runtime, T


class Cached(Generic[T]):
    """A value that one caller fetches for all."""

    def __init__(self, runtime: Runtime, fetch: Callable[[float], Awaitable[T]]) -> None:
        self._runtime = runtime
        self._fetch = fetch
        self._value: T | None = None
        self._turn = Permits(runtime)

    async def get(self, deadline: float) -> T:
        while (value := self._value) is None:
            turn = self._turn
            if not await turn.acquire(deadline):
                raise Unavailable("no member served the call in time")
            try:
                if self._value is None and turn is self._turn:
                    value = await self._fetch(deadline)
                    self._value = value
                    # If the waiters went on one by one, their calls could not be gathered.
                    self._turn = Permits(self._runtime)
                    turn.release_all()
                    break
            finally:
                turn.release()
        return value

    def discard(self, value: T) -> None:
        if self._value is value:
            self._value = None

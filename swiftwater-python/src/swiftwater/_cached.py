from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Generic

from ._errors import Unavailable
from ._runtime import Permits, Runtime, T


class Cached(Generic[T]):
    """A value that one caller fetches for all."""

    def __init__(self, runtime: Runtime, fetch: Callable[[float], Awaitable[T]]) -> None:
        self._fetch = fetch
        self._value: T | None = None
        self._turn = Permits(runtime)

    async def get(self, deadline: float) -> T:
        if (value := self._value) is not None:
            return value
        if not await self._turn.acquire(deadline):
            raise Unavailable("no member served the call in time")
        try:
            if (value := self._value) is None:
                value = await self._fetch(deadline)
                self._value = value
            return value
        finally:
            self._turn.release()

    def discard(self, value: T) -> None:
        if self._value is value:
            self._value = None

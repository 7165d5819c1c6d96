from __future__ import annotations

import logging
from collections.abc import Callable, Generator
from typing import Any, TypeVar

from ._clock import monotonic
from ._errors import Unavailable
from ._runtime import Permits
from ._transport import Transport

H = TypeVar("H", bound="Handle")
log = logging.getLogger("swiftwater")


class Handle:
    """Something that starts when it is awaited, or with an `async with` block, which also ends it."""

    def __init__(self, transport: Transport, timeout: float | None = None) -> None:
        self._transport = transport
        # For the start.
        self._timeout = transport.seconds(timeout)
        self._has_started = False
        self._starting = Permits(transport.runtime)

    def __await__(self: H) -> Generator[Any, None, H]:
        return self._started().__await__()

    async def __aenter__(self: H) -> H:
        return await self._started()

    async def _started(self: H) -> H:
        if self._has_started:
            return self
        self._transport.check_usable()
        if not await self._starting.acquire(monotonic() + self._timeout):
            raise Unavailable("no member served the call in time")
        try:
            if not self._has_started:
                await self._start()
                self._has_started = True
        finally:
            self._starting.release()
        return self

    async def _start(self) -> None:
        raise NotImplementedError

    async def _call_back(self, callback: Callable[..., object], *arguments: object) -> None:
        try:
            await self._transport.runtime.call_back(callback, *arguments)
        except Exception:
            log.exception("a callback failed")

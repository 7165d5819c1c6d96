"""A stream that outlasts its member: the basis of watches and of the wait for a lock."""

from __future__ import annotations

import math
from typing import Any

import grpc

from ._clock import monotonic
from ._connection import Stream
from ._errors import Error
from ._retry import ATTEMPT_SECONDS, BROKEN, Retry, is_overload
from ._transport import Transport


class Feed:
    """After a break, it sends `request` again, with the content that the request has by then."""

    def __init__(self, transport: Transport, name: str, request: Any, until: float) -> None:
        self.until = until
        self.stream: Stream | None = None
        # The last stream has ended, and no later one has answered.
        self.is_broken = False
        self.is_stopped = False
        self._transport = transport
        self._name = name
        self._request = request
        self._retry = Retry(until)

    @property
    def is_over(self) -> bool:
        return self.is_stopped or self._transport.closed.is_set() or monotonic() >= self.until

    async def connect(self, deadline: float) -> Any:
        """Returns the first message of a new stream, or None if the stream ends without one."""
        async def read_first(stream: Stream) -> Any:
            self.stream = stream
            try:
                return await self._take(stream, -math.inf if self.is_stopped else deadline)
            except grpc.RpcError:
                # The member is not at fault, so the client must not leave it.
                if self.is_stopped:
                    raise Error("the call was given up") from None
                raise

        self._retry.deadline = deadline
        return await self._transport.stream(self._name, self._request, self._retry, read_first)

    async def read(self, timeout: float | None = None) -> Any:
        """Returns the next message, or None after a break. Raises `Unavailable` if it cannot connect within the timeout."""
        if not (stream := self.stream):
            return await self.connect(min(self.until, monotonic() + self._transport.seconds(timeout)))
        try:
            return await self._take(stream, self.until)
        except grpc.RpcError as error:
            # After another error, such as an expired token, the next connection shows whether it is final.
            is_conclusive = error.code().name in (*BROKEN, "NOT_FOUND") or is_overload(error)
            if is_conclusive and not self.is_over:
                self._retry.deadline = self.until
                await self._transport.recover(error, stream.connection.name, stream.connection, self._retry)
            return None

    def forget_failures(self, keeps_patience: bool = False) -> None:
        self._retry = Retry(self.until, patience=self._retry.patience if keeps_patience else ATTEMPT_SECONDS)

    def drop(self) -> None:
        if stream := self.stream:
            self.stream = None
            self.is_broken = True
            stream.call.cancel()

    def stop(self) -> None:
        """Another thread or task may be waiting in `read`."""
        self.is_stopped = True
        self._retry.deadline = -math.inf
        if (stream := self.stream) and not self._transport.runtime.foreign_owner():
            stream.call.cancel()

    async def _take(self, stream: Stream, until: float) -> Any:
        try:
            message = await stream.read(until)
        except BaseException:
            # This includes a KeyboardInterrupt or a cancellation, which may have lost a message.
            self.drop()
            raise
        if message is None:
            self.drop()
        else:
            self.is_broken = False
        return message

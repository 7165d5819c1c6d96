"""All that differs between the blocking client and that for asyncio.

Both clients run the same coroutines. With `Threads`, an `await` blocks and never suspends, so `run` needs no event loop.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Protocol, TypeVar

import grpc

from ._clock import Timer, monotonic

T = TypeVar("T")
Job = Coroutine[Any, Any, None]
Options = list[tuple[str, Any]]


class Signal(Protocol):
    def set(self) -> None: ...

    def is_set(self) -> bool: ...

    async def wait_until(self, deadline: float) -> bool:
        """Returns whether the signal is set."""


class Pool(Protocol):
    """Runs any number of coroutines side by side."""

    def start(self, job: Job, on_end: Callable[[], None]) -> Callable[[], object]:
        """Returns a function that cancels the job, if it is a task. `on_end` is called even if the job never began."""

    def close(self) -> None:
        """Lets idle threads end."""


class Runtime(Protocol):
    has_event_loop: bool
    timer: Timer

    def signal(self) -> Signal: ...

    def event(self, is_due: Callable[[], bool]) -> Any:
        """A `threading.Event` or an `asyncio.Event`, for the application. It also counts as set while `is_due()` is true."""

    def claim(self) -> None:
        """The first call binds the runtime to the caller's process and event loop."""

    def foreign_owner(self) -> str:
        """Empty if the caller may use this runtime. Otherwise it says who has claimed it."""

    def abandon(self, state: object) -> None:
        """Called before the client replaces the state of another owner. Raises if that owner is still using it."""

    def caller(self) -> object:
        """The current thread or task."""

    def is_running(self) -> bool:
        """False while background work stands still, because its event loop does."""

    def spawn(self, name: str, job: Job) -> None: ...

    def pool(self, name: str) -> Pool: ...

    def call_at(self, deadline: float, action: Callable[[], None]) -> int:
        """Returns an alarm of `timer`. The action must not block."""

    async def yield_turn(self) -> None:
        """Lets the tasks run that are ready."""

    async def finish(self, job: Job, seconds: float) -> None:
        """Waits that long for a job, which then goes on in the background. Cancelling a task does not cancel the job."""

    async def call_back(self, callback: Callable[..., object], *arguments: object) -> None: ...

    async def resolve(self, host: str) -> list[Any]:
        """As `socket.getaddrinfo`."""

    def channel(self, owner: object, target: str, credentials: grpc.ChannelCredentials | None, options: Options) -> Any:
        """The channel closes when `owner` is collected."""

    async def close(self, channels: list[Any]) -> None: ...

    async def call(self, method: Any, request: Any, timeout: float, metadata: Any) -> Any: ...

    def stream_method(self, channel: Any, path: str, encode: Any, decode: Any) -> Any:
        """The method for `open_stream`."""

    def open_stream(self, method: Any, request: Any, metadata: Any) -> Any: ...

    async def read(self, stream: Any) -> Any:
        """The next message, or None at the end. With an event loop, it also reads the response of a unary call."""

    def begin(self, method: Any, request: Any, timeout: float) -> Any:
        """Starts a call, for `code` to judge once it is `done()`."""

    async def code(self, call: Any) -> Any: ...


class CallFailed(grpc.RpcError):
    """A failure that grpcio did not report itself."""

    def __init__(self, code: grpc.StatusCode, details: str = "", trailers: Iterable[Any] | None = None) -> None:
        self._code = code
        self._details = details
        self._trailers = tuple(trailers or ())

    def copy(self) -> CallFailed:
        """An exception collects a traceback, so tasks must not share one."""
        return CallFailed(self._code, self._details, self._trailers)

    def code(self) -> grpc.StatusCode:
        return self._code

    def details(self) -> str:
        return self._details

    def trailing_metadata(self) -> tuple[Any, ...]:
        return self._trailers


def seconds_until(deadline: float) -> float:
    return min(max(0, deadline - monotonic()), threading.TIMEOUT_MAX)


class Permits:
    """A semaphore that serves its waiters in order. A waiter that gives up passes its turn on."""

    def __init__(self, runtime: Runtime, count: int = 1) -> None:
        self._runtime = runtime
        self._free = count
        self._waiting: dict[Signal, None] = {}
        # Every mutex of this package is reentrant, because a signal handler may close the client.
        self._mutex = threading.RLock()

    async def acquire(self, deadline: float) -> bool:
        with self._mutex:
            if self._free:
                self._free -= 1
                return True
            turn = self._runtime.signal()
            self._waiting[turn] = None
        try:
            await turn.wait_until(deadline)
        except BaseException:
            if self._stop_waiting(turn):
                self.release()
            raise
        return self._stop_waiting(turn)

    def release(self) -> None:
        with self._mutex:
            if self._waiting:
                turn = next(iter(self._waiting))
                del self._waiting[turn]
                turn.set()
            else:
                self._free += 1

    def release_all(self) -> None:
        """Adds a permit for each waiter."""
        with self._mutex:
            while self._waiting:
                self.release()

    def _stop_waiting(self, turn: Signal) -> bool:
        with self._mutex:
            self._waiting.pop(turn, None)
            return turn.is_set()

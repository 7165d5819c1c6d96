from __future__ import annotations

import threading

from ._clock import monotonic
from ._errors import Unavailable
from ._runtime import Permits, Runtime
from .v1 import kv_pb2


class Session:
    """Numbers writes, so that the cluster applies each one once (Raft dissertation 6.3)."""

    # The cluster remembers a session's newest 256 writes.
    WINDOW = 200
    # The cluster forgets a session after 30 minutes without a write. A write whose first response is lost then has an unknown outcome.
    IDLE_SECONDS = 25 * 60

    def __init__(self, runtime: Runtime, session_id: int) -> None:
        self._id = session_id
        self.used_at = monotonic()
        self._next = 1
        # Invariant: each sequence number from `_oldest` up to `_next` has taken one permit.
        self._oldest = 1
        self._room = Permits(runtime, self.WINDOW)
        self._ended: set[int] = set()
        self._mutex = threading.RLock()

    @property
    def may_expire(self) -> bool:
        return monotonic() >= self.used_at + self.IDLE_SECONDS

    async def begin(self, request_id: kv_pb2.RequestId, deadline: float) -> None:
        if not await self._room.acquire(deadline):
            raise Unavailable("earlier writes of this client are still unanswered")
        with self._mutex:
            request_id.session_id = self._id
            request_id.sequence = self._next
            request_id.lowest_awaited = self._oldest
            self._next += 1

    def end(self, request_id: kv_pb2.RequestId) -> None:
        with self._mutex:
            self._ended.add(request_id.sequence)
            while self._oldest in self._ended:
                self._ended.remove(self._oldest)
                self._oldest += 1
                self._room.release()

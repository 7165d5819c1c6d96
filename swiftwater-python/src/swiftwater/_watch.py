from __future__ import annotations

import logging
import math
import threading
from collections import deque
from time import monotonic

import grpc

from ._endpoint import Stream
from ._errors import Compacted, Error, Unavailable
from ._retry import ATTEMPT_SECONDS, BROKEN, Retry
from ._transport import Transport
from ._values import Change, decode_optional
from .v1 import kv_pb2 as kv

log = logging.getLogger("swiftwater")


class Watch:
    """An iterator of changes: in order, each once, through failovers and outages of any length. It may raise `Compacted`."""

    def __init__(self, transport: Transport, request: kv.WatchRequest, until: float = math.inf) -> None:
        self._transport = transport
        # Invariant: all changes before `from_revision` have entered `_complete`, and no others.
        self._request = request
        self._until = until
        self._complete: deque[Change] = deque()
        # A watch can resume only between revisions, so the parts of a large one wait here.
        self._partial: deque[Change] = deque()
        self._stream: Stream | None = None
        self._is_closed = False
        self._mutex = threading.Lock()
        self._retry = transport.retry()
        self._connect()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Change:
        with self._mutex:
            while not self._is_over():
                if self._complete:
                    return self._complete.popleft()
                try:
                    self._advance()
                except Error as error:
                    if self._is_over():
                        break
                    if not isinstance(error, Unavailable):
                        raise
                    log.warning("a watch is waiting for the cluster: %s", error)
            self.close()
            raise StopIteration

    def close(self) -> None:
        """Ends the iteration. Any thread may call it."""
        self._is_closed = True
        self._retry.deadline = -math.inf
        if stream := self._stream:
            stream.call.cancel()

    def _is_over(self) -> bool:
        return self._is_closed or self._transport.closed.is_set() or monotonic() >= self._until

    def _connect(self) -> None:
        self._partial.clear()
        retry = self._retry
        self._take(*self._transport.stream("KV/Watch", self._request, retry, lambda stream: (stream, stream.read(retry.deadline))))

    def _advance(self) -> None:
        stream = self._stream
        if stream is None:
            self._retry.deadline = min(self._until, monotonic() + self._transport.timeout)
            self._connect()
            return
        try:
            self._take(stream, stream.read(self._until))
        except grpc.RpcError as error:
            self._stream = None
            # After another error, such as an expired token, the next connection shows whether it is final.
            if error.code().name in BROKEN and not self._is_over():
                self._retry.deadline = self._until
                self._transport.recover(error, stream.endpoint, self._retry)
        except BaseException:
            # A KeyboardInterrupt may have lost a message.
            self._stream = None
            stream.call.cancel()
            raise

    def _take(self, stream: Stream, message: kv.WatchResponse | None) -> None:
        if message is None:
            self._stream = None
            return
        if message.compacted_revision:
            raise Compacted(f"revision {self._request.from_revision} is compacted: read the keys again, and watch from the next revision",
                            message.compacted_revision)
        self._stream = stream
        self._partial.extend(
            Change(each.key, decode_optional(each.value), each.revision, decode_optional(each.previous)) for each in message.changes)
        while self._partial and self._partial[0].revision <= message.revision:
            self._complete.append(self._partial.popleft())
        if message.revision >= self._request.from_revision:
            self._request.from_revision = message.revision + 1
            # On a slow link, the next large message needs as much patience as this one.
            is_large = message.ByteSize() > 32 << 10
            self._retry = Retry(self._until, patience=self._retry.patience if is_large else ATTEMPT_SECONDS)

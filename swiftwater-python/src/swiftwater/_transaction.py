"""Serializable transactions that retry: optimistic concurrency control, as in etcd's STM."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from time import monotonic
from typing import Any

from . import txn
from ._errors import Error, LockLost, Refused, Unavailable
from ._runtime import Permits, T
from ._transport import Transport
from ._values import Data, Entry, Listing, NewValue, Value, decode, decode_optional, select, to_bytes
from .v1 import kv_pb2 as kv


def contains(request: kv.RangeRequest, key: bytes) -> bool:
    if request.HasField("span"):
        return key >= request.span.start and (not request.span.end or key < request.span.end)
    return key.startswith(request.prefix)


class Transaction:
    """The argument of the function in `Client.atomically`. It reads at one revision, and sees its own writes.

    `set` and `delete` make no call: the writes are sent together when the function has returned.
    """

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        # 0 until the first read has chosen it.
        self._revision = 0
        self._first_read = Permits(transport.runtime)
        # By their encoding, so that a repeated read counts once.
        self._conditions: dict[bytes, kv.Comparison] = {}
        self._writes: dict[bytes, kv.Operation] = {}
        # The store no longer has the revision.
        self._is_outdated = False
        self._is_over = False

    async def get(self, key: Data) -> Value | None:
        """The value, or None for a missing key."""
        self._check_open()
        key = to_bytes(key)
        if write := self._writes.get(key):
            return decode_optional(write.set.value)

        def read() -> Awaitable[Any]:
            get = kv.Operation(get=kv.GetRequest(key=key, at_revision=self._revision))
            # Unlike a `GetResponse`, the response of a transaction has the store's revision.
            return self._transport.call("KV/Transact", kv.TransactRequest(operations=[get]))

        found = (await self._read(read)).results[0].get
        self._require(txn.revision(key, "==", found.revision))
        return decode_optional(found.value)

    async def range(self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None, limit: int = 0) -> Listing:
        """As `Client.range`. An entry that this transaction has written has 0 for its revisions and version."""
        self._check_open()
        keys = select(prefix, start, end)
        request = kv.RangeRequest(**keys, limit=limit)
        own = {key: write for key, write in self._writes.items() if contains(request, key)}
        if limit:
            request.limit += sum(write.HasField("delete") for write in own.values())

        def read() -> Awaitable[Listing]:
            request.at_revision = self._revision
            return self._transport.range(request)

        listing: Listing = await self._read(read)
        entries = [entry for entry in listing if entry.key not in own]
        entries += [Entry(key, decode(write.set.value), 0, 0, 0, write.set.lease) for key, write in own.items() if write.HasField("set")]
        listing[:] = sorted(entries, key=lambda entry: entry.key)[:limit or None]
        if limit and len(listing) == limit:
            # Keys after the last entry cannot change the result.
            keys = select(None, request.prefix or request.span.start, listing[-1].key)
        # This condition sees keys that enter the range. Only a key's own condition sees its deletion.
        self._require(kv.Comparison(**keys, relation="LESS", modified=self._revision + 1))
        for entry in listing:
            if entry.key not in own:
                self._require(txn.revision(entry.key, "==", entry.revision))
        return listing

    def set(self, key: Data, value: NewValue, *, ttl: float | None = None, lease: txn._Lease | int | None = None) -> None:
        self._check_open()
        self._writes[to_bytes(key)] = txn.set(key, value, ttl=ttl, lease=lease)

    def delete(self, key: Data) -> None:
        self._check_open()
        self._writes[to_bytes(key)] = txn.delete(key)

    def _check_open(self) -> None:
        if self._is_over:
            raise Error("this transaction has ended: use it only until the function given to `atomically` returns")

    def _require(self, condition: kv.Comparison) -> None:
        self._conditions[condition.SerializeToString()] = condition

    async def _read(self, read: Callable[[], Awaitable[Any]]) -> Any:
        if not self._revision:
            # Concurrent reads wait for the revision of the first.
            if not await self._first_read.acquire(monotonic() + self._transport.timeout):
                raise Unavailable("no member served the call in time")
            try:
                if not self._revision:
                    response = await read()
                    self._revision = response.revision
                    return response
            finally:
                self._first_read.release()
        try:
            return await read()
        except Refused as error:
            self._is_outdated |= error.code == "OUT_OF_RANGE"
            raise

    @contextmanager
    def _running(self) -> Iterator[None]:
        """An outdated run is repeated, whether the function passes the error on, replaces it or ignores it."""
        try:
            yield
        except Exception:
            if not self._is_outdated:
                raise
        finally:
            self._is_over = True

    async def _commit(self, fence: kv.Comparison | None) -> bool:
        """Returns False if the function must run again."""
        if self._is_outdated:
            return False
        # Reads of one revision are serializable as they are.
        if not self._writes and fence is None:
            return True
        request = kv.TransactRequest(compare=self._conditions.values(), operations=self._writes.values())
        if fence is None:
            return bool((await self._transport.write("KV/Transact", request)).succeeded)
        if self._writes:
            fenced = kv.TransactRequest(compare=[fence], operations=[kv.Operation(transact=request)])
            response = await self._transport.write("KV/Transact", fenced)
        else:
            response = await self._transport.call("KV/Transact", kv.TransactRequest(compare=[fence]))
        if not response.succeeded:
            raise LockLost(f"the fence on {fence.key!r} failed, so the transaction wrote nothing: acquire the lock again")
        return all(result.transact.succeeded for result in response.results)


async def atomically(transport: Transport, function: Callable[[Transaction], Awaitable[T]], fence: kv.Comparison | None) -> T:
    if fence is not None and not isinstance(fence, kv.Comparison):
        raise TypeError(f"fence must be a condition, such as `lock.fence`, not {type(fence).__name__}")
    transport.check_usable()
    deadline = monotonic() + transport.timeout
    conflicts = 0
    while True:
        began = monotonic()
        transaction = Transaction(transport)
        with transaction._running():
            result = await function(transaction)
        if await transaction._commit(fence):
            return result
        conflicts += 1
        # Random pauses of a growing number of runs spread the rivals out.
        await transport.pause(random.uniform(0, min(1, (monotonic() - began) * 2 ** min(conflicts, 10))), deadline)
        if monotonic() >= deadline:
            raise Unavailable(f"the transaction wrote nothing, because its reads were outdated in all {conflicts} runs until the timeout: "
                              "read fewer keys, or raise `timeout`")

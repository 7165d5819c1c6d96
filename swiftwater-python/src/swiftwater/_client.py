"""The calls of both clients. `swiftwater.aio` offers them as they are, and `swiftwater.Client` runs them to their end."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterable
from time import monotonic
from typing import TypeVar

from . import txn
from ._admin import Members, Users
from ._certificates import File
from ._lease import Lease
from ._lock import Lock
from ._registration import Registration
from ._runtime import Runtime, T
from ._settings import Settings
from ._transaction import Transaction, atomically
from ._transport import Transport
from ._values import Consistency, Data, Entry, Listing, NewValue, Value, decode_entry, decode_optional, select, to_bytes
from ._view import Observer, View
from ._watch import Watch
from .v1 import kv_pb2 as kv

C = TypeVar("C", bound="Client")


class Client:
    _runtime: Callable[[], Runtime]

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, timeout: float | None = 30, ca: File = None, cert: File = None,
                 key: File = None, user: str | None = None, password: str | None = None, token: str | None = None) -> None:
        settings = Settings(endpoints, timeout, ca, cert, key, user, password, token)
        self._newest = Transport(type(self)._runtime(), settings, lambda: self._transport)
        self.members = Members(lambda: self._transport)
        self.users = Users(lambda: self._transport)

    @property
    def _transport(self) -> Transport:
        """After a fork, or on a new event loop, the client starts afresh, with a session of its own."""
        transport = self._newest
        if transport.runtime.foreign_owner() and not transport.is_closing:
            self._newest = transport.successor(type(self)._runtime())
        return self._newest

    async def __aenter__(self: C) -> C:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends the watches and views, and revokes the remaining leases, locks and registrations. Their holders see that as a loss."""
        await self._transport.close()

    async def get(self, key: Data, *, at: int = 0, consistency: Consistency = "linearizable") -> Value | None:
        """The value, or None for a missing key. `at` reads an earlier revision."""
        request = kv.GetRequest(key=to_bytes(key), at_revision=at, consistency=consistency.upper())
        return decode_optional((await self._transport.call("KV/Get", request)).value)

    async def entry(self, key: Data, *, at: int = 0, consistency: Consistency = "linearizable") -> Entry | None:
        """Like `get`, with the key's revisions and lease."""
        request = kv.GetRequest(key=to_bytes(key), at_revision=at, consistency=consistency.upper())
        response = await self._transport.call("KV/Get", request)
        return decode_entry(request.key, response) if response.HasField("value") else None

    async def set(self, key: Data, value: NewValue, *, ttl: float | None = None, lease: txn._Lease | int | None = None) -> int:
        """Stores bytes or a list of strings, and returns the revision. The key may expire after `ttl` seconds, or with a `lease`."""
        return int((await self._transport.write("KV/Set", txn.set(key, value, ttl=ttl, lease=lease).set)).revision)

    async def delete(self, key: Data) -> Value | None:
        """Returns the value that the key had."""
        return decode_optional((await self._transport.write("KV/Delete", txn.delete(key).delete)).previous)

    async def append(self, key: Data, suffix: Data) -> int:
        """Appends to bytes, creating the key if needed. Returns the new length."""
        return int((await self._transport.write("KV/Append", txn.append(key, suffix).append)).length)

    async def append_item(self, key: Data, item: str) -> int:
        """Appends to a list, creating the key if needed. Returns the new length."""
        return int((await self._transport.write("KV/Append", txn.append_item(key, item).append)).length)

    async def length(self, key: Data) -> int:
        """The number of bytes or items; 0 for a missing key."""
        return int((await self._transport.call("KV/Strlen", txn.length(key).strlen)).length)

    async def keys(self, prefix: Data = b"", *, limit: int = 0) -> list[bytes]:
        pages = await self._transport.collect("KV/Keys", kv.KeysRequest(prefix=to_bytes(prefix), limit=limit))
        return [key for page in pages for key in page.keys]

    async def range(self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None, limit: int = 0, at: int = 0,
                    keys_only: bool = False, consistency: Consistency = "linearizable") -> Listing:
        """The entries under a prefix, or from `start` up to but excluding `end`."""
        return await self._transport.range(kv.RangeRequest(
            **select(prefix, start, end), limit=limit, at_revision=at, keys_only=keys_only, consistency=consistency.upper()))

    async def count(self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None) -> int:
        return int((await self._transport.collect("KV/Range", kv.RangeRequest(**select(prefix, start, end), count_only=True)))[0].count)

    async def delete_range(self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None) -> int:
        """Deletes the keys in one revision, and returns their number. An empty prefix or bound raises `ValueError`."""
        return int((await self.transact(txn.delete_range(prefix, start=start, end=end))).results[0])

    async def delete_all(self) -> int:
        """Deletes every key in one revision, and returns their number."""
        return int((await self.transact(txn.delete_all())).results[0])

    async def transact(self, *operations: kv.Operation, when: Iterable[kv.Comparison] = (),
                       otherwise: Iterable[kv.Operation] = ()) -> txn.Result:
        """Atomically runs `operations` if all conditions in `when` hold, and else those in `otherwise`. See `swiftwater.txn`."""
        request = kv.TransactRequest(operations=operations, compare=when, otherwise=otherwise)
        return txn._result(await self._transport.write("KV/Transact", request))

    async def atomically(self, function: Callable[[Transaction], Awaitable[T]], *, fence: kv.Comparison | None = None) -> T:
        """Runs `function` as a serializable transaction, and returns its result. An exception writes nothing.

        If anything that it read has changed, the function runs again, until the timeout. It must therefore have no other effects.
        With `fence=lock.fence`, the call raises `LockLost` unless that lock is held at the commit.
        """
        return await atomically(self._transport, function, fence)

    async def exists(self, key: Data) -> bool:
        return bool((await self._transport.collect("KV/Range", kv.RangeRequest(key=to_bytes(key), count_only=True)))[0].count)

    async def set_if_absent(self, key: Data, value: NewValue, *, ttl: float | None = None, lease: txn._Lease | int | None = None) -> bool:
        """Returns whether this call created the key."""
        return bool(await self.transact(txn.set(key, value, ttl=ttl, lease=lease), when=[txn.absent(key)]))

    async def increment(self, key: Data, by: int = 1, *, ttl: float | None = None) -> int:
        """Atomically adds to a counter, and returns the sum. A counter is decimal text of 64 signed bits, and starts at 0.

        A key that this call creates expires after `ttl` seconds. An existing key keeps its expiry, or its lack of one.
        """
        return int((await self._transport.write("KV/Increment", txn.increment(key, by, ttl=ttl).increment)).value)

    def watch(self, prefix: Data | None = None, *, key: Data | None = None, start: Data | None = None, end: Data | None = None,
              from_revision: int = 0, with_previous: bool = False, duration: float = math.inf) -> Watch:
        """The changes after the watch has started, or those since `from_revision`. The iteration ends after `duration` seconds."""
        request = kv.WatchRequest(**select(prefix, start, end, key), from_revision=from_revision, with_previous=with_previous)
        return Watch(self._transport, request, monotonic() + duration)

    def lease(self, ttl: float = 10, *, on_lost: Callable[[], object] | None = None) -> Lease:
        """Grants a lease, and keeps it alive. `on_lost` runs in a thread or task of its own."""
        return Lease(self._transport, ttl, on_lost)

    def lock(self, name: Data, *, wait: float | None = None, ttl: float = 10, value: Data = b"",
             on_lost: Callable[[], object] | None = None) -> Lock:
        """Waits for a lock, in order of arrival. Raises `LockTimeout` after `wait` seconds. Locks are not reentrant.

        A dead holder blocks the others for `ttl` seconds. `observe` and `swiftwater elect NAME` show the holder's `value`.
        """
        return Lock(self._transport, name, value, ttl, wait, on_lost)

    def campaign(self, name: Data, value: Data, *, wait: float | None = None, ttl: float = 10,
                 on_lost: Callable[[], object] | None = None) -> Lock:
        """Waits until this client leads an election, and publishes `value` meanwhile. The office is a lock."""
        return self.lock(name, wait=wait, ttl=ttl, value=value, on_lost=on_lost)

    def observe(self, name: Data) -> Observer:
        """The value of an election's current leader, and then that of each new one. None means that nobody leads."""
        return Observer(self._transport, name)

    def view(self, prefix: Data, *, on_change: Callable[[View], object] | None = None) -> View:
        """A live, read-only mapping of the keys under a prefix. `on_change` gets the view at the start, and after changes."""
        return View(self._transport, prefix, on_change)

    def register(self, key: Data, value: NewValue, *, ttl: float = 10) -> Registration:
        """Stores a key, and keeps it there until the registration or the client closes. It outlives a dead program by `ttl` seconds."""
        return Registration(self._transport, key, value, ttl)

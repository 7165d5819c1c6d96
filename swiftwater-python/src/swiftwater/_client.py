from __future__ import annotations

import math
import os
import threading
import weakref
from collections.abc import Callable, Iterable
from pathlib import Path
from time import monotonic
from typing import Union

import grpc

from . import txn
from ._admin import Members, Users
from ._endpoint import Endpoint
from ._errors import LeaseLost, LockTimeout
from ._lease import Lease
from ._lock import Lock
from ._transport import Transport
from ._values import Consistency, Data, Entry, Listing, NewValue, Value, decode_entry, decode_optional, select, to_bytes
from ._watch import Watch
from .v1 import auth_pb2
from .v1 import kv_pb2 as kv

File = Union[str, os.PathLike[str], None]


class Client:
    """A connection to a cluster, which threads may share.

    `endpoints` lists the members, as in "n1:7401,n2:7401". Each call tries them in turn for `timeout` seconds, or forever if it is None.
    `ca`, `cert` and `key` name PEM files, and enable TLS. A user is identified by that certificate, by `user` and `password`, or by a
    `token`.
    """

    def __init__(self, endpoints: str | Iterable[str], *, timeout: float | None = 30, ca: File = None, cert: File = None, key: File = None,
                 user: str | None = None, password: str | None = None, token: str | None = None) -> None:
        addresses = [each.strip() for each in (endpoints.split(",") if isinstance(endpoints, str) else endpoints) if each.strip()]
        if not addresses:
            raise ValueError("a client needs at least one endpoint")
        if (cert is None) != (key is None) or (user is None) != (password is None):
            raise ValueError("cert and key must be given together, and so must user and password")
        if timeout is not None and not timeout > 0:
            raise ValueError(f"timeout must be positive or None, not {timeout!r}")
        credentials = None
        if ca is not None or cert is not None or any(each.startswith("https://") for each in addresses):
            credentials = grpc.ssl_channel_credentials(*(None if file is None else Path(file).read_bytes() for file in (ca, key, cert)))
        login = None if user is None else auth_pb2.SignInRequest(user=user, password=password)
        self._transport = Transport([Endpoint(each, credentials) for each in addresses], timeout or math.inf, login, token)
        self._leases: weakref.WeakSet[Lease] = weakref.WeakSet()
        self._mutex = threading.Lock()
        self.members = Members(self._transport)
        self.users = Users(self._transport)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the watches, and revokes the remaining leases and locks. Their holders see that as a loss."""
        with self._mutex:
            alive = [lease for lease in self._leases if not lease._ended.is_set()]
        for lease in alive:
            lease._end("was revoked when the client closed")
        for lease in alive:
            if not lease._release():
                # The others would only wait for the same outage.
                break
        self._transport.close()

    def get(self, key: Data, *, at: int = 0, consistency: Consistency = "linearizable") -> Value | None:
        """The value, or None for a missing key. `at` reads an earlier revision."""
        request = kv.GetRequest(key=to_bytes(key), at_revision=at, consistency=consistency.upper())
        return decode_optional(self._transport.call("KV/Get", request).value)

    def entry(self, key: Data, *, at: int = 0, consistency: Consistency = "linearizable") -> Entry | None:
        """Like `get`, with the key's revisions and lease."""
        request = kv.GetRequest(key=to_bytes(key), at_revision=at, consistency=consistency.upper())
        response = self._transport.call("KV/Get", request)
        return decode_entry(request.key, response) if response.HasField("value") else None

    def set(self, key: Data, value: NewValue, *, ttl: float | None = None, lease: Lease | int | None = None) -> int:
        """Stores bytes or a list of strings, and returns the revision. The key may expire after `ttl` seconds, or with a `lease`."""
        return int(self._transport.write("KV/Set", txn.set(key, value, ttl=ttl, lease=lease).set).revision)

    def delete(self, key: Data) -> Value | None:
        """Returns the value that the key had."""
        return decode_optional(self._transport.write("KV/Delete", txn.delete(key).delete).previous)

    def append(self, key: Data, suffix: Data) -> int:
        """Appends to bytes, creating the key if needed. Returns the new length."""
        return int(self._transport.write("KV/Append", txn.append(key, suffix).append).length)

    def append_item(self, key: Data, item: str) -> int:
        """Appends to a list, creating the key if needed. Returns the new length."""
        return int(self._transport.write("KV/Append", txn.append_item(key, item).append).length)

    def length(self, key: Data) -> int:
        """The number of bytes or items; 0 for a missing key."""
        return int(self._transport.call("KV/Strlen", txn.length(key).strlen).length)

    def keys(self, prefix: Data = b"", *, limit: int = 0) -> list[bytes]:
        pages = self._transport.collect("KV/Keys", kv.KeysRequest(prefix=to_bytes(prefix), limit=limit))
        return [key for page in pages for key in page.keys]

    def range(self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None, limit: int = 0, at: int = 0,
              keys_only: bool = False, consistency: Consistency = "linearizable") -> Listing:
        """The entries under a prefix, or from `start` up to but excluding `end`."""
        pages = self._transport.collect("KV/Range", kv.RangeRequest(
            **select(prefix, start, end), limit=limit, at_revision=at, keys_only=keys_only, consistency=consistency.upper()))
        listing = Listing(decode_entry(entry.key, entry) for page in pages for entry in page.entries)
        listing.revision = pages[0].revision
        return listing

    def count(self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None) -> int:
        return int(self._transport.collect("KV/Range", kv.RangeRequest(**select(prefix, start, end), count_only=True))[0].count)

    def delete_range(self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None) -> int:
        """Deletes the keys in one revision, and returns their number."""
        return int(self.transact(txn.delete_range(prefix, start=start, end=end)).results[0])

    def transact(self, *operations: kv.Operation, when: Iterable[kv.Comparison] = (), otherwise: Iterable[kv.Operation] = ()) -> txn.Result:
        """Atomically runs `operations` if all conditions in `when` hold, and else those in `otherwise`. See `swiftwater.txn`."""
        request = kv.TransactRequest(operations=operations, compare=when, otherwise=otherwise)
        return txn._result(self._transport.write("KV/Transact", request))

    def watch(self, prefix: Data | None = None, *, key: Data | None = None, start: Data | None = None, end: Data | None = None,
              from_revision: int = 0, with_previous: bool = False, duration: float = math.inf) -> Watch:
        """The changes after this call returns, or those since `from_revision`. The iteration ends after `duration` seconds."""
        request = kv.WatchRequest(**select(prefix, start, end, key), from_revision=from_revision, with_previous=with_previous)
        return Watch(self._transport, request, monotonic() + duration)

    def lease(self, ttl: float = 10, *, on_lost: Callable[[], object] | None = None) -> Lease:
        """Grants a lease, and keeps it alive. `on_lost` runs on a thread of its own."""
        lease = Lease(self._transport, ttl, on_lost)
        with self._mutex:
            self._leases.add(lease)
        return lease

    def lock(self, name: Data, *, wait: float | None = None, ttl: float = 10, value: Data = b"",
             on_lost: Callable[[], object] | None = None) -> Lock:
        """Waits for a lock, in order of arrival. Raises `LockTimeout` after `wait` seconds. Locks are not reentrant.

        A dead holder blocks the others for `ttl` seconds. `swiftwater elect NAME` shows the holder's `value`.
        """
        if not name:
            raise ValueError("a lock needs a name")
        until = math.inf if wait is None else monotonic() + wait
        while True:
            try:
                return Lock(self, to_bytes(name), value, ttl, until, on_lost)
            except LeaseLost as error:
                # A waiter that loses its place in an outage joins the queue again.
                if monotonic() >= until:
                    raise LockTimeout(f"gave up waiting for the lock {name!r}: {error}") from None

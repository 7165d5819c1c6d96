"""Conditions and operations for `Client.transact`. Each operation means, and returns, the same as the client's method of that name."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Protocol

from ._values import Data, NewValue, decode_entry, decode_optional, encode, milliseconds, select, to_bytes
from .v1 import kv_pb2 as kv

_RELATIONS = {"==": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER"}


class _Lease(Protocol):
    @property
    def id(self) -> int: ...

    def check(self) -> None: ...


@dataclass(frozen=True)
class Result:
    """True if all conditions held. `results` has one item for each operation of the branch that ran."""

    succeeded: bool
    revision: int
    results: list[Any]

    def __bool__(self) -> bool:
        return self.succeeded


def _compare(key: Data, relation: str, **target: Any) -> kv.Comparison:
    if relation not in _RELATIONS:
        raise ValueError(f"the relation must be one of {', '.join(_RELATIONS)}, not {relation!r}")
    return kv.Comparison(key=to_bytes(key), relation=_RELATIONS[relation], **target)


def value(key: Data, relation: str, other: NewValue) -> kv.Comparison:
    """For example, `value("color", "==", "green")`. It never holds for a missing key."""
    return _compare(key, relation, value=encode(other))


def revision(key: Data, relation: str, other: int) -> kv.Comparison:
    """Compares the revision of the key's last change. Like the next two, it is 0 for a missing key."""
    return _compare(key, relation, modified=other)


def created(key: Data, relation: str, other: int) -> kv.Comparison:
    return _compare(key, relation, created=other)


def version(key: Data, relation: str, other: int) -> kv.Comparison:
    return _compare(key, relation, version=other)


def exists(key: Data) -> kv.Comparison:
    return created(key, ">", 0)


def absent(key: Data) -> kv.Comparison:
    return created(key, "==", 0)


def get(key: Data) -> kv.Operation:
    return kv.Operation(get=kv.GetRequest(key=to_bytes(key)))


def set(key: Data, value: NewValue, *, ttl: float | None = None, lease: _Lease | int | None = None) -> kv.Operation:
    if lease is not None and not isinstance(lease, int):
        lease.check()
        lease = lease.id
    ttl_ms = 0 if ttl is None else milliseconds(ttl)
    return kv.Operation(set=kv.SetRequest(key=to_bytes(key), value=encode(value), lease=lease, ttl_ms=ttl_ms))


def delete(key: Data) -> kv.Operation:
    return kv.Operation(delete=kv.DeleteRequest(key=to_bytes(key)))


def append(key: Data, suffix: Data) -> kv.Operation:
    return kv.Operation(append=kv.AppendRequest(key=to_bytes(key), suffix=to_bytes(suffix)))


def append_item(key: Data, item: str) -> kv.Operation:
    return kv.Operation(append=kv.AppendRequest(key=to_bytes(key), item=item))


def increment(key: Data, by: int = 1, *, ttl: float | None = None) -> kv.Operation:
    if not isinstance(by, int):
        raise TypeError(f"a counter changes by an int, not by {type(by).__name__}")
    if not -2**63 <= by < 2**63:
        raise ValueError("a counter has 64 signed bits, so `by` must be from -2**63 to 2**63 - 1")
    ttl_ms = 0 if ttl is None else milliseconds(ttl)
    return kv.Operation(increment=kv.IncrementRequest(key=to_bytes(key), by=int(by), ttl_ms=ttl_ms))


def length(key: Data) -> kv.Operation:
    return kv.Operation(strlen=kv.StrlenRequest(key=to_bytes(key)))


def range(prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None, limit: int = 0) -> kv.Operation:
    return kv.Operation(range=kv.RangeRequest(**select(prefix, start, end), limit=limit))


def delete_range(prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None) -> kv.Operation:
    if prefix is None and start is None and end is None:
        raise ValueError("delete_range needs a prefix, a start or an end; to delete every key, call delete_all")
    if any(each is not None and not to_bytes(each) for each in (prefix, start, end)):
        raise ValueError("the prefix, start or end is empty; leave out an open bound, or call delete_all to delete every key")
    return kv.Operation(delete_range=kv.DeleteRangeRequest(**select(prefix, start, end)))


def delete_all() -> kv.Operation:
    return kv.Operation(delete_range=kv.DeleteRangeRequest(prefix=b""))


def _result(response: kv.TransactResponse) -> Result:
    def decode(result: kv.OperationResult) -> Any:
        kind = str(result.WhichOneof("response"))
        found = getattr(result, kind)
        if kind in ("get", "delete"):
            return decode_optional(found.value if kind == "get" else found.previous)
        if kind in ("append", "strlen"):
            return found.length
        if kind == "increment":
            return found.value
        if kind == "range":
            return [decode_entry(entry.key, entry) for entry in found.entries]
        if kind == "delete_range":
            return found.deleted
        return response.revision if kind == "set" else found

    return Result(response.succeeded, response.revision, [decode(result) for result in response.results])

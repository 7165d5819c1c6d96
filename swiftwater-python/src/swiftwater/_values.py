"""Keys and values, as programs see them and as they travel."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Any, Literal, Union

from .v1 import kv_pb2 as kv

# Text is stored as UTF-8.
Data = Union[str, bytes]
Value = Union[bytes, list[str]]
NewValue = Union[str, bytes, list[str], tuple[str, ...]]
Consistency = Literal["linearizable", "lease", "local"]


@dataclass(frozen=True)
class Entry:
    """A key with its value, the revisions that last changed and created it, its number of writes, and its lease (0 for none)."""

    key: bytes
    value: Value
    revision: int
    created: int
    version: int
    lease: int


class Listing(list[Entry]):
    """Entries in key order, as of one `revision`. A watch from `revision + 1` misses no later change."""

    revision = 0
    # Revisions of different clusters cannot be compared.
    cluster_id = 0


@dataclass(frozen=True)
class Change:
    """What one revision did to one key. `value` is None after a deletion."""

    key: bytes
    value: Value | None
    revision: int
    previous: Value | None = None


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"expected str or bytes, not {type(data).__name__}")


def encode(value: NewValue) -> kv.Value:
    return kv.Value(list=kv.StringList(items=value)) if isinstance(value, (list, tuple)) else kv.Value(data=to_bytes(value))


def decode(value: kv.Value) -> Value:
    return list(value.list.items) if value.HasField("list") else value.data


def decode_optional(value: kv.Value) -> Value | None:
    return decode(value) if value.WhichOneof("kind") else None


def decode_entry(key: bytes, found: kv.KeyValue | kv.GetResponse) -> Entry:
    return Entry(key, decode(found.value), found.revision, found.created, found.version, found.lease)


def select(prefix: Data | None, start: Data | None, end: Data | None, key: Data | None = None) -> dict[str, Any]:
    """The `keys` field of a request. Without any argument, it selects all keys."""
    is_span = start is not None or end is not None
    if (prefix is not None) + is_span + (key is not None) > 1:
        raise ValueError("select keys in only one way: by prefix, by start and end, or by key")
    if is_span:
        return {"span": kv.KeySpan(start=to_bytes(b"" if start is None else start), end=to_bytes(b"" if end is None else end))}
    return {"prefix": to_bytes(b"" if prefix is None else prefix)} if key is None else {"key": to_bytes(key)}


def milliseconds(ttl: float) -> int:
    # On the wire, 0 would mean "never expires".
    if not 1 <= ttl <= 365 * 86400:
        raise ValueError(f"ttl must be from 1 second to 365 days, not {ttl!r} seconds")
    return math.ceil(ttl * 1000)

"""The requests that single calls, `transact` and `atomically` share. Their arguments are checked here."""

from __future__ import annotations

import re
from typing import Protocol

from ._errors import Refused
from ._values import Value, milliseconds
from .v1 import kv_pb2 as kv

COUNTERS = range(-2**63, 2**63)


class LeaseLike(Protocol):
    @property
    def id(self) -> int: ...

    def check(self) -> None: ...


def set_request(key: bytes, value: kv.Value | None, ttl: float | None = None, lease: LeaseLike | int | None = None,
                keep_ttl: bool = False) -> kv.SetRequest:
    if lease is not None and not isinstance(lease, int):
        lease.check()
        lease = lease.id
    request = kv.SetRequest(key=key, value=value, lease=lease, ttl_ms=0 if ttl is None else milliseconds(ttl))
    if keep_ttl:
        request.keep_lease = True
        request.may_create = True
    return request


def increment_request(key: bytes, by: int, ttl: float | None, least: int | None, greatest: int | None) -> kv.IncrementRequest:
    request = kv.IncrementRequest(key=key, by=check_counter("by", by), ttl_ms=0 if ttl is None else milliseconds(ttl))
    if least is not None:
        request.min = check_counter("min", least)
    if greatest is not None:
        request.max = check_counter("max", greatest)
    if least is not None and greatest is not None and least > greatest:
        raise ValueError(f"`min` ({least}) must not be greater than `max` ({greatest})")
    return request


def check_counter(name: str, number: int) -> int:
    if not isinstance(number, int):
        raise TypeError(f"a counter's `{name}` must be an int, not {type(number).__name__}")
    if int(number) not in COUNTERS:
        raise ValueError(f"a counter has 64 signed bits, so `{name}` must be from -2**63 to 2**63 - 1")
    return int(number)


def incremented(request: kv.IncrementRequest, stored: Value | None) -> int:
    """The sum that the cluster would store, or its refusal. `stored` is None for a missing key."""
    text = b"0" if stored is None else stored
    if not isinstance(text, bytes) or len(text) > 20 or not re.fullmatch(rb"-?[0-9]+", text) or int(text) not in COUNTERS:
        raise Refused(f"key {request.key!r} does not hold a decimal integer of 64 bits", "FAILED_PRECONDITION", "notCounter")
    total = int(text) + request.by
    least = request.min if request.HasField("min") else COUNTERS[0]
    greatest = request.max if request.HasField("max") else COUNTERS[-1]
    if not least <= total <= greatest:
        raise Refused(f"counter {request.key!r} would be out of bounds", "FAILED_PRECONDITION", "counterOutOfBounds")
    return total

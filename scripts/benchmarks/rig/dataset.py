"""Many keys with distinct random values, written and read back through etcd's API."""

import random
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from .base import MIB, Failure, note, require
from .client import Client, Request, etcd_request

KEY_BYTES = 15
# Values are windows into a pool of random bytes. A prime, so that so many keys in a row get different windows.
POOL_BYTES = 16_777_213


def key(number: int) -> bytes:
    """The same keys as `swiftwater bench` uses."""
    return b"bench/%09d" % number


def in_batches(verb: str, count: int, size: int, work: Callable[[range], object]) -> None:
    """Four at a time, with progress every ten seconds."""
    numbers, noted = range(count), time.monotonic()
    with ThreadPoolExecutor(4) as pool:
        # In slices, because `map` makes all its futures at once.
        for start in numbers[::256 * size]:
            for _ in pool.map(work, (numbers[first:first + size] for first in numbers[start:start + 256 * size:size])):
                pass
            if time.monotonic() - noted > 10:
                noted = time.monotonic()
                note(f"{verb} {min(count, start + 256 * size):,} of {count:,} keys")


class Dataset:
    def __init__(self, keys: int, value_size: int, seed: int = 0) -> None:
        self.keys, self.value_size = keys, value_size
        self.size = keys * (KEY_BYTES + value_size)
        self.keys_per_mib = max(1, MIB // (KEY_BYTES + value_size))
        self.pool = random.Random(seed).randbytes(POOL_BYTES + value_size)
        # All puts have the same tags and lengths. Reusing them is several times faster than building messages.
        sample = etcd_request("KV/Txn", success=[{"request_put": {"key": key(0), "value": self.value(0)}}])
        self.path = sample.path
        self.before_key, self.before_value = sample.body.removesuffix(self.value(0)).split(key(0))

    def value(self, number: int) -> bytes:
        start = number * 4099 % POOL_BYTES
        return self.pool[start:start + self.value_size]

    def transaction(self, numbers: range) -> Request:
        parts: list[bytes] = []
        for number in numbers:
            parts += self.before_key, key(number), self.before_value, self.value(number)
        return Request(self.path, b"".join(parts))

    def write(self, send: Callable[[Request], object]) -> None:
        """In transactions within etcd's default limits."""
        in_batches("wrote", self.keys, min(128, self.keys_per_mib), lambda numbers: send(self.transaction(numbers)))

    def verify(self, member: Client, revision: int = 0) -> None:
        def check(numbers: range) -> None:
            pairs = member.etcd("KV/Range", key=key(numbers.start), range_end=key(numbers.stop), revision=revision).kvs
            require(len(pairs) == len(numbers), f"found {len(pairs)} of the {len(numbers)} keys from {key(numbers.start).decode()}")
            for number, pair in zip(numbers, pairs, strict=True):
                if pair.key != key(number) or pair.value != self.value(number):
                    raise Failure(f"{key(number).decode()} does not have the value that was written")

        in_batches("verified", self.keys, self.keys_per_mib, check)

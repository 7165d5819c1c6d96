"""The Python clients of `scripts/bench interfaces`. Arguments: blocking, asyncio or redis; an address; seconds for each figure."""

import asyncio
import base64
import importlib
import inspect
import itertools
import json
import os
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import swiftwater
from swiftwater import txn

KIND, ADDRESS, SECONDS = sys.argv[1:]
SIZES = {"small": (256, 2), "large": (1_000_000, 100)}
Calls = dict[str, Callable[[], Any]]


async def settled(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


async def microseconds(call: Callable[[], Any], callers: int = 1) -> float:
    async def repeat(awaitable: Callable[[], Awaitable[object]]) -> int:
        count = 0
        while count == 0 or time.perf_counter() < began + float(SECONDS):
            await awaitable()
            count += 1
        return count

    await settled(call())
    began = time.perf_counter()
    counts = await asyncio.gather(*(repeat((lambda: settled(call())) if KIND == "blocking" else call) for _ in range(callers)))
    return 1e6 * (time.perf_counter() - began) / sum(counts)


def fresh_values(size: str) -> Iterator[bytes]:
    return itertools.cycle([base64.b64encode(os.urandom(SIZES[size][0] * 3 // 4)) for _ in range(2)])


def keys(size: str) -> list[str]:
    return [f"transaction/{number:05}" for number in range(SIZES[size][1])]


async def our_calls(db: Any, size: str) -> Calls:
    async def watch() -> None:
        await settled(db.set(watched, next(values)))
        if KIND == "blocking":
            next(events)
        else:
            await anext(events)

    values = fresh_values(size)
    watched = f"{KIND}-watch-{size}"
    events = await settled(db.watch(key=watched))
    return {
        "get": lambda: db.get(size), "set": lambda: db.set("set", next(values)), "range": lambda: db.range(f"range-{size}/"),
        "transaction": lambda: db.transact(*(txn.set(key, b"v" * 100) for key in keys(size))), "watch": watch,
    }


async def redis_calls(db: Any, size: str) -> Calls:
    async def transaction() -> None:
        async with db.pipeline() as pipeline:
            for key in keys(size):
                pipeline.set(key, b"v" * 100)
            await pipeline.execute()

    values = fresh_values(size)
    await db.set(size, next(values))
    return {"get": lambda: db.get(size), "set": lambda: db.set("set", next(values)), "transaction": transaction}


async def main() -> None:
    async def lock() -> None:
        if KIND == "blocking":
            db.lock("lock").release()
        else:
            async with db.lock("lock"):
                pass

    db: Any
    if KIND == "redis":
        db = importlib.import_module("redis.asyncio").from_url(f"redis://{ADDRESS}")
    else:
        db = swiftwater.Client(ADDRESS) if KIND == "blocking" else swiftwater.aio.Client(ADDRESS)
    calls: Calls = {"lock": lock, "counter": lambda: db.incr("counter") if KIND == "redis" else db.increment("counter")}
    for size in SIZES:
        found = await (redis_calls if KIND == "redis" else our_calls)(db, size)
        calls |= {f"{feature}, {size}": call for feature, call in found.items()}
    figures = {name: await microseconds(call) for name, call in calls.items()}
    if KIND != "blocking":
        figures |= {f"{feature}, 64 callers": await microseconds(calls[f"{feature}, small"], 64) for feature in ("get", "set")}
    print(json.dumps(figures))
    await settled(db.aclose() if KIND == "redis" else db.close())


asyncio.run(main())

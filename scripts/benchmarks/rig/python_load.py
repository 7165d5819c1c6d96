"""The program that `scripts/bench python` runs. Arguments: a member's address, and the number of rounds."""

import asyncio
import json
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor

import grpc
import swiftwater
from swiftwater.v1 import kv_pb2 as kv
from swiftwater.v1 import kv_pb2_grpc

REQUESTS = 800
VALUE = bytes(256)
OPTIONS = [("grpc.enable_http_proxy", 0)]


def rate(call: Callable[[], object], threads: int) -> float:
    began = time.perf_counter()
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(lambda count: [call() for _ in range(count)], [REQUESTS // threads] * threads))
    return REQUESTS / (time.perf_counter() - began)


async def task_rate(call: Callable[[], Awaitable[object]], tasks: int) -> float:
    async def repeat() -> None:
        for _ in range(REQUESTS // tasks):
            await call()

    began = time.perf_counter()
    await asyncio.gather(*(repeat() for _ in range(tasks)))
    return REQUESTS / (time.perf_counter() - began)


async def measure_asyncio() -> None:
    async with swiftwater.aio.Client(sys.argv[1]) as db, grpc.aio.insecure_channel(sys.argv[1], OPTIONS) as channel:
        stub = kv_pb2_grpc.KVStub(channel)
        calls: dict[str, list[Callable[[], Awaitable[object]]]] = {
            "await set": [lambda: stub.Set(kv.SetRequest(key=b"k", value=kv.Value(data=VALUE)), timeout=30), lambda: db.set(b"k", VALUE)],
            "await get": [lambda: stub.Get(kv.GetRequest(key=b"k"), timeout=30), lambda: db.get(b"k")],
        }
        for name, pair in calls.items():
            for tasks in 1, 8:
                rounds = [[await task_rate(call, tasks) for call in pair] for _ in range(int(sys.argv[2]))]
                rows.append([name, tasks, *map(statistics.median, zip(*rounds, strict=True))])


db = swiftwater.Client(sys.argv[1])
stub = kv_pb2_grpc.KVStub(grpc.insecure_channel(sys.argv[1], OPTIONS))
calls: dict[str, list[Callable[[], object]]] = {
    "set": [lambda: stub.Set(kv.SetRequest(key=b"k", value=kv.Value(data=VALUE)), timeout=30), lambda: db.set(b"k", VALUE)],
    "get": [lambda: stub.Get(kv.GetRequest(key=b"k"), timeout=30).value.data, lambda: db.get(b"k")],
}
rows = []
for name, pair in calls.items():
    for threads in 1, 8:
        rounds = [[rate(call, threads) for call in pair] for _ in range(int(sys.argv[2]))]
        rows.append([name, threads, *map(statistics.median, zip(*rounds, strict=True))])
asyncio.run(measure_asyncio())
print(json.dumps(rows))

"""The program that `scripts/bench python` runs. Arguments: a member's address, and the number of rounds."""

import json
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import grpc
import swiftwater
from swiftwater.v1 import kv_pb2 as kv
from swiftwater.v1 import kv_pb2_grpc

REQUESTS = 800
VALUE = bytes(256)


def rate(call: Callable[[], object], threads: int) -> float:
    began = time.perf_counter()
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(lambda count: [call() for _ in range(count)], [REQUESTS // threads] * threads))
    return REQUESTS / (time.perf_counter() - began)


db = swiftwater.Client(sys.argv[1])
stub = kv_pb2_grpc.KVStub(grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)]))
calls: dict[str, list[Callable[[], object]]] = {
    "set": [lambda: stub.Set(kv.SetRequest(key=b"k", value=kv.Value(data=VALUE)), timeout=30), lambda: db.set(b"k", VALUE)],
    "get": [lambda: stub.Get(kv.GetRequest(key=b"k"), timeout=30).value.data, lambda: db.get(b"k")],
}
rows = []
for name, pair in calls.items():
    for threads in 1, 8:
        rounds = [[rate(call, threads) for call in pair] for _ in range(int(sys.argv[2]))]
        rows.append([name, threads, *map(statistics.median, zip(*rounds, strict=True))])
print(json.dumps(rows))

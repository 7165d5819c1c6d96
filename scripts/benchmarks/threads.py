"""The share of a request's CPU time that stays on the state thread, with and without I/O threads.

One member, with mutual TLS. The ceiling is a projection: the rate at which the thread named `member` would fill one core.
"""

import functools
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from .rig.base import require
from .rig.client import Client, etcd_request
from .rig.cluster import Swiftwater
from .rig.dataset import Dataset, key
from .rig.options import add_number
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig

KEYS, PAGE = 2000, 500


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--io-threads", 2, "the setting to compare with 0")
    add_number(parser, "--rounds", 3, "runs of each setting")
    add_number(parser, "--seconds", 3.0, "length of a run")


def single_keys(kind: str, cluster: Swiftwater, value_size: int, seconds: float) -> int:
    report = cluster.bench("--keys", KEYS, "--value-size", value_size, "--reads", int(kind == "reads"), "--seconds", seconds,
                           "--clients", 32, "--inflight", 8)
    return int(report[kind]["count"])


def pages(cluster: Swiftwater, value_size: int, seconds: float) -> int:
    request, deadline = etcd_request("KV/Range", key=key(0), range_end=key(KEYS), limit=PAGE), time.monotonic() + seconds

    def read(_: int) -> int:
        client, count = Client(cluster.members[0].address, cluster.rig.credentials()), 0
        with client.channel:
            while not count or time.monotonic() < deadline:
                require(len(client.send(request)) > PAGE * value_size, "a page is incomplete")
                count += 1
        return count

    with ThreadPoolExecutor(4) as pool:
        return sum(pool.map(read, range(4)))


# The size of the values, and a function that returns how many requests it sent.
LOADS: dict[str, tuple[int, Callable[[Swiftwater, int, float], int]]] = {
    "Read, 256 B": (256, functools.partial(single_keys, "reads")),
    "Read, 4 KiB": (4096, functools.partial(single_keys, "reads")),
    f"Page of {PAGE} × 2 KiB": (2048, pages),
    "Write, 256 B": (256, functools.partial(single_keys, "writes")),
}


def measure(rig: Rig, seconds: float, load: str, io_threads: int) -> Figures:
    value_size, send = LOADS[load]
    with Swiftwater(rig, 1, "mutual", ["--io-threads", io_threads]) as cluster:
        member = cluster.leader()
        Dataset(KEYS, value_size).write(member.send)
        cluster.wait_until_quiet(0.2)
        total, state = cluster.cpu_seconds(), member.process.thread_cpu_seconds("member")
        requests = send(cluster, value_size, seconds)
        state, total = member.process.thread_cpu_seconds("member") - state, cluster.cpu_seconds() - total
        return {"total_us": total / requests * 1e6, "state_us": state / requests * 1e6}


def run(rig: Rig, options: Namespace) -> object:
    cases = [(load, io_threads) for load in LOADS for io_threads in (0, options.io_threads)]
    found = medians(alternate(cases, options.rounds, lambda case: measure(rig, options.seconds, *case)))
    print_table(
        ["Request", "I/O threads", "All threads, CPU µs", "State thread, CPU µs", "Share", "Projected ceiling, req/s"],
        ([*case, own["total_us"], own["state_us"], f"{own['state_us'] / own['total_us']:.0%}", float(f"{1e6 / own['state_us']:.2g}")]
         for case, own in found.items()))
    return {"machine": rig.machine, "table": [{"request": load, "io_threads": count, **own} for (load, count), own in found.items()]}

"""A million small keys in three members of each store: memory, lists, a restart, and a new member's catch-up under writes.

For Swiftwater, also the write rate in each second of a full load, through the snapshots that the load causes.
"""

import contextlib
import statistics
import threading
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from .rig.base import MIB, RequestFailure, require, wait_for
from .rig.client import etcd_pb, etcd_request
from .rig.cluster import Cluster, Etcd, Member, Swiftwater
from .rig.dataset import Dataset, key
from .rig.h2load import GRPC_PREFIX_BYTES, H2Load
from .rig.options import STORES, add_names, add_number
from .rig.process import Peak
from .rig.report import Figures, print_comparison, print_table
from .rig.session import Rig

MEASURES = {
    "load_s": "Load, s", "resident_mib": "Resident memory, largest member, MiB", "lists_whole": "Lists of 10,000 keys per second",
    "lists_paged": "Paged lists per second", "restart_s": "Restart after `kill -9`, s", "catch_up_s": "New member catches up, s",
    "p99_before_ms": "Write p99 before the catch-up, ms", "p99_during_ms": "Write p99 during the catch-up, ms",
}


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", STORES)
    add_number(parser, "--keys", 1_000_000, "number of keys")
    add_number(parser, "--value-size", 256, "bytes", zero=True)
    add_number(parser, "--seconds", 30, "length of the load through snapshots")
    parser.add_argument("--snapshot-after", metavar="SIZE", help="passed to swiftwaterd; with few keys, 4MiB shows snapshots")
    parser.add_argument("--scrub", action="store_true", help="also measure one scrub of a member's disk")


def lists_per_second(cluster: Cluster, keys: int, page: int) -> float:
    """Each page asks for the rest of the range, as Kubernetes does."""
    leader, end, seconds = cluster.leader(), min(10_000, keys), 0.0
    for first in range(0, end, page):
        request = etcd_request("KV/Range", key=key(first), range_end=key(end), limit=page)
        sample = leader.send(request)
        require(len(etcd_pb.RangeResponse.FromString(sample).kvs) == min(page, end - first), "a page is incomplete")
        totals = H2Load(cluster.rig, leader, request, (1, 1), "-n", 100).totals()
        require(totals.data_bytes == 100 * (GRPC_PREFIX_BYTES + len(sample)), "some responses were errors")
        seconds += 1 / totals.rate
    return 1 / seconds


@contextlib.contextmanager
def writers(leader: Member) -> Iterator[list[float]]:
    """The latencies of four clients that each write every 10 ms. A failed write counts as five seconds."""
    latencies: list[float] = []
    done = threading.Event()

    def write(number: int) -> None:
        while not done.wait(0.01):
            began = time.monotonic()
            try:
                leader.etcd("KV/Put", 5, key=b"writers/%d" % number, value=bytes(256))
                latencies.append(time.monotonic() - began)
            except RequestFailure:
                latencies.append(5)

    with ThreadPoolExecutor(4) as pool:
        results = pool.map(write, range(4))
        try:
            yield latencies
        finally:
            done.set()
        list(results)


def catch_up(cluster: Cluster) -> Figures:
    with writers(cluster.leader()) as before:
        time.sleep(10)
    with writers(cluster.leader()) as during:
        began = time.monotonic()
        cluster.add(cluster.new_member("n4"))
        cluster.members[-1].wait_until_serving(600)
        found = {"catch_up_s": time.monotonic() - began}
        time.sleep(max(0, 5 - found["catch_up_s"]))
    for name, latencies in ("before", before), ("during", during):
        p99 = statistics.quantiles(latencies, n=100)[98]
        found |= {f"p99_{name}_s": p99, f"p99_{name}_ms": p99 * 1000}
    return found


def through_snapshots(cluster: Swiftwater, options: Namespace) -> dict[str, object]:
    before = {member: member.turns() for member in cluster.members}
    leader, began, busy = cluster.leader(), time.monotonic(), set()

    def drafts() -> int:
        if found := leader.snapshots("new"):
            busy.add(int(time.monotonic() - began))
        return len(found)

    with Peak(drafts, 0.02):
        rates = cluster.bench("--keys", options.keys, "--value-size", options.value_size, "--reads", 0, "--clients", 50, "--inflight", 10,
                              "--seconds", options.seconds)["per_second"][:options.seconds]
    turns = [member.turns(since) for member, since in before.items()]
    print_table(["Second", "Swiftwater, writes", "Snapshot"], ([at, rate, "yes" * (at in busy)] for at, rate in enumerate(rates)))
    print_table(["Turns longer than", *(member.name for member in before)],
                ([f"{bound * 1000:g} ms", *(own[bound] for own in turns)] for bound in turns[0] if any(own[bound] for own in turns)))
    return {"per_second": rates, "snapshot_seconds": sorted(busy), "turns": turns}


def scrub(cluster: Swiftwater) -> Figures:
    """The difference between the ends of two scrubs, which includes ten seconds of idling."""
    def after(scrubs: int) -> tuple[float, float]:
        wait_for("a scrub", lambda: follower.metrics()["scrubs_total"] >= scrubs, 300, pause=0.5)
        return follower.metrics()["scrubbed_bytes_total"], follower.process.cpu_seconds()

    follower = cluster.follower()
    cluster.flags += ["--scrub-period", "20s"]
    cluster.restart(follower)
    size, cpu = (second - first for first, second in zip(after(1), after(2), strict=True))
    print(f"\nOne scrub of {size / MIB:.0f} MiB took {cpu:.2f} s of CPU time.")
    return {"scrub_bytes": size, "scrub_cpu_s": cpu}


def measure(cluster: Cluster, options: Namespace) -> dict[str, Any]:
    dataset, began = Dataset(options.keys, options.value_size), time.monotonic()
    dataset.write(cluster.leader().send)
    found: dict[str, Any] = {"load_s": time.monotonic() - began}
    cluster.wait_until_quiet(5)
    found |= {"resident": sorted(member.process.memory() for member in cluster.members), "resident_mib": cluster.memory() / MIB}
    before = {member: member.turns() for member in cluster.members if isinstance(cluster, Swiftwater)}
    found["lists_whole"], found["lists_paged"] = (lists_per_second(cluster, options.keys, page) for page in (10_000, 500))
    found["long_turns_of_lists"] = sum(member.turns(since)[0.02] for member, since in before.items())
    found["restart_s"] = cluster.restart(cluster.follower())
    found |= catch_up(cluster)
    dataset.verify(cluster.members[-1])
    if isinstance(cluster, Swiftwater):
        cluster.remove(cluster.members[-1])
        found |= through_snapshots(cluster, options)
        if options.scrub:
            found |= scrub(cluster)
    return found


def run(rig: Rig, options: Namespace) -> object:
    found, flags = {}, ["--snapshot-after", options.snapshot_after] if options.snapshot_after else []
    for store in options.stores:
        with Etcd(rig) if store == "etcd" else Swiftwater(rig, flags=flags) as cluster:
            found[store] = measure(cluster, options)
    print_comparison(MEASURES, found, rig.etcd_version)
    return found

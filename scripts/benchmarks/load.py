"""A bulk load into one member of each store, and a restart.

Puts distinct values in transactions of 128, then overwrites a quarter of them. CPU time and disk writes include the background work
that follows. After kill -9 and a restart, every version of every key is read back.
"""

import math
import time
from argparse import ArgumentParser, Namespace

from .rig.base import GIB, MIB
from .rig.cluster import cluster_of
from .rig.dataset import Dataset
from .rig.options import STORES, add_names, add_number
from .rig.process import Peak
from .rig.report import Figures, alternate, medians, print_comparison
from .rig.session import Rig

MEASURES = {
    "seconds": "Load, s",
    "cpu_s": "CPU time until idle, s",
    "written_ratio": "Bytes written to disk per byte put",
    "anonymous_mib": "Peak anonymous memory, MiB",
    "memory_ratio": "Peak anonymous memory per byte kept",
    "restart_s": "Restart after `kill -9`, s",
}


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", STORES)
    add_number(parser, "--gib", 1.0, "total size of the values")
    add_number(parser, "--value-size", 4096, "bytes")
    add_number(parser, "--rounds", 3, "runs of each store")


def measure(rig: Rig, store: str, original: Dataset, changes: Dataset) -> Figures:
    size = original.size + changes.size
    with cluster_of(store, rig, 1, etcd_flags=["--quota-backend-bytes", max(8 * GIB, 4 * size)]) as cluster:
        member = cluster.leader()
        cpu, written, began = cluster.cpu_seconds(), cluster.written_bytes(), time.monotonic()
        with Peak(lambda: cluster.memory("RssAnon")) as memory:
            original.write(member.send)
            revision = member.revision()
            changes.write(member.send)
            seconds = time.monotonic() - began
            cluster.wait_until_quiet()
        figures = {
            "seconds": seconds, "cpu_s": cluster.cpu_seconds() - cpu, "written_ratio": (cluster.written_bytes() - written) / size,
            "anonymous_mib": memory.value / MIB, "memory_ratio": memory.value / size, "restart_s": cluster.restart(member)}
        original.verify(member, revision)
        changes.verify(member)
        return figures


def run(rig: Rig, options: Namespace) -> object:
    keys = math.ceil(options.gib * GIB / options.value_size)
    original, changes = Dataset(keys, options.value_size), Dataset(keys // 4, options.value_size, seed=1)
    rig.require_room(memory=3 * original.size, disk=5 * original.size)
    runs = alternate(options.stores, options.rounds, lambda store: measure(rig, store, original, changes))
    print_comparison(MEASURES, medians(runs), rig.etcd_version)
    return {"machine": rig.machine, "table": medians(runs), "runs": runs}

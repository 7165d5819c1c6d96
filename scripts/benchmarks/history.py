"""The memory that six versions of each key take, and how much of it a compaction returns."""

import time
from argparse import ArgumentParser, Namespace

from .rig.base import MIB
from .rig.cluster import Swiftwater
from .rig.dataset import KEY_BYTES
from .rig.options import add_number
from .rig.report import print_table
from .rig.session import Rig

VERSIONS = 6


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--keys", 1_000_000, "number of keys")
    add_number(parser, "--value-size", 256, "bytes", zero=True)


def settled_mib(cluster: Swiftwater) -> float:
    """The largest member's memory, once it changes by less than 1% in five seconds."""
    last = 0
    while abs((now := cluster.memory()) - last) > now / 100:
        last = now
        time.sleep(5)
    return now / MIB


def fill(cluster: Swiftwater, options: Namespace, history_limit: str) -> float:
    cluster.cli("history", "--age", "1d", "--bytes", history_limit).result()
    for _ in range(VERSIONS):
        cluster.fill(options.keys, options.value_size)
    return settled_mib(cluster)


def run(rig: Rig, options: Namespace) -> object:
    found = {"Size of all versions, MiB": VERSIONS * options.keys * (KEY_BYTES + options.value_size) / MIB}
    with Swiftwater(rig) as cluster:
        found["Resident with all versions, MiB"] = fill(cluster, options, "16GiB")
        before = {member: member.turns() for member in cluster.members}
        cluster.cli("compact", cluster.leader().revision()).result()
        found["Resident after compaction, MiB"] = settled_mib(cluster)
        found["Turns over 10 ms during compaction"] = sum(member.turns(since)[0.01] for member, since in before.items())
    with Swiftwater(rig) as cluster:
        found["Resident with history off, MiB"] = fill(cluster, options, "0")
    print_table(["Measure", "Result"], found.items())
    return found

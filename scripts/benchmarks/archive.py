"""What an encrypted archive in a directory costs, and how long a restore from it takes.

The cost is the CPU time of three members under the Kubernetes workload, with and without the archive. The restore loads a base of
4 KiB values, and replays entries that each write 256 bytes.
"""

import json
import math
import os
import tempfile
import time
from argparse import ArgumentParser, Namespace
from pathlib import Path

from .rig.base import GIB, MIB, require, wait_for
from .rig.cluster import Swiftwater
from .rig.dataset import Dataset
from .rig.options import add_number
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig
from .rig.workload import Workload


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--rounds", 3, "runs with and without the archive")
    add_number(parser, "--seconds", 20.0, "length of a run")
    add_number(parser, "--gib", 1.0, "size of the base")
    add_number(parser, "--entries", 1_000_000, "entries after it")


def new_archive(rig: Rig) -> tuple[str, list[object]]:
    """Its URL, and the option that names its key."""
    directory = Path(tempfile.mkdtemp(dir=rig.data))
    (directory / "key").write_text(os.urandom(32).hex())
    return (directory / "archive").as_uri(), ["--archive-key-file", directory / "key"]


def cost(rig: Rig, options: Namespace, subject: str) -> Figures:
    url, key = new_archive(rig)
    with Swiftwater(rig, tls="mutual", flags=["--archive", url, *key] if subject == "with" else []) as cluster:
        report = Workload(cluster, options.seconds).report()
    return {"rate": float(report["ops_per_second"]), "cpu_us": float(report["cpu_us_per_request"]),
            "p99_ms": report["all"]["p99_us"] / 1000}


def restore(rig: Rig, options: Namespace) -> Figures:
    url, key = new_archive(rig)
    with Swiftwater(rig, 1) as cluster:
        member = cluster.leader()

        def wait_until_archived() -> None:
            wait_for("the archive", lambda: member.metrics()["archive_revision"] == member.revision(), 600, 0.5)

        Dataset(math.ceil(options.gib * GIB / 4096), 4096).write(member.send)
        cluster.flags = ["--archive", url, *key]
        cluster.restart(member)
        wait_until_archived()
        cluster.fill(options.entries, 256)
        wait_until_archived()
        revision = member.revision()
    (timeline,) = json.loads(rig.cli("archive", "status", url, "--output", "json").result())["timelines"]
    require(timeline["bases"] == 1, "a second base was taken, so fewer entries would be replayed: raise --gib or lower --entries")
    began = time.monotonic()
    restored = json.loads(rig.cli("restore", url, *key, "--output", "json", "--data-dir", rig.data / "restored").result(3600))
    seconds = time.monotonic() - began
    require(restored["archive"]["point"]["revision"] == revision, "the restore ended at another revision")
    return {"seconds": seconds, "archive_mib": timeline["bytes"] / MIB, "keys": restored["archive"]["keys"]}


def run(rig: Rig, options: Namespace) -> object:
    rig.require_room(memory=4 * options.gib * GIB, disk=8 * options.gib * GIB)
    costs = medians(alternate(["without", "with"], options.rounds, lambda subject: cost(rig, options, subject)))
    print_table(["Archive", "Requests per second", "CPU time per request, µs", "p99 latency, ms"],
                [[subject, *figures.values()] for subject, figures in costs.items()])
    restored = restore(rig, options)
    print_table(["Restore, s", "Archive, MiB", "Keys"], [list(restored.values())], labels=0)
    return {"machine": rig.machine, "cost": costs, "restore": restored}

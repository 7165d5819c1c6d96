"""Reads at each consistency level: at the leader, at a follower, and at all three members together."""

import contextlib
import os
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from pathlib import Path

from .rig import single_key
from .rig.base import require
from .rig.client import kv_pb, native_request
from .rig.cluster import Member, Swiftwater
from .rig.h2load import GRPC_PREFIX_BYTES, H2Load
from .rig.options import add_number, concurrency
from .rig.process import Process
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--load", type=concurrency, default="100x1", help="connections x streams; default: %(default)s")
    add_number(parser, "--rounds", 3, "runs of each case")
    add_number(parser, "--seconds", 3.0, "length of a run")
    add_number(parser, "--value-size", 256, "bytes", zero=True)
    add_number(parser, "--share", None, "cap each member at this percentage of a core, as if on its own machine; needs root", zero=True)


@contextlib.contextmanager
def capped(process: Process, percent: int) -> Iterator[None]:
    version_1 = Path("/sys/fs/cgroup/cpu")
    group = (version_1 if version_1.is_dir() else version_1.parent) / f"swiftwater-{process.pid}"
    group.mkdir()
    try:
        if version_1.is_dir():
            (group / "cpu.cfs_period_us").write_text("10000")
            (group / "cpu.cfs_quota_us").write_text(str(100 * percent))
        else:
            (group / "cpu.max").write_text(f"{100 * percent} 10000")
        (group / "cgroup.procs").write_text(str(process.pid))
        yield
    finally:
        process.kill()
        group.rmdir()


def measure(cluster: Swiftwater, members: list[Member], consistency: str, options: Namespace) -> Figures:
    request = native_request("Get", key=single_key.KEY, consistency=consistency)
    sample = members[0].send(request)
    require(len(kv_pb.GetResponse.FromString(sample).value.data) == options.value_size, "a read returned the wrong value")
    load = max(1, options.load[0] // len(members)), options.load[1]
    cpu, before = cluster.cpu_seconds(), os.times()
    generators = [H2Load(cluster.rig, member, request, load, "-D", f"{options.seconds * 1000:.0f}ms") for member in members]
    totals = [generator.totals() for generator in generators]
    cpu, after = cluster.cpu_seconds() - cpu, os.times()
    count = sum(each.requests for each in totals)
    # A LOCAL response includes its age, so its length varies by a few bytes.
    require(sum(each.data_bytes for each in totals) >= count * (GRPC_PREFIX_BYTES + len(sample) - 8) > 0, "some responses were errors")
    client_cpu = after.children_user + after.children_system - before.children_user - before.children_system
    return {"members": len(members), "rate": count / options.seconds, "seconds": options.seconds,
            "members_us": cpu / count * 1e6, "h2load_us": client_cpu / count * 1e6}


def run(rig: Rig, options: Namespace) -> object:
    with Swiftwater(rig) as cluster, contextlib.ExitStack() as stack:
        for member in cluster.members if options.share else []:
            stack.enter_context(capped(member.process, options.share))
        single_key.prepare(cluster, options.value_size)
        term = cluster.term()
        places = {"the leader": [cluster.leader()], "a follower": [cluster.follower()], "all three": cluster.members}
        cases = [(place, consistency) for place in places for consistency in ("LINEARIZABLE", "LEASE", "LOCAL")]
        runs = alternate(cases, options.rounds, lambda case: measure(cluster, places[case[0]], case[1], options))
        require(cluster.term() == term, "there was an election; run it again")
    print_table(["At", "Consistency", "req/s", "Members, CPU µs", "h2load, CPU µs"],
                ([*case, own["rate"], own["members_us"], own["h2load_us"]] for case, own in medians(runs).items()), labels=2)
    return [{"place": place, "strength": consistency, **figures} for (place, consistency), own in runs.items() for figures in own]

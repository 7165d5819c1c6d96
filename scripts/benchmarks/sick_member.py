"""What clients notice of one slow disk, one hung disk, a leader starved of processor time, and a stall of all disks.

At each of three members, one client writes and another makes linearizable reads, with a pause after each request. A third client renews a
lease of 5 s. A fault begins at the leader after a healthy period, and lasts to the end of the run. The table leaves out the first half of
the fault, in which a cluster may react. A request that fails counts with its timeout of 3 s.

A seccomp filter delays the syncs, and signals stop and continue the starved process.
"""

import contextlib
import signal
import subprocess
import sys
import threading
import time
from argparse import ArgumentParser, Namespace
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from .rig import slow_syncs
from .rig.base import ROOT, RequestFailure, note, wait_for
from .rig.client import Request, etcd_request
from .rig.cluster import Cluster, Member, cluster_of
from .rig.options import STORES, add_names, add_number
from .rig.report import print_table
from .rig.session import Rig

FAULTS = {
    "slow": "One slow disk (400 ms a sync)", "hung": "One hung disk", "starved": "Leader starved (runs 20% of the time)",
    "stalled": "All disks stalled",
}
TIMEOUT = 3.0
# A kind of request, and whether its clients use the member at which the fault begins.
VIEWS = {"Writes at the others": ("write", False), "Writes at the sick member": ("write", True), "Reads at the sick member": ("read", True)}


class Sample(NamedTuple):
    member: str
    kind: str
    # Seconds since the fault began.
    began: float
    ms: float


class Outcome(NamedTuple):
    samples: list[Sample]
    sick: str
    kept_lease: bool

    def select(self, view: str) -> list[Sample]:
        return [sample for sample in self.samples if (sample.kind, sample.member == self.sick) == VIEWS[view]]

    def p99(self, view: str, start: float, end: float) -> float:
        """At the worst of the view's members."""
        chosen = [sample for sample in self.select(view) if start <= sample.began < end]
        times = [sorted(sample.ms for sample in chosen if sample.member == name) for name in {sample.member for sample in chosen}]
        return max((own[len(own) * 99 // 100] for own in times), default=TIMEOUT * 1e3)


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", STORES)
    add_names(parser, "--faults", tuple(FAULTS))
    add_number(parser, "--seconds", 30.0, "length of a fault; the healthy period is a third of it")
    add_number(parser, "--pause", 0.02, "seconds between two requests of a client", zero=True)
    add_number(parser, "--value-size", 4096, "bytes")
    parser.add_argument("--plot", type=Path, metavar="FILE", help="draw the latencies as an SVG file")


def sync_setting(member: Member) -> Path:
    return member.directory.with_suffix(".sync")


def inflict(fault: str, cluster: Cluster, leader: Member, until: float) -> None:
    if fault != "starved":
        for member in cluster.members if fault == "stalled" else [leader]:
            sync_setting(member).write_text("0.4" if fault == "slow" else "inf")
    while time.monotonic() < until:
        if fault == "starved":
            leader.process.child.send_signal(signal.SIGSTOP)
            time.sleep(0.08)
            leader.process.child.send_signal(signal.SIGCONT)
        time.sleep(0.02)


def measure(rig: Rig, store: str, fault: str, options: Namespace) -> Outcome:
    def load(member: Member, kind: str, request: Request) -> None:
        while (began := time.monotonic()) < end and not done.is_set():
            seconds = TIMEOUT
            with contextlib.suppress(RequestFailure):
                member.send(request, TIMEOUT)
                seconds = time.monotonic() - began
            samples.append(Sample(member.name, kind, began - onset, seconds * 1e3))
            time.sleep(options.pause)

    def renew() -> None:
        while not done.is_set():
            for member in cluster.members:
                with contextlib.suppress(RequestFailure):
                    member.etcd("Lease/LeaseKeepAlive", 1, ID=lease)
                done.wait(0.5)

    note(f"{store}: {FAULTS[fault]}")
    samples: list[Sample] = []
    cluster, done = cluster_of(store, rig, tls="mutual"), threading.Event()
    cluster.wrapper = lambda member: [sys.executable, "-I", slow_syncs.__file__, sync_setting(member)]
    with cluster, ThreadPoolExecutor(7) as pool, contextlib.ExitStack() as stack:
        stack.callback(done.set)
        lease = cluster.leader().etcd("Lease/LeaseGrant", TTL=5).ID
        cluster.leader().etcd("KV/Put", key=b"leased", lease=lease)
        onset = time.monotonic() + options.seconds / 3
        end = onset + options.seconds
        pool.submit(renew)
        requests = {"write": etcd_request("KV/Put", key=b"k", value=bytes(options.value_size)), "read": etcd_request("KV/Range", key=b"k")}
        clients = [pool.submit(load, member, kind, request) for member in cluster.members for kind, request in requests.items()]
        time.sleep(options.seconds / 3)
        sick = cluster.leader()
        inflict(fault, cluster, sick, end + TIMEOUT)
        for client in clients:
            client.result()
        for member in cluster.members:
            sync_setting(member).write_text("0")
        time.sleep(2)
        cluster.require_running()
        return Outcome(samples, sick.name, bool(wait_for("a read", lambda: [cluster.leader().etcd("KV/Range", key=b"leased")])[0].kvs))


def draw(outcomes: dict[tuple[str, str], Outcome], names: dict[str, str], options: Namespace) -> None:
    subprocess.run([ROOT / "scripts/setup", "plot"], check=True)
    import matplotlib  # type: ignore[import-not-found,unused-ignore]
    from matplotlib.figure import Figure  # type: ignore[import-not-found,unused-ignore]

    matplotlib.rcParams.update({"svg.fonttype": "none", "font.size": 9, "axes.spines.top": False, "axes.spines.right": False})
    figure = Figure(figsize=(11, 5.6), layout="constrained")
    grid = figure.subplots(len(VIEWS), len(options.faults), sharex=True, sharey=True, squeeze=False)
    starts = range(-int(options.seconds / 3), int(options.seconds) + 1)
    for row, view in zip(grid, VIEWS, strict=True):
        row[0].set_ylabel(view.replace(" at", "\nat"))
        for axes, fault in zip(row, options.faults, strict=True):
            axes.axvspan(0, options.seconds, color="0.94")
            for store in options.stores:
                own = outcomes[fault, store].select(view)
                worst = [max((one.ms for one in own if start - one.ms / 1e3 <= one.began < start + 1), default=None) for start in starts]
                color, style = ("#d55e00", "--") if store == "etcd" else ("#0072b2", "-")
                worst[-1] = worst[-2]
                axes.step(starts, worst, style, where="post", color=color, label=names[store], zorder=3 if store == "etcd" else 2)
            axes.set_yscale("log")
            axes.set_yticks([1, 10, 100, 1000, TIMEOUT * 1e3], ["1 ms", "10 ms", "100 ms", "1 s", "failed"])
            axes.minorticks_off()
            axes.set_title(FAULTS[fault] if view == next(iter(VIEWS)) else "", fontsize=9)
    figure.supxlabel("Seconds since the fault began at the leader. Lines show the slowest request of each second.", fontsize=9)
    figure.legend(*grid[0][0].get_legend_handles_labels(), loc="outside upper center", ncols=2, frameon=False)
    figure.savefig(options.plot)


def run(rig: Rig, options: Namespace) -> object:
    outcomes = {(fault, store): measure(rig, store, fault, options) for fault in options.faults for store in options.stores}
    names, length = {"etcd": f"etcd {rig.etcd_version}", "swiftwater": "Swiftwater"}, options.seconds
    titles = ["Fault", "Store", *VIEWS, "Lease"]
    rows: list[list[object]] = []
    for (fault, store), outcome in outcomes.items():
        times = [(outcome.p99(view, -length, -0.1), outcome.p99(view, length / 2, length)) for view in VIEWS]
        shown = [" → ".join("failed" if ms >= TIMEOUT * 1e3 else f"{ms:,.1f}" for ms in pair) for pair in times]
        rows.append([FAULTS[fault], names[store], *shown, "kept" if outcome.kept_lease else "lost"])
    print("\np99 latency in ms, before → during the fault:")
    print_table(titles, rows, labels=2)
    if options.plot:
        draw(outcomes, names, options)
    return {"machine": rig.machine, "titles": titles, "rows": rows}

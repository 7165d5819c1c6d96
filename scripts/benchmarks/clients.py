"""The native API with 1 to 10,000 clients.

Each client is a connection with one request in flight: half linearizable reads, half writes of 256 bytes. Clients are spread over three
new members. Memory is measured first, with reads alone, so that history does not count.
"""

import subprocess
from argparse import ArgumentParser, Namespace
from pathlib import Path

from .rig.base import ROOT, require
from .rig.cluster import Swiftwater
from .rig.options import add_number
from .rig.process import Peak
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig

# With fewer clients, the members' own variation hides their memory.
FEWEST_FOR_MEMORY = 1000


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--most", 10_000, "the largest number of clients")
    add_number(parser, "--seconds", 5.0, "length of a run")
    add_number(parser, "--rounds", 3, "runs of each number")
    parser.add_argument("--plot", type=Path, metavar="FILE", help="draw the results as SVG or PNG")


def measure(rig: Rig, clients: int, seconds: float) -> Figures:
    with Swiftwater(rig) as cluster:
        def memory() -> int:
            return sum(member.process.memory("RssAnon") for member in cluster.members)

        cluster.fill(1000, 256)
        leader = cluster.leader()
        members = sorted(cluster.members, key=lambda member: member is not leader)
        load = ["--clients", clients, "--inflight", 1]
        idle = memory()
        with Peak(memory) as peak:
            cluster.bench(*load, "--reads", 1, "--seconds", min(seconds, 2), at=members)
        report = cluster.bench(*load, "--seconds", seconds, at=members)
    require(report["connected"] == clients, f"only {report['connected']} of {clients} clients connected; raise ulimit -n")
    return {"rate": report["ops_per_second"], "reads": report["reads"]["p99_us"] / 1e3, "writes": report["writes"]["p99_us"] / 1e3,
            "kib": (peak.value - idle) / clients / 1024}


def draw(table: dict[int, Figures], path: Path) -> None:
    subprocess.run([ROOT / "scripts/setup", "plot"], check=True)
    import matplotlib  # type: ignore[import-not-found,unused-ignore]
    from matplotlib.figure import Figure  # type: ignore[import-not-found,unused-ignore]

    matplotlib.rcParams.update({"svg.fonttype": "none", "font.size": 9, "axes.spines.top": False, "axes.spines.right": False})
    figure = Figure(figsize=(9, 3), layout="constrained")
    rate, latency = figure.subplots(1, 2)
    for axes, name, style in (rate, "rate", "o-"), (latency, "writes", "o-"), (latency, "reads", "s--"):
        axes.plot(list(table), [figures[name] for figures in table.values()], style, label=name, markersize=4)
    rate.set(title="Requests per second", ylim=0)
    latency.set(title="p99 latency, ms", yscale="log")
    latency.legend(frameon=False)
    for axes in rate, latency:
        axes.set(xscale="log", xlabel="Clients")
        axes.xaxis.set_major_formatter("{x:,g}")
        axes.yaxis.set_major_formatter("{x:,g}")
        axes.minorticks_off()
        axes.grid(axis="y", color="0.9")
    figure.savefig(path)


def run(rig: Rig, options: Namespace) -> object:
    counts = sorted({min(10**power, options.most) for power in range(7)})
    table = medians(alternate(counts, options.rounds, lambda clients: measure(rig, clients, options.seconds)))
    print_table(["Clients", "Requests per second", "p99 of reads, ms", "p99 of writes, ms", "Memory per client, KiB"],
                ([clients, float(row["rate"]), row["reads"], row["writes"], row["kib"] if clients >= FEWEST_FOR_MEMORY else None]
                 for clients, row in table.items()), labels=0)
    if options.plot:
        draw(table, options.plot)
    return {"machine": rig.machine, "table": table}

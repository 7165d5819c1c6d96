"""Many kinds of load on both stores, most of them watches. It includes the kinds in which Swiftwater is weakest.

Each row gives the members' CPU time for one operation, and the slowest step. One client takes the steps in turn. The members have
default settings and fsync. Only the rows "at a follower" have three members, and only the handshakes use TLS.

Watches resume behind 50,000 changes to other keys. A row of resuming watches counts as one operation, and a fan-out as one for each
watch.
"""

import subprocess
from argparse import ArgumentParser, Namespace
from pathlib import Path

from .rig import breadth_loads
from .rig.base import ROOT, note
from .rig.breadth_loads import Loads
from .rig.cluster import cluster_of
from .rig.options import STORES, add_names, add_number
from .rig.report import Figures, medians, print_table
from .rig.session import Rig

GROUPS = {
    "resume": breadth_loads.resume, "idle": breadth_loads.idle_watches, "fan-out": breadth_loads.fan_out, "ranges": breadth_loads.ranges,
    "three": breadth_loads.three_members, "operations": breadth_loads.operations, "tls": breadth_loads.handshakes,
}
Table = dict[str, dict[str, Figures]]


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", STORES)
    add_names(parser, "--groups", tuple(GROUPS))
    add_number(parser, "--scale", 1.0, "multiplies the numbers in the rows' names")
    add_number(parser, "--rounds", 3, "runs of each group")
    parser.add_argument("--plot", type=Path, metavar="FILE", help="draw the ratios as SVG or PNG")


def measure(rig: Rig, options: Namespace) -> Table:
    runs: dict[str, dict[str, list[Figures]]] = {}
    for group in options.groups:
        for turn in range(options.rounds):
            for store in reversed(options.stores) if turn % 2 else options.stores:
                note(f"round {turn + 1}, {group}, {store}")
                with cluster_of(store, rig, 3 if group == "three" else 1, "mutual" if group == "tls" else "none") as cluster:
                    GROUPS[group](loads := Loads(cluster, options.scale))
                for row, figures in loads.rows.items():
                    runs.setdefault(row, {}).setdefault(store, []).append(figures)
    return {row: medians(stores) for row, stores in runs.items()}


def draw(ratios: dict[str, float], etcd_version: str, path: Path) -> None:
    subprocess.run([ROOT / "scripts/setup", "plot"], check=True)
    import matplotlib  # type: ignore[import-not-found,unused-ignore]
    from matplotlib.figure import Figure  # type: ignore[import-not-found,unused-ignore]

    matplotlib.rcParams.update({"svg.fonttype": "none", "font.size": 9, "axes.spines.top": False, "axes.spines.right": False})
    figure = Figure(figsize=(8, 0.9 + 0.22 * len(ratios)), layout="constrained")
    axes = figure.subplots()
    names = sorted(ratios, key=ratios.__getitem__)
    bars = axes.barh(names, [ratios[name] - 1 for name in names], left=1, color=["C0" if ratios[name] >= 1 else "C3" for name in names])
    axes.bar_label(bars, [f"{ratios[name]:,.1f}" for name in names], padding=3)
    axes.set(xscale="log", xlabel=f"CPU time of etcd {etcd_version} ÷ CPU time of Swiftwater",
             xlim=(min(0.9, *ratios.values()) / 1.6, max(ratios.values()) * 2), ylim=(-0.7, len(names) - 0.3))
    axes.xaxis.set_major_formatter("{x:,g}")
    axes.minorticks_off()
    axes.axvline(1, color="0.2", linewidth=0.8)
    figure.savefig(path)


def run(rig: Rig, options: Namespace) -> object:
    table = measure(rig, options)
    ratios = {row: own["etcd"]["cpu_us"] / own["swiftwater"]["cpu_us"] for row, own in table.items() if len(own) == len(STORES)}

    def cells(row: str, name: str) -> list[float | None]:
        return [table[row].get(store, {}).get(name) for store in STORES]

    print_table(["Load", "etcd, CPU µs", "Swiftwater, CPU µs", "Ratio", "etcd, slowest ms", "Swiftwater, slowest ms"],
                ([row, *cells(row, "cpu_us"), ratios.get(row), *cells(row, "slowest_ms")] for row in table))
    if options.plot and ratios:
        draw(ratios, rig.etcd_version, options.plot)
    return {"machine": rig.machine, "table": table}

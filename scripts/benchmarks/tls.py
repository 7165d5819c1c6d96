"""Throughput with mutual TLS, relative to plaintext.

Runs are many and short, because the speed of a shared machine changes from second to second.
"""

import statistics
from argparse import ArgumentParser, Namespace

from .rig.cluster import Swiftwater
from .rig.options import add_number
from .rig.report import Figures, alternate, print_table
from .rig.session import Rig

# Reads come first: a cluster that was written to may write a snapshot during the other one's run.
LOADS = {f"{kind} {clients}": (kind, clients, inflight) for kind in ("reads", "writes") for clients, inflight in ((1, 1), (100, 10))}


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--rounds", 50, "runs of each cluster")
    add_number(parser, "--seconds", 0.3, "length of a run, which starts with new connections")
    parser.add_argument("--only", choices=LOADS, help="one load, by its kind and connections")


def measure(clusters: dict[str, Swiftwater], options: Namespace, kind: str, clients: int, inflight: int) -> Figures:
    def once(name: str) -> Figures:
        report = clusters[name].bench("--fill", "--keys", 100, "--clients", clients, "--inflight", inflight, "--seconds", options.seconds,
                                      "--reads", int(kind == "reads"))
        return {"rate": report[kind]["count"] / options.seconds}

    return {name: statistics.mean(run["rate"] for run in runs) for name, runs in alternate(list(clusters), options.rounds, once).items()}


def run(rig: Rig, options: Namespace) -> object:
    with Swiftwater(rig) as plain, Swiftwater(rig, tls="mutual") as secure:
        found = {"{}, {}×{}".format(*load): measure({"plain": plain, "tls": secure}, options, *load)
                 for name, load in LOADS.items() if options.only in (None, name)}
    print_table(["Load", "Plaintext, req/s", "TLS, req/s", "Share"],
                ([load, rates["plain"], rates["tls"], f"{rates['tls'] / rates['plain']:.0%}"] for load, rates in found.items()))
    return found

"""Saturated writes and reads on Swiftwater, Valkey and ZooKeeper, whose guarantees differ.

Each store has three members on loopback, with fsync and without TLS, and holds 1,000 keys of 256 bytes. All clients use the leader.
A load such as 8 × 32 has 8 connections with 32 requests in flight on each. A batch is one request for 32 keys: a transaction, MSET or
MGET, multi or multiRead. Rates and CPU time count keys, and CPU time is that of all three members.

`swiftwater bench` loads Swiftwater. The others get a small client in C, which checks every response and leaves more of the cores to the
servers. So compare CPU time rather than rates. Valkey's writes share one WAIT and WAITAOF for each pipeline.
Before measuring, both followers are stopped: a write must wait until they continue.

Needs cc. `scripts/setup peers` runs first, and installs Valkey, ZooKeeper and Java.
"""

import contextlib
import signal
import subprocess
from argparse import ArgumentParser, Namespace
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from .rig import plots
from .rig.base import ROOT, require
from .rig.options import add_names, add_number
from .rig.peer_stores import Load, Store, SwiftwaterStore, Valkey, ZooKeeper
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig

KINDS: dict[str, type[Store]] = {"swiftwater": SwiftwaterStore, "valkey": Valkey, "zookeeper": ZooKeeper}
TITLES = {"swiftwater": "Swiftwater", "valkey": "Valkey", "zookeeper": "ZooKeeper"}
MEASURES = {"rate": "Keys per second", "cpu_us": "CPU µs per key"}
LOADS = {
    "Write, 256 × 1": Load(True, 256, 1),
    "Write, 8 × 32": Load(True, 8, 32),
    "Write, 8 × 32 batches": Load(True, 8, 32, batch=32),
    "Read, 256 × 1": Load(False, 256, 1),
    "Read, 8 × 32": Load(False, 8, 32),
    "Read, 8 × 32 batches": Load(False, 8, 32, batch=32),
}


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", tuple(KINDS))
    add_number(parser, "--seconds", 3.0, "length of each run")
    add_number(parser, "--rounds", 3, "runs of each load")
    parser.add_argument("--plot", type=Path, metavar="FILE", help="draw the results as SVG or PNG")


def write_waits_for_follower(store: Store) -> bool:
    with ThreadPoolExecutor(1) as pool:
        try:
            for follower in store.followers:
                follower.child.send_signal(signal.SIGSTOP)
                follower.wait_until_stopped()
            write = pool.submit(store.write)
            # Shorter than any store's election timeout.
            has_waited = not wait([write], 0.3).done
        finally:
            for follower in store.followers:
                follower.child.send_signal(signal.SIGCONT)
        write.result()
    return has_waited


def measure(store: Store, name: str, options: Namespace) -> dict[str, Figures]:
    def one_run(row: str) -> Figures:
        # A new connection costs ZooKeeper a replicated write, which must not count.
        cpu_at_start: list[float] = []
        keys, rate = store.run(LOADS[row], options.seconds, lambda: cpu_at_start.append(store.cpu_seconds()))
        return {"rate": rate, "cpu_us": (store.cpu_seconds() - cpu_at_start[0]) / keys * 1e6}

    require(write_waits_for_follower(store), f"{name} acknowledged a write while both followers were stopped")
    table: dict[str, Figures] = {}
    for row, load in LOADS.items():
        store.run(load, options.seconds * store.warm_up, lambda: None)
        table |= medians(alternate([row], options.rounds, one_run))
    return table


def run(rig: Rig, options: Namespace) -> object:
    if options.stores != ["swiftwater"]:
        subprocess.run([ROOT / "scripts/setup", "peers"], check=True)
    table: dict[str, dict[str, Figures]] = {}
    guarantees = []
    for name in options.stores:
        with contextlib.ExitStack() as stack:
            store = KINDS[name](rig, stack)
            table[name] = measure(store, TITLES[name], options)
        rig.machine["versions"][name] = store.version
        guarantees.append([f"{TITLES[name]} {store.version}", store.write_guarantee, store.read_guarantee])
    print_table(["Store", "A write", "A read"], guarantees, labels=3)
    for key, title in MEASURES.items():
        print_table([title, *(TITLES[name] for name in table)], ([row, *(rows[row][key] for rows in table.values())] for row in LOADS))
    if options.plot:
        plots.install()
        panels = {title: {TITLES[name]: {row: rows[row][key] for row in LOADS} for name, rows in table.items()}
                  for key, title in MEASURES.items()}
        plots.draw_bars(panels, "Connections × requests in flight; a batch has 32 keys", options.plot)
    return {"machine": rig.machine, "table": table}

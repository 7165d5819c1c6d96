"""The rate of the Python package, relative to bare gRPC stubs without sessions or retries.

Both call the leader of three members, in many short runs that alternate.
"""

import json
import sys
from argparse import ArgumentParser, Namespace
from pathlib import Path

from .rig.base import ROOT
from .rig.cluster import Swiftwater
from .rig.options import add_number
from .rig.report import print_table
from .rig.session import Rig


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--rounds", 15, "runs of 800 requests")


def run(rig: Rig, options: Namespace) -> object:
    with Swiftwater(rig) as cluster:
        # This process has other stubs under the package's name.
        command = ["env", f"PYTHONPATH={ROOT}/swiftwater-python/src", sys.executable, Path(__file__).parent / "rig/python_load.py"]
        rows = json.loads(rig.spawn("python", [*command, cluster.leader().address, options.rounds]).result(3600))
    print_table(["Call", "Threads or tasks", "Stubs, req/s", "Package, req/s", "Share"], ([*row, f"{row[3] / row[2]:.0%}"] for row in rows))
    return rows

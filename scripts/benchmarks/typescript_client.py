"""The rate of the TypeScript package, relative to bare node:http2 calls without sessions or retries.

Both call the leader of three members, in many short runs that alternate.
"""

import json
import subprocess
from argparse import ArgumentParser, Namespace
from pathlib import Path

from .rig.base import ROOT
from .rig.cluster import Swiftwater
from .rig.options import add_number
from .rig.report import print_table
from .rig.session import Rig


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--rounds", 15, "runs of 1,600 requests")


def run(rig: Rig, options: Namespace) -> object:
    subprocess.run([ROOT / "scripts/typescript", "build"], check=True)
    with Swiftwater(rig) as cluster:
        command = ["node", Path(__file__).parent / "rig/typescript_load.mjs", cluster.leader().address, options.rounds]
        rows = json.loads(rig.spawn("node", command).result(3600))
    print_table(["Call", "Callers", "Bare, req/s", "Package, req/s", "Bare, CPU µs", "Package, CPU µs", "Share"],
                ([*row, f"{row[3] / row[2]:.0%}"] for row in rows))
    return rows

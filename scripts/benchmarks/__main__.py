"""Chooses a benchmark, builds the programs, and runs it in a rig."""

import argparse
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

from . import (
    apiserver,
    archive,
    big_state,
    breadth,
    clients,
    distance,
    history,
    hot_functions,
    interfaces,
    json_api,
    kubernetes,
    load,
    many_watches,
    pages,
    peers,
    python_client,
    reads,
    requests,
    sick_member,
    size,
    threads,
    tls,
    turn_cost,
    typescript_client,
    watch,
    work_queue,
)
from .rig.base import ROOT, Failure, note
from .rig.session import Rig

BENCHMARKS = {
    "apiserver": apiserver, "kubernetes": kubernetes, "load": load, "size": size, "threads": threads,
    "requests": requests, "reads": reads, "json": json_api, "tls": tls, "watch": watch, "history": history, "big-state": big_state,
    "pages": pages, "archive": archive, "hot-functions": hot_functions, "sick-member": sick_member, "turn-cost": turn_cost,
    "clients": clients, "python": python_client, "typescript": typescript_client, "breadth": breadth, "many-watches": many_watches,
    "peers": peers, "distance": distance, "interfaces": interfaces, "queue": work_queue,
}
# Programs of Tests/python, which use the fault injection of the test suites.
FAULT_TESTS = {
    "failover": "How long writers wait when the leader is killed, frozen or cut off.",
    "handover": "How long writers wait when the leader restarts gracefully.",
    "overload": "How long innocent clients wait during floods, and for a member to recover from disk faults.",
    "replace-all": "Replaces every member under load.",
    "storm": "Kills, partitions and failing disks, with a check of the clients' history.",
    "archive-soak": "Leader kills and an S3 outage, then restores that are compared with a model.",
}


def usage() -> str:
    summaries = {name: str(module.__doc__).splitlines()[0] for name, module in BENCHMARKS.items()} | FAULT_TESTS
    return "usage: scripts/bench NAME [--help]\n" + "".join(f"\n  {name:14} {summary}" for name, summary in summaries.items())


def programs(directory: Path | None) -> Path:
    if directory is None:
        note("building (the first time takes some minutes)")
        subprocess.run([ROOT / "scripts/setup", "build"], check=True)
        # Without testing enabled, like the packages.
        subprocess.run(["swift", "build", "-c", "release", "--scratch-path", ".build-bench"], cwd=ROOT, stdout=sys.stderr, check=True)
        directory = ROOT / ".build-bench/release"
    for name in ("swiftwaterd", "swiftwater"):
        if not os.access(directory / name, os.X_OK):
            raise Failure(f"no {name} in {directory}; omit --programs to build it")
    return directory.resolve()


def run(name: str, words: list[str]) -> None:
    parser = argparse.ArgumentParser(f"scripts/bench {name}", add_help=name in BENCHMARKS, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--programs", type=Path, default=os.environ.get("SWIFTWATER_BIN_DIR") or None, metavar="DIR",
                        help="use the programs in DIR instead of building (or set SWIFTWATER_BIN_DIR)")
    parser.add_argument("--etcd", default=os.environ.get("ETCD") or str(ROOT / ".venv-etcd/usr/bin/etcd"), metavar="PROGRAM",
                        help="the etcd to compare with (or set ETCD); default: the one from scripts/setup")
    if name in FAULT_TESTS:
        options, rest = parser.parse_known_args(words)
        subprocess.run([ROOT / "scripts/setup", "test"], check=True)
        os.execv(ROOT / "scripts/python", ["python", name.replace("-", "_"), str(programs(options.programs)), *rest])
    parser.add_argument("--data-dir", "--directory", type=Path, default=ROOT / ".build", metavar="DIR",
                        help="where to create the temporary data directory; default: .build")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the results to FILE")
    parser.description = BENCHMARKS[name].__doc__
    BENCHMARKS[name].add_options(parser)
    options = parser.parse_args(words)
    with Rig(programs(options.programs), options.etcd, options.data_dir) as rig:
        print(rig.describe(with_etcd="etcd" in getattr(options, "stores", ())))
        results = BENCHMARKS[name].run(rig, options)
        if options.json:
            options.json.write_text(json.dumps(results, indent=2) + "\n")
        if rig.problems:
            raise Failure("; ".join(rig.problems))


def main() -> int:
    name, *words = sys.argv[1:] or [""]
    if name in ("-h", "--help"):
        print(usage())
        return 0
    if name not in BENCHMARKS and name not in FAULT_TESTS:
        note(f"bench: unknown benchmark {name!r}\n{usage()}" if name else usage())
        return os.EX_USAGE
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        run(name, words)
    except (Failure, OSError, subprocess.SubprocessError) as error:
        note(f"bench {name}: {error}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

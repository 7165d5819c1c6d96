"""The work queue in asyncio, beside Python's job libraries on Valkey and PostgreSQL.

Swiftwater has three members, and its clients call the leader. Each other library has one server, which syncs every write: Valkey with
`appendfsync always`, and PostgreSQL with its defaults. Nothing uses TLS, keeps results or logs jobs. Payloads have 100 bytes.

  No-op jobs   One process at concurrency 64 drains a backlog. The rate and the processor times are of the middle 80 % of the jobs.
  Commits      The same, but each job writes one key with `job.commit`. In pgqueuer it inserts one row through asyncpg's default pool,
               in a transaction that does not include the end of the job.
  Latency      The median time from the start of a put to the start of its handler, in one process, with one job at a time. Swiftwater
               has 64 idle workers, each with its own lease and Take; the others have one at concurrency 64. arq polls every millisecond.

A run fails unless every job has run once, and every write is stored. If any other library is chosen, `scripts/setup queues` runs first,
and all libraries use uvloop.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys
from argparse import ArgumentParser, Namespace
from pathlib import Path
from typing import NamedTuple

from .rig.base import ROOT, require, wait_for
from .rig.cluster import Swiftwater
from .rig.options import add_names, add_number
from .rig.peer_stores import ask
from .rig.process import Process
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig

ENVIRONMENT = ROOT / ".venv-queues"
ON_VALKEY = ("saq", "arq", "bullmq", "dramatiq")
# The jobs of each measure. A backlog lasts for a few seconds.
JOBS = {
    "swiftwater": {"noop": 30_000, "commit": 10_000, "latency": 200},
    "pgqueuer": {"noop": 20_000, "commit": 4_000, "latency": 100},
    "dramatiq": {"noop": 4_000, "latency": 10},
    **{library: {"noop": 1_500, "latency": 100} for library in ("saq", "arq", "bullmq")},
}
COLUMNS = {
    "noop_rate": "No-op jobs a second", "noop_worker_us": "Worker, µs for each", "noop_servers_us": "Servers, µs for each",
    "commit_rate": "Commits a second", "commit_worker_us": "Worker, µs for each", "commit_servers_us": "Servers, µs for each",
    "latency_ms": "Put to start, ms",
}


class Server(NamedTuple):
    title: str
    address: str
    processes: list[Process]


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--libraries", ("swiftwater", "pgqueuer", *ON_VALKEY))
    add_number(parser, "--scale", 1.0, "multiplies the number of jobs")
    add_number(parser, "--rounds", 3, "rounds")


def program(name: str) -> str:
    found = shutil.which(name, path=os.pathsep.join([str(ENVIRONMENT / "servers/bin"), *os.get_exec_path()]))
    require(found, f"{name} not found; install micromamba, mamba or conda, or put it on PATH")
    return str(found)


def start_valkey(rig: Rig) -> Server:
    address = rig.free_address()
    port = int(address.rpartition(":")[2])
    server = rig.spawn("valkey", [program("valkey-server"), "--bind", "127.0.0.1", "--port", port, "--dir", rig.data, "--save", "",
                                  "--appendonly", "yes", "--appendfsync", "always"])
    wait_for("Valkey", lambda: "PONG" in ask(server, port, b"PING\r\nQUIT\r\n"))
    return Server("Valkey", address, [server])


def start_postgres(rig: Rig, stack: contextlib.ExitStack) -> Server:
    def is_ready() -> bool:
        server.require_running()
        return subprocess.run([program("pg_isready"), "--quiet", "--host", host, "--port", port]).returncode == 0

    address = rig.free_address()
    host, port = address.split(":")
    data = rig.data / "postgres"
    # PostgreSQL refuses to run as root.
    user = ["unshare", "--map-user=1", "--map-group=1"] if os.geteuid() == 0 else []
    rig.spawn("initdb", [*user, program("initdb"), "--auth", "trust", "--username", "postgres", "--no-sync", data]).result()
    server = rig.spawn("postgres", [*user, program("postgres"), "-D", data, "-h", host, "-p", port, "-k", ""])
    # SIGKILL would leave its children and its shared memory behind.
    stack.callback(server.child.wait, 60)
    stack.callback(server.child.terminate)
    wait_for("PostgreSQL", is_ready, pause=0.1)
    return Server("PostgreSQL", address, [server])


def start_servers(rig: Rig, libraries: list[str], stack: contextlib.ExitStack) -> dict[str, Server]:
    servers = {}
    if "swiftwater" in libraries:
        cluster = stack.enter_context(Swiftwater(rig))
        servers["swiftwater"] = Server("Three members", cluster.leader().address, [member.process for member in cluster.members])
    if "pgqueuer" in libraries:
        servers["pgqueuer"] = start_postgres(rig, stack)
    if set(ON_VALKEY) & set(libraries):
        servers |= dict.fromkeys(ON_VALKEY, start_valkey(rig))
    return servers


def print_ratios(table: dict[str, Figures]) -> None:
    ours = table["swiftwater"]
    rows = []
    if rates := [figures["noop_rate"] for library, figures in table.items() if library in ON_VALKEY]:
        rows.append(("No-op jobs a second, to the fastest library on Valkey", ours["noop_rate"] / max(rates)))
    if "pgqueuer" in table:
        rows.append(("No-op jobs a second, to pgqueuer", ours["noop_rate"] / table["pgqueuer"]["noop_rate"]))
        rows.append(("Commits a second, to pgqueuer", ours["commit_rate"] / table["pgqueuer"]["commit_rate"]))
    rows.append((f"Put to start, to a `set` of {ours['set_ms']:.2f} ms", ours["latency_ms"] / ours["set_ms"]))
    print_table(["Swiftwater's figure", "Ratio"], rows)


def run(rig: Rig, options: Namespace) -> object:
    def measure(library: str) -> Figures:
        server = servers[library]
        figures: Figures = {}
        for name, jobs in JOBS[library].items():
            count = max(round(jobs * options.scale), 3 if name == "latency" else 200)
            words = [library, name, count, server.address, *(process.pid for process in server.processes)]
            figures |= json.loads(rig.spawn(library, [*load, *words]).result())
        return figures

    has_peers = options.libraries != ["swiftwater"]
    if has_peers:
        subprocess.run([ROOT / "scripts/setup", "queues"], check=True)
    python = ENVIRONMENT / "bin/python" if has_peers else sys.executable
    # This process has other stubs under the package's name.
    load = ["env", f"PYTHONPATH={ROOT}/swiftwater-python/src", python, Path(__file__).parent / "rig/queue_load.py"]
    with contextlib.ExitStack() as stack:
        servers = start_servers(rig, options.libraries, stack)
        table = medians(alternate(options.libraries, options.rounds, measure))
    print_table(["Library", "Servers", *COLUMNS.values()],
                ([library, servers[library].title, *map(figures.get, COLUMNS)] for library, figures in table.items()), labels=2)
    if "swiftwater" in table:
        print_ratios(table)
    return table

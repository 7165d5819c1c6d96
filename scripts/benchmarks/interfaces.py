"""Every feature through every interface, on a small and a large input, beside redis-py, etcdctl and etcd.

Clients call the leader of three members, without TLS. redis-py is the asyncio client of one Valkey that keeps no log. A figure is the
wall time of one operation, in the median of the rounds, and includes the start of a command. The last two rows have 64 callers in one
process. Small and large mean:

  get, set, watch   a value of 256 bytes or 1 MB; a watch sets the key and waits for its event
  range             10 or 10,000 keys with values of 100 bytes
  transaction       2 or 100 sets

A lock is free, and is released again. `scripts/setup interfaces` runs first if Valkey is among the stores.
"""

import base64
import contextlib
import http.client
import json
import os
import shutil
import subprocess
import sys
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from .rig.base import ROOT, RequestFailure, require, wait_for
from .rig.client import etcd_request
from .rig.cluster import Cluster, Etcd, Member, Swiftwater
from .rig.options import add_names, add_number
from .rig.peer_stores import ask
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig

Calls = dict[str, Callable[[], object]]
VALUES = {"small": "x" * 256, "large": "x" * 1_000_000}
KEYS = {"small": 10, "large": 10_000}
SETS = {"small": 2, "large": 100}
ROWS = [*(f"{feature}, {size}" for feature in ("get", "set", "range", "transaction", "watch") for size in VALUES),
        "lock", "counter", "get, 64 callers", "set, 64 callers"]


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", ("swiftwater", "etcd", "valkey"))
    add_number(parser, "--seconds", 0.3, "length of one measurement")
    add_number(parser, "--rounds", 3, "rounds")
    parser.add_argument("--swift", action="store_true", help="also time the Swift library, whose first build takes about 15 minutes")


def timed(calls: Calls, seconds: float) -> Figures:
    """Microseconds for each call, after one that is not counted."""
    figures = {}
    for name, call in calls.items():
        call()
        began = time.perf_counter()
        count = 0
        while count == 0 or time.perf_counter() < began + seconds:
            call()
            count += 1
        figures[name] = 1e6 * (time.perf_counter() - began) / count
    return figures


def sized(make: Callable[[str], Calls]) -> Calls:
    return {f"{feature}, {size}": call for size in VALUES for feature, call in make(size).items()}


def puts(prefix: str, numbers: Sequence[int]) -> list[object]:
    return [{"request_put": {"key": f"{prefix}/{number:05}".encode(), "value": b"v" * 100}} for number in numbers]


def fill(member: Member) -> None:
    for size, count in KEYS.items():
        member.etcd("KV/Put", key=size.encode(), value=VALUES[size].encode())
        for first in range(0, count, 100):
            member.etcd("KV/Txn", success=puts(f"range-{size}", range(first, min(first + 100, count))))


def fresh_values(size: str) -> Iterator[str]:
    """Successive values are unrelated, so the history saves nothing by deltas."""
    values = [base64.b64encode(os.urandom(len(VALUES[size]) * 3 // 4)).decode() for _ in range(2)]
    while True:
        yield from values


def etcd_api(member: Member, stack: contextlib.ExitStack) -> Calls:
    def make(size: str) -> Calls:
        def watch() -> None:
            member.etcd("KV/Put", key=watched, value=next(values).encode())
            next(events)

        values = fresh_values(size)
        watched = f"etcd-watch-{size}".encode()
        events = stack.enter_context(member.stream(etcd_request("Watch/Watch", create_request={"key": watched})))
        next(events)
        return {
            "get": lambda: member.etcd("KV/Range", key=size.encode()),
            "set": lambda: member.etcd("KV/Put", key=b"set", value=next(values).encode()),
            "range": lambda: member.etcd("KV/Range", key=f"range-{size}/".encode(), range_end=f"range-{size}0".encode()),
            "transaction": lambda: member.etcd("KV/Txn", success=puts("transaction", range(SETS[size]))),
            "watch": watch,
        }

    return sized(make)


def json_api(member: Member, stack: contextlib.ExitStack) -> Calls:
    def connect() -> http.client.HTTPConnection:
        return stack.enter_context(contextlib.closing(http.client.HTTPConnection(member.address)))

    def post(path: str, **fields: object) -> bytes:
        connection.request("POST", f"/v1/{path}", json.dumps(fields))
        response = connection.getresponse()
        body = response.read()
        require(response.status == 200, f"/v1/{path}: {body[:200]!r}")
        return body

    def call(path: str, **fields: object) -> Any:
        return json.loads(post(path, **fields))

    def lock() -> None:
        lease = call("lease/grant", ttl_ms=10_000)["id"]
        post("lease/lock", name="lock", lease=lease)
        call("lease/revoke", id=lease)

    def make(size: str) -> Calls:
        def watch() -> None:
            call("kv/set", key=f"json-watch-{size}", value={"data": next(values)})
            json.loads(next(line for line in events if b'"changes":[{' in line).removeprefix(b"data: "))

        values = fresh_values(size)
        watcher = connect()
        watcher.request("GET", f"/v1/kv/watch?key=json-watch-{size}")
        events = watcher.getresponse()
        sets = [{"set": {"key": f"transaction/{number:05}", "value": {"data": "v" * 100}}} for number in range(SETS[size])]
        return {
            "get": lambda: call("kv/get", key=size),
            "set": lambda: call("kv/set", key="set", value={"data": next(values)}),
            "range": lambda: pages(f"range-{size}/"),
            "transaction": lambda: call("kv/transact", operations=sets),
            "watch": watch,
        }

    def pages(prefix: str) -> None:
        page = call("kv/range", prefix=prefix, limit=10_000)
        while page["more"]:
            page = call("kv/range", prefix=prefix, limit=10_000, start_after=page["entries"][-1]["key"])

    connection = connect()
    return sized(make) | {"lock": lock, "counter": lambda: call("kv/increment", key="counter")}


def command_line(program: object, member: Member, is_etcdctl: bool) -> Calls:
    def run(*words: str, given: str = "") -> None:
        subprocess.run([str(program), f"--endpoints={member.address}", *words], input=given.encode(), stdout=subprocess.DEVNULL, check=True)

    def make(size: str) -> Calls:
        values = fresh_values(size)
        sets = [f"transaction/{number:05} {'v' * 100}" for number in range(SETS[size])]
        calls: Calls = {"get": lambda: run("get", size), "range": lambda: run("get", "--prefix", f"range-{size}/")}
        if is_etcdctl:
            script = "\n" + "".join(f"put {each}\n" for each in sets) + "\n\n"
            return calls | {"set": lambda: run("put", "set", given=next(values)), "transaction": lambda: run("txn", given=script)}
        return calls | {"set": lambda: run("set", "set", "--file", "-", given=next(values)),
                        "transaction": lambda: run("transaction", "; ".join(f"set {each}" for each in sets))}

    counter: Calls = {} if is_etcdctl else {"counter": lambda: run("increment", "counter")}
    return sized(make) | {"lock": lambda: run("lock", "lock", "--", "true")} | counter


def start_valkey(rig: Rig) -> str:
    subprocess.run([ROOT / "scripts/setup", "interfaces"], check=True)
    address = rig.free_address()
    port = int(address.rpartition(":")[2])
    program = shutil.which("valkey-server", path=os.pathsep.join([str(ROOT / ".venv/valkey/bin"), *os.get_exec_path()]))
    server = rig.spawn("valkey", [program, "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", rig.data])

    def answers() -> bool:
        with contextlib.suppress(RequestFailure):
            return "PONG" in ask(server, port, b"PING\r\nQUIT\r\n")
        return False

    wait_for("Valkey", answers)
    return address


def run(rig: Rig, options: Namespace) -> object:
    def in_process(calls: Callable[[contextlib.ExitStack], Calls]) -> Callable[[], Figures]:
        def measure() -> Figures:
            with contextlib.ExitStack() as connections:
                return timed(calls(connections), options.seconds)
        return measure

    def program(*command: object) -> Callable[[], Figures]:
        return lambda: json.loads(rig.spawn("client", [*command, options.seconds]).result(3600))

    def leader_of(cluster: Cluster) -> Member:
        leader = stack.enter_context(cluster).leader()
        fill(leader)
        return leader

    if options.swift:
        subprocess.run([ROOT / "scripts/test-library", "load"], stdout=sys.stderr, check=True)
    folder = Path(__file__).parent / "rig"
    # This process has other stubs under the package's name.
    python = ["env", f"PYTHONPATH={ROOT}/swiftwater-python/src", sys.executable, folder / "interface_load.py"]
    subjects: dict[str, Callable[[], Figures]] = {}
    with contextlib.ExitStack() as stack:
        if "swiftwater" in options.stores:
            subprocess.run([ROOT / "scripts/typescript", "build"], check=True)
            ours = leader_of(Swiftwater(rig))
            subjects["Python"] = program(*python, "blocking", ours.address)
            subjects["asyncio"] = program(*python, "asyncio", ours.address)
            subjects["TypeScript"] = program("node", folder / "interface_load.mjs", ours.address)
            if options.swift:
                subjects["Swift"] = program(ROOT / ".build-library/release/InterfaceLoad", ours.address)
            subjects["JSON"] = in_process(lambda connections: json_api(ours, connections))
            subjects["etcd's API"] = in_process(lambda connections: etcd_api(ours, connections))
            subjects["Command line"] = in_process(lambda _: command_line(rig.programs / "swiftwater", ours, is_etcdctl=False))
        if "etcd" in options.stores:
            etcd = leader_of(Etcd(rig))
            subjects["etcd"] = in_process(lambda connections: etcd_api(etcd, connections))
            subjects["etcdctl"] = in_process(lambda _: command_line(Path(rig.etcd).with_name("etcdctl"), etcd, is_etcdctl=True))
        if "valkey" in options.stores:
            subjects["redis-py"] = program(*python, "redis", start_valkey(rig))
        table = medians(alternate(list(subjects), options.rounds, lambda name: subjects[name]()))
    print_table(["µs for one", *table], ([row, *(figures.get(row) for figures in table.values())] for row in ROWS))
    return table

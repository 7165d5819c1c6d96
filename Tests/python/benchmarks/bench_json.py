"""Compares JSON puts and ranges with etcd's gateway, on one member each. Needs wrk; ETCD names the etcd program:
`scripts/python bench_json DIRECTORY-OF-THE-PROGRAMS`."""

import base64
import contextlib
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import etcd_stores
import httpx

PORT = int(os.environ.get("SWIFTWATER_FIRST_PORT", "24000"))
ADDRESS = f"127.0.0.1:{PORT}"


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


VALUE = encoded("v" * 256)
LOADS = {
    "range of 1 key": ("range", {"key": encoded("k/1")}),
    "range of 100 keys": ("range", {"key": encoded("k/"), "range_end": encoded("k0")}),
    "put": ("put", {"key": encoded("p"), "value": VALUE}),
}


@contextlib.contextmanager
def server(command: list[str]) -> Iterator[int]:
    with tempfile.TemporaryDirectory() as data, subprocess.Popen([*command, "--data-dir", data], stderr=subprocess.DEVNULL) as process:
        try:
            etcd_stores.wait_until_ready(ADDRESS, 30)
            with httpx.Client(trust_env=False) as client:
                for number in range(100):
                    client.post(f"http://{ADDRESS}/v3/kv/put", json={"key": encoded(f"k/{number}"), "value": VALUE}).raise_for_status()
            yield process.pid
        finally:
            process.terminate()


def cpu_seconds(pid: int) -> float:
    return sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def measure(pid: int, method: str, body: dict[str, str]) -> tuple[float, float]:
    """Returns requests per second, and the server's microseconds of CPU for each."""
    with tempfile.NamedTemporaryFile("w", suffix=".lua") as script:
        print(f"wrk.method = 'POST'\nwrk.body = '{json.dumps(body)}'", file=script, flush=True)
        before = cpu_seconds(pid)
        report = subprocess.check_output(["wrk", "-t1", "-c64", "-d3s", "-s", script.name, f"http://{ADDRESS}/v3/kv/{method}"], text=True)
    if "Non-2xx" in report:
        sys.exit(report)
    count, rate = re.findall(r"(\d+) requests in.*Requests/sec:\s+([\d.]+)", report, re.S)[0]
    return float(rate), (cpu_seconds(pid) - before) / int(count) * 1e6


def main(programs: str) -> None:
    client, peer = f"http://{ADDRESS}", f"http://127.0.0.1:{PORT + 1}"
    etcd = [os.environ.get("ETCD", "etcd"), "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer]
    for command in (etcd, [f"{programs}/swiftwaterd", "--listen", ADDRESS]):
        with server(command) as pid:
            for name, (method, body) in LOADS.items():
                rate, cpu = map(statistics.median, zip(*(measure(pid, method, body) for _ in range(3)), strict=True))
                print(f"{Path(command[0]).name:12} {name:18} {rate:8,.0f} /s {cpu:6.0f} µs")


if __name__ == "__main__":
    main(sys.argv[1])

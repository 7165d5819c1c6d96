"""The headline: a Kubernetes-like workload on three members of each store.

Both stores have their default settings, and mutual TLS for clients and peers. They run at full speed, then at one fixed rate, at which
their latencies are comparable. Each run has a new cluster, and verifies what it wrote.
"""

from argparse import ArgumentParser, Namespace

from .rig.base import MIB, require
from .rig.cluster import cluster_of
from .rig.options import STORES, add_names, add_number
from .rig.report import Figures, alternate, medians, print_comparison
from .rig.session import Rig
from .rig.workload import Workload

MEASURES = {
    "rate": "Requests per second",
    "p50_ms": "Median latency, ms",
    "p99_ms": "p99 latency, ms",
    "watch_p99_ms": "p99 watch delay, ms",
    "cpu_us": "CPU time per request, µs",
    "resident_mib": "Peak resident memory, MiB",
    "anonymous_mib": "Peak anonymous memory, MiB",
    "disk_kib": "Disk writes per request, KiB",
}


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", STORES)
    add_names(parser, "--speeds", ("full", "fixed"))
    add_number(parser, "--rate", None, "operations a second at the fixed rate; default: half the slower store's full speed")
    add_number(parser, "--rounds", 3, "runs of each store at each speed")
    add_number(parser, "--seconds", 20.0, "length of a run")
    add_number(parser, "--keys", 10_000, "number of pods")
    parser.add_argument("--encrypted", action="store_true", help="change every byte in each update; default: 32 bytes in each KiB")


def measure(rig: Rig, options: Namespace, store: str, rate: int | None) -> Figures:
    with cluster_of(store, rig, tls="mutual") as cluster:
        flags = ["--keys", options.keys, *(["--rate", rate] if rate else []), *["--encrypted"] * options.encrypted]
        report = Workload(cluster, options.seconds, *flags).report()
    require(all(member["source"] == "proc" and not member["partial"] for member in report["members"]),
            f"a member of {store} exited, or its figures in /proc are not readable")
    return {
        "rate": float(report["ops_per_second"]), "p50_ms": report["all"]["p50_us"] / 1000, "p99_ms": report["all"]["p99_us"] / 1000,
        "watch_p99_ms": report["watch_delay"]["p99_us"] / 1000, "cpu_us": float(report["cpu_us_per_request"]),
        "resident_mib": max(member["peak_memory_bytes"] for member in report["members"]) / MIB,
        "anonymous_mib": max(member["peak_anonymous_bytes"] for member in report["members"]) / MIB,
        "disk_kib": report["disk_write_bytes"] / report["requests"] / 1024,
        "generator_us": report["generator_cpu_seconds"] / report["requests"] * 1e6,
        "retries": report["errors"], "elections": report["term_changes"],
    }


def compare(rig: Rig, options: Namespace, rate: int | None) -> dict[str, list[Figures]]:
    runs = alternate(options.stores, options.rounds, lambda store: measure(rig, options, store, rate))
    print(f"\nAt {rate:,} operations a second:" if rate else "\nAt full speed:")
    print_comparison(MEASURES, medians(runs), rig.etcd_version)
    for store, own in runs.items():
        retries, elections = (sum(run[name] for run in own) for name in ("retries", "elections"))
        if retries or elections:
            print(f"\n{store} had {retries:,} retried requests and {elections} elections.")
        if rate and min(run["rate"] for run in own) < 0.95 * rate:
            print(f"\n{store} did not sustain this rate in every run, so its latencies include a backlog. Pass a lower --rate.")
    return runs


def run(rig: Rig, options: Namespace) -> object:
    require(options.rate or "full" in options.speeds, "--speeds fixed needs --rate")
    runs = {}
    if "full" in options.speeds:
        runs["full"] = compare(rig, options, None)
    if "fixed" in options.speeds:
        rate = options.rate or float(f"{min(own['rate'] for own in medians(runs['full']).values()) / 2:.2g}")
        runs["fixed"] = compare(rig, options, max(1, int(rate)))
    return {"machine": rig.machine, "table": {speed: medians(own) for speed, own in runs.items()}, "runs": runs}

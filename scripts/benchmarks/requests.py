"""Small requests for a single key, at the leader of three members of each store.

"swiftwater" uses the native API, and "through-etcd" sends Swiftwater the requests that etcd gets. A run counts only if the responses
have the right total size, the revision advanced once for each write, and there was no election.
"""

import contextlib
import itertools
import statistics
from argparse import ArgumentParser, Namespace

from .rig import single_key
from .rig.base import Failure, note, require
from .rig.cluster import Cluster, Swiftwater, cluster_of
from .rig.h2load import GRPC_PREFIX_BYTES, H2Load
from .rig.options import STORES, add_names, add_number, concurrency
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig

COLUMNS = {
    "kind": "Request", "load": "Load", "asked": "Asked as", "etcd": "etcd, req/s", "swiftwater": "Swiftwater, req/s", "ratio": "Ratio",
    "etcd_cpu_us": "etcd, CPU µs", "swiftwater_cpu_us": "Swiftwater, CPU µs", "cpu_ratio": "Ratio",
}


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", (*STORES, "through-etcd"))
    add_names(parser, "--kinds", single_key.KINDS)
    parser.add_argument("--loads", type=lambda text: list(map(concurrency, text.split(","))), default="100x10,100x1,1x1",
                        help="connections x streams; default: %(default)s")
    parser.add_argument("--tls", action="store_true", help="TLS on all connections, and authentication for Swiftwater")
    add_number(parser, "--rounds", 3, "runs of each store")
    add_number(parser, "--seconds", 3.0, "minimum length of a run")
    add_number(parser, "--value-size", 256, "bytes", zero=True)


def varint_growth(sample: int, count: int) -> int:
    """How many more bytes the `count` numbers after `sample` take as varints than `count` copies of `sample`."""
    return sum(max(0, sample + count + 1 - (1 << bits)) for bits in range(7, 64, 7) if 1 << bits > sample)


class Target:
    """A cluster, and the API through which it is loaded."""

    def __init__(self, name: str, cluster: Cluster, options: Namespace) -> None:
        self.name, self.cluster, self.seconds = name, cluster, options.seconds
        self.value = single_key.prepare(cluster, options.value_size)
        self.requests = (single_key.native_requests if name == "swiftwater" else single_key.etcd_requests)(self.value)
        self.flags = ["-H", f"token: {cluster.enable_authentication()}"] if options.tls and isinstance(cluster, Swiftwater) else []
        self.counts: dict[object, int] = {}

    def attempt(self, kind: str, load: tuple[int, int], count: int) -> Figures | None:
        leader, term = self.cluster.leader(), self.cluster.term()
        sample = leader.send(self.requests[kind])
        revision, cpu = leader.revision(), self.cluster.cpu_seconds()
        totals = H2Load(self.cluster.rig, leader, self.requests[kind], load, "-n", count, *self.flags).totals()
        cpu = self.cluster.cpu_seconds() - cpu
        if self.cluster.term() != term:
            note(f"{self.name} had an election; repeating the run")
            return None
        # Responses differ only in the new revision, which a transaction reports twice.
        revisions = {"writes": 1, "transactions": 2}.get(kind, 0)
        expected = count * (GRPC_PREFIX_BYTES + len(sample)) + revisions * varint_growth(revision, count)
        require(totals.data_bytes == expected, f"{self.name}: {totals.data_bytes} bytes of responses, not {expected}; some were errors")
        require(leader.revision() - revision == (count if revisions else 0), f"{self.name}: the revision does not match the writes")
        require(leader.etcd("KV/Range", key=single_key.KEY).kvs[0].value == self.value, f"{self.name}: the value has changed")
        return {"requests": count, "seconds": count / totals.rate, "rate": totals.rate, "data_bytes": totals.data_bytes,
                "server_cpu_us": cpu / count * 1e6}

    def measure(self, kind: str, load: tuple[int, int]) -> Figures:
        for _ in range(6):
            figures = self.attempt(kind, load, self.counts.get((kind, load), max(1000, 40 * load[0] * load[1])))
            if figures and figures["seconds"] >= self.seconds:
                if kind in ("writes", "transactions"):
                    self.cluster.wait_until_quiet()
                return figures
            if figures:
                self.counts[kind, load] = int(figures["rate"] * self.seconds * 1.15)
        raise Failure(f"{self.name}: no run of {self.seconds} s under one leader in six attempts")


def compare(runs: dict[str, list[Figures]], asked: str) -> dict[str, float | None]:
    def ratio(name: str, above: str, below: str) -> float | None:
        ratios = [one[name] / other[name] for one, other in zip(runs.get(above, []), runs.get(below, []), strict=False)]
        return statistics.median(ratios) if ratios else None

    etcd, ours = medians(runs).get("etcd", {}), medians(runs).get(asked, {})
    return {"etcd": etcd.get("rate"), "swiftwater": ours.get("rate"), "ratio": ratio("rate", asked, "etcd"),
            "etcd_cpu_us": etcd.get("server_cpu_us"), "swiftwater_cpu_us": ours.get("server_cpu_us"),
            "cpu_ratio": ratio("server_cpu_us", "etcd", asked)}


def run(rig: Rig, options: Namespace) -> object:
    def measure(kind: str, load: tuple[int, int]) -> dict[str, list[Figures]]:
        return alternate(options.stores, options.rounds, lambda name: targets[name].measure(kind, load))

    rows, all_runs = [], []
    with contextlib.ExitStack() as stack:
        targets = {name: Target(name, stack.enter_context(cluster_of(name, rig, tls="server" if options.tls else "none")), options)
                   for name in options.stores}
        for kind, load in itertools.product(options.kinds, options.loads):
            case = {"kind": kind, "load": f"{load[0]}x{load[1]}"}
            note(" at ".join(case.values()))
            runs = measure(kind, load)
            rows += [{**case, "asked": name, **compare(runs, name)} for name in [name for name in runs if name != "etcd"] or [""]]
            all_runs += [{"turn": turn, "store": name, **case, **figures} for name in runs for turn, figures in enumerate(runs[name])]
    print_table(list(COLUMNS.values()), ([row[name] for name in COLUMNS] for row in rows), labels=3)
    return {"machine": rig.machine | {"value_bytes": options.value_size}, "table": rows, "runs": all_runs}

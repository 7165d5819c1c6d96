"""What three members of each store cost under a real kube-apiserver, idle and at a fixed rate of pod updates.

Both stores start with the same flags of etcd's, with mutual TLS. First the history is filled, with as many updates as the rate gives in
five minutes, which is the least that Kubernetes keeps. System calls are counted by strace in a phase of their own.
"""

import re
import shutil
import signal
import statistics
import time
from argparse import ArgumentParser, Namespace
from concurrent.futures import ThreadPoolExecutor

from .rig.apiserver import APIServer, Connection, find_program
from .rig.base import MIB, note, require, wait_for
from .rig.cluster import Cluster, Etcd, Member
from .rig.options import STORES, add_names, add_number
from .rig.report import Figures, alternate, medians, print_comparison
from .rig.session import Rig

PODS = "/api/v1/namespaces/default/pods"
CLIENTS = 4
MEASURES = {
    "idle_millicores": "Idle, millicores",
    "millicores": "Under load, millicores",
    "cpu_us": "CPU time per update, µs",
    "p50_ms": "Median latency of an update, ms",
    "store_ms": "Mean wait of kube-apiserver for the store, ms",
    "wakeups": "Thread wake-ups per update",
    "syscalls": "System calls per update",
    "disk_kib": "Disk writes per update, KiB",
    "network_kib": "Bytes between members per update, KiB",
    "resident_mib": "Resident memory, MiB",
}


class DropIn(Etcd):
    def command(self, member: Member, joins: bool) -> list[object]:
        return [self.rig.programs / "swiftwaterd", "etcd", *super().command(member, joins)[1:]]


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", STORES)
    add_number(parser, "--rate", 100, "pod updates a second")
    add_number(parser, "--rounds", 3, "runs of each store")
    add_number(parser, "--seconds", 20.0, "length of a run")
    add_number(parser, "--history", 300.0, "seconds of updates with which the history is filled, at full speed")
    add_number(parser, "--pods", 200, "number of pods, of about 4 KiB each")


class Updater:
    """Each client has its own pods, so no update conflicts with another."""

    def __init__(self, server: APIServer, options: Namespace) -> None:
        self.rate, self.pods, self.count = options.rate, options.pods - options.pods % CLIENTS, 0
        require(self.pods > 0, f"--pods must be at least {CLIENTS}")
        self.connections = [server.connect() for _ in range(CLIENTS)]
        for number in range(self.pods):
            self.connections[0].send("POST", PODS, {
                "metadata": {"name": f"pod-{number}", "annotations": {"padding": "x" * 3000}},
                "spec": {"containers": [{"name": "app", "image": "example.net/app"}]}})

    def run(self, seconds: float, is_paced: bool = True) -> list[float]:
        """The latency of each update."""
        first, began = self.count, time.monotonic()
        self.count += max(1, int(seconds * self.rate / CLIENTS)) * CLIENTS

        def update(client: int) -> list[float]:
            latencies = []
            for number in range(first + client, self.count, CLIENTS):
                time.sleep(max(0, began + (number - first) / self.rate - time.monotonic()) if is_paced else 0)
                sent = time.monotonic()
                self.connections[client].send("PATCH", f"{PODS}/pod-{number % self.pods}", {"metadata": {"labels": {"n": str(number)}}})
                latencies.append(time.monotonic() - sent)
            return latencies

        with ThreadPoolExecutor(CLIENTS) as pool:
            return [latency for own in pool.map(update, range(CLIENTS)) for latency in own]

    def verify(self) -> None:
        """A list from the watch cache, which the store must have fed with every update."""
        labels = {int(pod["metadata"].get("labels", {}).get("n", -1)) for pod in self.connections[0].get(PODS)["items"]} - {-1}
        require(labels == set(range(max(0, self.count - self.pods), self.count)), "the pods do not have their last updates")


def store_wait(connection: Connection) -> tuple[float, float]:
    """The seconds that kube-apiserver has waited for pod updates, and their number."""
    text = connection.send("GET", "/metrics").decode()
    seconds, count = (
        sum(map(float, re.findall(rf'^etcd_request_duration_seconds_{part}{{(?=.*"update")(?=.*pods").*}} (\S+)', text, re.M)))
        for part in ("sum", "count"))
    return seconds, count


def wakeups(cluster: Cluster) -> int:
    return sum(member.process.wakeups() for member in cluster.members)


def sent_to_peers(cluster: Cluster) -> float:
    """The bytes of Raft's messages, as the members count them."""
    samples = (sample for member in cluster.members for sample in member.metrics().items())
    return sum(value for name, value in samples if name.startswith("etcd_network_peer_sent_bytes_total"))


def turns(cluster: Cluster) -> int:
    return sum(member.turns()[0] for member in cluster.members) if isinstance(cluster, DropIn) else 0


def system_calls(cluster: Cluster, updater: Updater, seconds: float) -> float:
    """For each update."""
    tracer = cluster.rig.spawn("strace", ["strace", "-c", "-f", *(f"-p{member.process.pid}" for member in cluster.members)])
    wait_for("strace to attach", lambda: not tracer.is_running or tracer.log.read_text().count("attached") >= len(cluster.members))
    tracer.require_running()
    count = len(updater.run(seconds))
    tracer.child.send_signal(signal.SIGINT)
    tracer.child.wait()
    rows = re.findall(r"^ *[\d.]+ +[\d.]+ +\d+ +(\d+) +(?:\d+ +)?(\w+)$", tracer.log.read_text(), re.M)
    calls = {name: int(number) / count for number, name in rows}
    note("system calls per update: " + ", ".join(f"{name} {calls[name]:.1f}" for name in sorted(calls, key=lambda n: -calls[n])[:10]))
    return calls["total"]


def measure(rig: Rig, options: Namespace, store: str) -> Figures:
    with (Etcd if store == "etcd" else DropIn)(rig, tls="mutual") as cluster, APIServer(cluster) as server:
        updater = Updater(server, options)
        updater.run(options.history, is_paced=False)
        cluster.wait_until_quiet()
        updater.run(options.seconds / 10)
        cpu = cluster.cpu_seconds()
        time.sleep(options.seconds / 4)
        idle = (cluster.cpu_seconds() - cpu) / (options.seconds / 4)
        waited, turned = store_wait(server.connect()), turns(cluster)
        written, sent = cluster.written_bytes(), sent_to_peers(cluster)
        woken, cpu, began = wakeups(cluster), cluster.cpu_seconds(), time.monotonic()
        latencies = updater.run(options.seconds)
        cpu, seconds, woken = cluster.cpu_seconds() - cpu, time.monotonic() - began, wakeups(cluster) - woken
        turned, now_waited = turns(cluster) - turned, store_wait(server.connect())
        figures = {
            "rate": len(latencies) / seconds, "idle_millicores": 1000 * idle, "millicores": 1000 * cpu / seconds,
            "cpu_us": 1e6 * cpu / len(latencies), "p50_ms": 1000 * statistics.median(latencies),
            "store_ms": 1000 * (now_waited[0] - waited[0]) / (now_waited[1] - waited[1]), "wakeups": woken / len(latencies),
            "turns": turned / len(latencies), "resident_mib": cluster.memory() / MIB,
            "disk_kib": (cluster.written_bytes() - written) / len(latencies) / 1024,
            "network_kib": (sent_to_peers(cluster) - sent) / len(latencies) / 1024,
            "syscalls": system_calls(cluster, updater, options.seconds / 5)}
        updater.verify()
        return figures


def run(rig: Rig, options: Namespace) -> object:
    require(shutil.which("strace"), "there is no strace: run scripts/setup bench")
    version = rig.spawn("version", [find_program(), "--version"]).result().strip()
    runs = alternate(options.stores, options.rounds, lambda store: measure(rig, options, store))
    table = medians(runs)
    print(f"\n{version}, {options.rate} pod updates a second:")
    print_comparison(MEASURES, table, rig.etcd_version)
    if "swiftwater" in table:
        print(f"\nSwiftwater's event loops took {table['swiftwater']['turns']:.1f} turns per update.")
    for store in table:
        if table[store]["rate"] < 0.95 * options.rate:
            print(f"\nWith {store}, kube-apiserver reached only {table[store]['rate']:.0f} updates a second. Pass a lower --rate.")
    return {"machine": rig.machine, "table": table, "runs": runs}

"""A large store under the Kubernetes workload, through a snapshot, a restart, a backup and a member's replacement.

The run fails on an election that no fault caused, a process above --memory, an unanswered /livez, lost data or unequal hashes.
A single member is replaced by restoring its backup, if the disk has room to store one.
"""

import contextlib
import json
import math
import os
import shutil
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .rig.base import GIB, MIB, Failure, RequestFailure, note, require, wait_for
from .rig.cluster import Member, Swiftwater
from .rig.dataset import Dataset
from .rig.options import add_number, byte_size
from .rig.process import Peak, Process
from .rig.report import Figures, print_row, print_table
from .rig.session import Rig
from .rig.workload import Workload

POD_KEY_BYTES = 80
# What each key adds to the quota: docs/operate/sizing.md.
KEY_OVERHEAD_BYTES = 192
# The period of kubeadm's liveness probe.
LIVEZ_SECONDS = 10
COLUMNS = {
    "seconds": "Time, s", "cpu_s": "Members' CPU, s", "resident_mib": "Largest process, MiB", "disk_gib": "Peak disk, GiB",
    "livez_s": "Longest wait for `/livez`, s",
}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--members", type=int, choices=(1, 3, 5), default=1, help="default: 1")
    add_number(parser, "--gib", 1.6, "size of the keys and values in each member")
    add_number(parser, "--keys", None, "default: 625,000 for each GiB")
    add_number(parser, "--rate", 1000, "operations a second")
    parser.add_argument("--memory", type=byte_size, metavar="SIZE", help="of each member; default: 1.1 times the quota, plus 512MiB")
    parser.add_argument("--quota", type=byte_size, metavar="SIZE", help="default: 1.1 times the store, plus 256MiB")
    parser.add_argument("--discard-backup", action="store_true", help="check the backup without storing it, even if the disk has room")


class Monitor:
    """Measures each phase, and relays the logs meanwhile."""

    def __init__(self, cluster: Swiftwater, memory: int) -> None:
        self.cluster, self.rig, self.memory = cluster, cluster.rig, memory
        self.phases: dict[str, Figures] = {}
        self.cpu: dict[Process, float] = {}
        self.unanswered_since: dict[Process, float] = {}

    def sample(self) -> float:
        """Returns the resident memory of the largest process, which may be a tool."""
        for process in self.rig.processes:
            for line in process.new_log_lines():
                if " audit {" not in line:
                    note(f"  {process.log.stem}: {line}")
            # The kernel's high-water mark also covers the time between samples.
            self.rig.expect(process.memory("VmHWM") <= self.memory, f"{process.log.stem} exceeded --memory")
        for process in [member.process for member in self.cluster.members]:
            with contextlib.suppress(OSError):
                self.cpu[process] = process.cpu_seconds()
        return max(process.memory() for process in self.rig.processes)

    def livez_wait(self, member: Member) -> float:
        """Seconds from the first unanswered probe of the member's current process until now."""
        process = member.process
        since = self.unanswered_since.pop(process, time.monotonic())
        try:
            member.get("/livez", LIVEZ_SECONDS)
        except RequestFailure:
            self.unanswered_since[process] = since
        return 0.0 if process.was_killed else time.monotonic() - since

    def measure(self, name: str, work: Callable[[], None]) -> None:
        began, cpu, members = time.monotonic(), sum(self.cpu.values()), list(self.cluster.members)
        memory, disk = Peak(self.sample, 0.2), Peak(self.rig.used_disk, 0.5)
        livez = Peak(lambda: max(map(self.livez_wait, members)), 0.5)
        try:
            with memory, disk, livez:
                work()
        except BaseException:
            name += " (failed)"
            raise
        finally:
            self.phases[name] = {"seconds": time.monotonic() - began, "cpu_s": sum(self.cpu.values()) - cpu,
                                 "resident_mib": memory.value / MIB, "disk_gib": disk.value / GIB, "livez_s": livez.value}
            print_row(name, *(self.phases[name][column] for column in COLUMNS))
        self.rig.expect(livez.value < LIVEZ_SECONDS, f"{name}: /livez did not answer for {livez.value:.0f} s")


class Scenario:
    """The phases, in their order."""

    def __init__(self, cluster: Swiftwater, options: Namespace, value_size: int) -> None:
        self.cluster, self.rig, self.options = cluster, cluster.rig, options
        self.timeout = 120 + math.ceil(60 * options.gib * options.members)
        self.term = cluster.term()
        self.backup_file, self.backup_keys = self.rig.data / "backup", 0
        # Keys that the workload leaves alone, so their values are known after a restore too. They also fill a log segment, without
        # which a member declines to write a snapshot.
        self.witnesses = Dataset(5000, 4096)
        self.workload = Workload(
            cluster, 86_400, "--keys", options.keys, "--value-size", f"{value_size - value_size // 3}..{value_size + value_size // 3}",
            "--rate", options.rate, "--max-outage", f"{self.timeout}s")

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        def check() -> object:
            self.cluster.require_running()
            require(self.rig.free_disk() > 256 * MIB, "the disk is almost full")
            return condition()

        wait_for(what, check, self.timeout, 0.2)

    def check_term(self, phase: str) -> None:
        expected, self.term = self.term, self.cluster.term()
        self.rig.expect(self.term == expected, f"{phase}: an election without a fault (term {expected} became {self.term})")

    def preload(self) -> None:
        self.wait("the preload", lambda: self.workload.has_reached("load"))

    def snapshot(self) -> None:
        """One that begins and ends under load, on every member."""
        def is_writing() -> bool:
            return any(member.snapshots("new") for member in self.cluster.members)

        def is_done() -> bool:
            return all(max(member.snapshots(), default=0) > start for member in self.cluster.members)

        def request() -> bool:
            if is_writing() or is_done():
                return True
            self.cluster.leader().etcd("Maintenance/Defragment")
            return False

        leader = self.cluster.leader()
        start = leader.status().raftIndex
        self.witnesses.write(lambda transaction: wait_for("a write", lambda: leader.send(transaction), self.timeout))
        # A snapshot from the preload may have to end first.
        self.wait("a snapshot", lambda: wait_for("a snapshot to begin", request, 20, 0.5) and is_done())

    def restart(self) -> None:
        """The leader's death causes an election. Its return must not cause another."""
        member = self.cluster.leader()
        member.process.kill()
        self.term = self.cluster.leader().status().raftTerm if self.options.members > 1 else self.term + 1
        self.cluster.start(member)
        self.wait(f"the restart of {member.name}", member.revision)

    def backup(self) -> None:
        """The command verifies every record as it arrives."""
        member = self.cluster.leader()
        is_stored = not self.options.discard_backup and self.rig.free_disk() > member.metrics()["store_bytes"] + GIB
        target, output = (self.backup_file, None) if is_stored else ("-", Path(os.devnull))
        process = self.cluster.cli("backup", target, "--timeout", "60s", at=[member], output=output)
        self.wait("the backup", lambda: not process.is_running)
        self.backup_keys = json.loads(process.result() or process.log.read_text().splitlines()[-1])["keys"]
        if self.options.members > 1 and is_stored:
            self.rig.cli("inspect", self.backup_file).result(self.timeout)
            self.backup_file.unlink()

    def replace(self) -> None:
        member = self.cluster.follower()
        self.cluster.remove(member)
        self.cluster.add(member)
        self.wait(f"the new {member.name} to vote", lambda: member.revision() and not member.status().isLearner)

    def verify(self) -> None:
        self.workload.end_load()
        self.wait("the verification", lambda: not self.workload.process.is_running)
        self.workload.report()
        revision = self.cluster.leader().revision()
        for member in self.cluster.members:
            self.witnesses.verify(member)
        if self.options.members > 1:
            with ThreadPoolExecutor() as pool:
                hashes = set(pool.map(lambda each: each.etcd("Maintenance/HashKV", self.timeout, revision=revision).hash,
                                      self.cluster.members))
            self.rig.expect(len(hashes) == 1, f"the members' hashes differ at revision {revision}")

    def restore(self) -> None:
        member = self.cluster.members[0]
        member.process.kill()
        shutil.rmtree(member.directory)
        self.rig.cli("restore", self.backup_file, "--data-dir", member.directory, "--name", member.name,
                     "--advertise", member.address).result(self.timeout)
        self.cluster.start(member)
        self.wait("the restored member", member.revision)
        count = member.etcd("KV/Range", key=b"\0", range_end=b"\0", count_only=True).count
        self.rig.expect(count == self.backup_keys, f"restored {count:,} of {self.backup_keys:,} keys")
        self.witnesses.verify(member)

    def play(self, monitor: Monitor) -> None:
        phases = {"Preload": self.preload, "Snapshot": self.snapshot, "Restart after `kill -9`": self.restart, "Backup": self.backup}
        if self.options.members > 1:
            phases["Replace a member"] = self.replace
        for name, work in (phases | {"Verify": self.verify}).items():
            self.workload.process.require_running()
            try:
                monitor.measure(name, work)
            except Failure as failure:
                # A large run is expensive to repeat, so try the remaining phases.
                self.rig.expect(False, f"{name}: {failure}")
            self.cluster.require_running()
            self.check_term(name)
        if self.backup_file.exists():
            monitor.measure("Restore and start", self.restore)
        elif self.options.members == 1:
            print("\nThe backup was checked but not stored, so there was no restore.")


def run(rig: Rig, options: Namespace) -> object:
    options.keys = options.keys or math.ceil(625_000 * options.gib)
    value_size = round(options.gib * GIB / options.keys) - POD_KEY_BYTES
    require(24 <= value_size <= 192 * 1024, f"--gib and --keys give values of {value_size} bytes; they must have 24 bytes to 192 KiB")
    store = options.gib * GIB + options.keys * KEY_OVERHEAD_BYTES
    quota = options.quota or int(1.1 * store) + 256 * MIB
    memory = options.memory or int(1.1 * quota) + 512 * MIB
    require(store < quota, f"the store will count as {store / MIB:,.0f} MiB; raise --quota")
    rig.require_room(memory=1.1 * store * options.members + 512 * MIB, disk=2.2 * store * options.members + GIB)
    flags = ["--memory", f"{memory // MIB}MiB", "--quota", f"{quota // MIB}MiB"]
    print(f"\n{options.members} × {options.gib:g} GiB in {options.keys:,} keys, with `{' '.join(flags)}`:")
    print_table(["Phase", *COLUMNS.values()])
    with Swiftwater(rig, options.members, "mutual", flags) as cluster:
        monitor, scenario = Monitor(cluster, memory), Scenario(cluster, options, value_size)
        scenario.play(monitor)
    report = scenario.workload.report()
    print(f"\nThe workload made {report['requests']:,} requests, and verified {report['verification']['keys']:,} keys and "
          f"{report['verification']['watch_events']:,} watch events. {'Some checks FAILED' if rig.problems else 'All checks passed'}.")
    return {"machine": rig.machine, "phases": monitor.phases, "workload": report, "problems": rig.problems}

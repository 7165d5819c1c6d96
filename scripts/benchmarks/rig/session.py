"""One run of a benchmark: its directory, ports, certificates and processes."""

import contextlib
import functools
import itertools
import os
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from .base import GIB, Failure, note, require
from .process import Process, proc_number


class Rig:
    """Leaving its `with` block ends all processes and deletes all data. The logs of a failed run are kept."""

    def __init__(self, programs: Path, etcd: str, parent: Path) -> None:
        parent.mkdir(parents=True, exist_ok=True)
        self.programs, self.etcd, self.etcd_version = programs, etcd, ""
        self.directory = Path(tempfile.mkdtemp(prefix="bench-", dir=parent.resolve()))
        self.data = self.directory / "data"
        self.data.mkdir()
        self.processes: list[Process] = []
        self.problems: list[str] = []
        self.machine: dict[str, Any] = {}
        # Below the ephemeral range, where an outgoing connection could take the port of a stopped member.
        self.ports = itertools.count(int(os.environ.get("SWIFTWATER_FIRST_PORT", 24000)))

    def __enter__(self) -> "Rig":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for process in self.processes:
            process.kill()
        shutil.rmtree(self.data)
        if failure and self.processes:
            note(f"the logs are in {self.directory}")
        else:
            shutil.rmtree(self.directory)

    def expect(self, condition: object, problem: str) -> None:
        """Fails the run at its end, so that the remaining figures are still measured."""
        if not condition and problem not in self.problems:
            note(f"FAILED: {problem}")
            self.problems.append(problem)

    def spawn(self, name: str, command: Iterable[object], output: Path | None = None) -> Process:
        log = self.directory / f"{len(self.processes):03}-{name}.log"
        self.processes.append(Process(command, log, output or log.with_suffix(".out")))
        return self.processes[-1]

    def cli(self, command: str, *words: object, output: Path | None = None) -> Process:
        return self.spawn(command, [self.programs / "swiftwater", command, *words], output)

    def compile(self, name: str) -> Path:
        """The program of a C file in this folder."""
        program = self.data / name
        if not program.exists():
            self.spawn("cc", ["cc", "-O3", "-o", program, Path(__file__).with_name(f"{name}.c")]).result()
        return program

    def free_address(self) -> str:
        for port in itertools.islice(self.ports, 1000):
            with socket.socket() as probe, contextlib.suppress(OSError):
                probe.bind(("127.0.0.1", port))
                return f"127.0.0.1:{port}"
        raise Failure("found no free port; set SWIFTWATER_FIRST_PORT")

    @functools.cached_property
    def authority(self) -> Path:
        self.cli("certs", "ca", "--dir", self.data / "certs").result()
        return self.data / "certs/ca.crt"

    def credentials(self, name: str = "root") -> tuple[Path, Path, Path]:
        """The authority, certificate and key of a member, or of the client `root`."""
        certificate = self.authority.with_stem(name)
        if not certificate.exists():
            subject = ["client", name] if name == "root" else ["member", name, "127.0.0.1"]
            self.cli("certs", *subject, "--dir", certificate.parent).result()
        return self.authority, certificate, certificate.with_suffix(".key")

    def free_disk(self) -> int:
        return shutil.disk_usage(self.data).free

    def used_disk(self) -> int:
        total = 0
        for folder, _, names in os.walk(self.data):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    total += Path(folder, name).stat().st_blocks * 512
        return total

    def require_room(self, memory: float, disk: float) -> None:
        for what, needed, free in ("memory", memory, proc_number("/proc/meminfo", "MemAvailable")), ("disk", disk, self.free_disk()):
            require(needed <= free, f"this run needs {needed / GIB:.1f} GiB of {what}, but {free / GIB:.1f} GiB are free; lower --gib")

    def describe(self, with_etcd: bool) -> str:
        """Fills in `machine`, and returns it as a caption for the tables."""
        def first_line(*command: str | Path) -> str:
            return subprocess.check_output(command, text=True).partition("\n")[0]

        file_system = first_line("stat", "-f", "-c", "%T", self.data)
        require(file_system not in ("tmpfs", "ramfs"), f"{self.directory.parent} is in memory, where fsync is free; pass --data-dir")
        versions = {"swiftwater": first_line(self.programs / "swiftwaterd", "--version")}
        if with_etcd:
            require(shutil.which(self.etcd), f"{self.etcd} is not a program; pass etcd's path with --etcd")
            versions["etcd"] = self.etcd_version = first_line(self.etcd, "--version").removeprefix("etcd Version: ")
        cores, sync = len(os.sched_getaffinity(0)), self.sync_microseconds()
        self.machine = {
            "processors": cores, "file_system": file_system, "fdatasync_us": sync, "kernel": os.uname().release, "versions": versions}
        return (f"Swiftwater {versions['swiftwater']}{f' and etcd {self.etcd_version}' * with_etcd} on {cores} cores, "
                f"{proc_number('/proc/meminfo', 'MemTotal') / GIB:.0f} GiB of memory, {sync} µs per fdatasync, {time.strftime('%F')}.")

    def sync_microseconds(self, count: int = 100) -> int:
        times = []
        with tempfile.TemporaryFile(dir=self.data, buffering=0) as file:
            os.posix_fallocate(file.fileno(), 0, count * 4096)
            for _ in range(count):
                file.write(bytes(4096))
                began = time.perf_counter()
                os.fdatasync(file)
                times.append(time.perf_counter() - began)
        return round(statistics.median(times) * 1e6)

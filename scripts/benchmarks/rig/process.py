"""Child processes, and what the kernel counts for them."""

import contextlib
import os
import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path

from .base import Failure, require


def proc_number(path: str, name: str) -> int:
    """A field of a file in /proc, in bytes; 0 once its process has exited."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        if match := re.search(rf"^{name}:\s+(\d+)( kB)?", Path(path).read_text(), re.M):
            return int(match[1]) * (1024 if match[2] else 1)
    return 0


class Process:
    """Start it on the main thread: the kernel kills it when that thread ends, even by SIGKILL."""

    def __init__(self, command: Iterable[object], log: Path, output: Path) -> None:
        self.log, self.output, self.logged_bytes, self.was_killed = log, output, 0, False
        with log.open("wb") as stderr, output.open("wb") as stdout:
            self.child = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *map(str, command)], stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr)
        self.pid = self.child.pid
        # If the benchmark exhausts the memory, the kernel should spare the machine's other programs.
        with contextlib.suppress(OSError):
            Path(f"/proc/{self.pid}/oom_score_adj").write_text("1000")

    @property
    def is_running(self) -> bool:
        return self.child.poll() is None

    def exit_message(self) -> str:
        return f"{self.log.stem} exited with {self.child.returncode}: {self.log.read_text(errors='replace')[-1000:].strip()}"

    def require_running(self) -> None:
        if not self.is_running:
            raise Failure(self.exit_message())

    def result(self, seconds: float = 600) -> str:
        """Waits for a successful exit, and returns the standard output."""
        status = self.child.wait(seconds)
        text = self.output.read_text()
        require(status == 0, f"{self.exit_message()} {text[-2000:]}")
        return text

    def wait_until_stopped(self) -> None:
        """Also returns if the process exits."""
        os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def kill(self) -> None:
        self.was_killed = True
        self.child.kill()
        self.child.wait()

    def new_log_lines(self) -> list[str]:
        with self.log.open("rb") as file:
            file.seek(self.logged_bytes)
            lines = [line for line in file if line.endswith(b"\n")]
        self.logged_bytes += sum(map(len, lines))
        return [line.decode(errors="replace").rstrip() for line in lines]

    def cpu_seconds(self) -> float:
        # The clock of clock_getcpuclockid(3), which Python lacks. /proc counts only in steps of 10 ms.
        return time.clock_gettime(~self.pid << 3 | 2)

    def thread_cpu_seconds(self, name: str) -> float:
        tasks = []
        for task in Path(f"/proc/{self.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if (task / "comm").read_text().strip() == name:
                    tasks.append(task)
        require(tasks, f"{self.log.stem} has no thread named {name}")
        # The kernel lists the oldest first. Later ones have only inherited its name.
        return int((tasks[0] / "schedstat").read_text().split()[0]) / 1e9

    def memory(self, kind: str = "VmRSS") -> int:
        return proc_number(f"/proc/{self.pid}/status", kind) if self.is_running else 0

    def wakeups(self) -> int:
        """How often its threads have slept."""
        return sum(proc_number(str(task / "status"), "voluntary_ctxt_switches") for task in Path(f"/proc/{self.pid}/task").iterdir())

    def written_bytes(self) -> int:
        return proc_number(f"/proc/{self.pid}/io", "write_bytes")


class Peak:
    """The largest value of a gauge during a `with` block."""

    def __init__(self, gauge: Callable[[], float], period: float = 0.1) -> None:
        self.gauge, self.period, self.value = gauge, period, 0.0
        self.error: Exception | None = None
        self.done = threading.Event()
        self.thread = threading.Thread(target=self.sample, daemon=True)

    def sample(self) -> None:
        try:
            self.value = self.gauge()
            while not self.done.is_set():
                self.done.wait(self.period)
                self.value = max(self.value, self.gauge())
        except Exception as error:
            self.error = error

    def __enter__(self) -> "Peak":
        self.thread.start()
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self.done.set()
        self.thread.join()
        if self.error and not failure:
            raise self.error

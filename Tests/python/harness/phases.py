"""Runs phases, keeps their logs, and prints the summary."""

import contextlib
import dataclasses
import enum
import os
import queue
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from outcome import Outcome, judge
from suites import ROOT
from supervise import supervised

LOGS = ROOT / ".build/test-logs"
# Each running phase has a range of its own.
PORT_RANGES, PORTS = 12, 1500


class Stage(enum.Enum):
    """The stages run side by side, except the last."""

    USUAL = "four at a time: suites with real processes mostly wait"
    HEAVY = "one at a time: they keep the processors busy"
    SWIFT = "as soon as the Swift tests are built"
    IDLE = "at idle priority: they only compute"
    LAST = "one at a time, after all others: they have builds of their own"


@dataclasses.dataclass(frozen=True)
class Phase:
    name: str
    command: list[str]
    stage: Stage = Stage.USUAL
    # False for builds and linters, which only have an exit status.
    has_tests: bool = True
    may_skip: bool = False
    # Seconds, or 0 for no limit.
    timeout: float = 0
    # False for package installation: the services that it may start are not ours to end.
    is_supervised: bool = True


def processor_seconds(pid: int) -> float:
    """Waits for a child to end, without reaping it, and returns the processor time that it and its descendants used."""
    with contextlib.suppress(OSError):
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
    # An interrupt has reaped it.
    return 0


class Run:
    def __init__(self, verbose: bool, live: set[str], logs: Path) -> None:
        """The phases in `live` print as they go. The others print when they end, if they fail or with `verbose`."""
        self.verbose, self.live, self.logs = verbose, live, logs
        self.began = time.monotonic()
        self.results: list[tuple[str, str, Outcome]] = []
        self.processes: list[subprocess.Popen[str]] = []
        self.interrupted = False
        self.lock = threading.RLock()
        self.first_ports: queue.SimpleQueue[int] = queue.SimpleQueue()
        for number in range(PORT_RANGES):
            self.first_ports.put(int(os.environ.get("SWIFTWATER_FIRST_PORT", 10000)) + number * PORTS)
        logs.mkdir(parents=True, exist_ok=True)

    def phase(self, phase: Phase, **environment: str) -> bool:
        began = time.monotonic()
        # Not nice: compilers that root starts under it run at the usual priority.
        command = ["chrt", "--idle", "0", *phase.command] if phase.stage is Stage.IDLE else phase.command
        if phase.is_supervised:
            command = supervised(command, phase.timeout)
        with self.lock:
            if self.interrupted:
                return False
            process = subprocess.Popen(
                command, cwd=ROOT, env=os.environ | environment, stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", errors="replace")
            self.processes.append(process)
        lines = []
        with process, open(self.logs / f"{phase.name.replace('/', '.')}.log", "w", buffering=1) as log:
            for line in process.stdout or ():
                log.write(line)
                if not line.startswith("◇"):
                    lines.append(line)
                    if phase.name in self.live:
                        print(line, end="", flush=True)
            busy = processor_seconds(process.pid)
        output = "".join(lines)
        outcome = judge(output, process.returncode, may_be_empty=not phase.has_tests or phase.may_skip and "\nSKIP  " in output)
        with self.lock:
            if (self.verbose or outcome.failed) and phase.name not in self.live:
                print(f"\n== {phase.name} ==\n{output}")
            self.record(phase.name, outcome, time.monotonic() - began, busy)
        return not outcome.failed

    def lanes(self, phases: list[Phase], count: int) -> None:
        """Runs `count` phases at a time, each on ports of its own."""
        def run(phase: Phase) -> None:
            port = self.first_ports.get()
            try:
                self.phase(phase, SWIFTWATER_FIRST_PORT=str(port))
            finally:
                self.first_ports.put(port)

        with ThreadPoolExecutor(count) as pool:
            list(pool.map(run, phases))

    def record(self, name: str, outcome: Outcome, seconds: float = 0, busy: float = 0) -> None:
        verdict = "skipped" if outcome.skips else "ok"
        if outcome.passed or outcome.failed:
            verdict = f"{outcome.passed} passed {outcome.failed:4} failed"
        row = f"{name:28} {verdict:>24} {seconds:6.0f} s {busy:6.0f} s CPU"
        self.results.append((name, row, outcome))
        print(f"-- {row}", flush=True)

    def interrupt(self, *_: object) -> None:
        with self.lock:
            self.interrupted = True
            for process in self.processes:
                process.terminate()

    def finish(self) -> int:
        """Prints the summary, whose last line is the totals, and returns the exit status."""
        if self.interrupted:
            self.record("run", Outcome(failed=1, problems=["FAIL  interrupted"]))
        print("\n== summary ==", *(row for _, row, _ in self.results), sep="\n")
        for name, _, outcome in self.results:
            for reason in outcome.skips:
                print(f"skipped in {name}: {reason}")
        for name, _, outcome in self.results:
            if outcome.failed:
                print(f"\n{name} failed (logs are in {self.logs}):", *outcome.problems, sep="\n")
        passed, failed = sum(outcome.passed for *_, outcome in self.results), sum(outcome.failed for *_, outcome in self.results)
        minutes, seconds = divmod(int(time.monotonic() - self.began), 60)
        print(f"took {minutes} min {seconds} s\n{passed} passed, {failed} failed")
        return 1 if failed else 0

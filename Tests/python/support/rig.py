"""The one way in which tests start processes: a rig owns their directory, ports and logs, and leaves none of them behind."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from expect import eventually

ROOT = Path(__file__).resolve().parents[3]
# Seconds after which a process counts as hung. No test depends on anything being faster.
PATIENCE = 60
CRASH = re.compile(r"(?:WARNING|ERROR): \w+Sanitizer|Fatal access conflict|Fatal error: |\*\*\* Program crashed")
# A port that is free now may belong to a member that has not started yet, or is about to restart.
# Browsers refuse port 10080.
PORTS_GIVEN = {10080}
PORTS_LOCK = threading.Lock()
# Goes before a command that may use default ports or foreign addresses. Its network has only a loopback interface (SIOCSIFFLAGS).
OWN_NETWORK = ["unshare", "-Urn", sys.executable, "-Sc", """import fcntl, os, socket, struct, sys
fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sH22x", b"lo", 1))
os.execv(sys.argv[1], sys.argv[1:])"""]
# The programs leave an ignored signal ignored, as in a background job or under nohup. A handler is not inherited.
for number in (signal.SIGINT, signal.SIGHUP):
    if signal.getsignal(number) == signal.SIG_IGN:
        signal.signal(number, lambda *_: None)


def programs():
    """The directory of the swiftwater and swiftwaterd under test."""
    directory = Path(os.environ.get("SWIFTWATER_BIN_DIR", ROOT / ".build/release")).resolve()
    assert (directory / "swiftwaterd").exists(), f"no swiftwaterd in {directory}: run `swift build -c release`, or set SWIFTWATER_BIN_DIR"
    return directory


def free_ports(count):
    """Consecutive ports below the ephemeral range, so that no outgoing connection takes one before the bind. No port is given twice.

    Suites that run side by side each begin at a SWIFTWATER_FIRST_PORT of their own.
    """
    low = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    ports = []
    for port in range(int(os.environ.get("SWIFTWATER_FIRST_PORT", max(10000, low - 4000))), low):
        if len(ports) == count:
            PORTS_GIVEN.update(ports)
            return ports
        ports = [*ports, port] if port not in PORTS_GIVEN and is_free(port) else []
    raise AssertionError("no free ports")


def is_free(port):
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_address():
    with PORTS_LOCK:
        return f"127.0.0.1:{free_ports(1)[0]}"


def environment(more=None):
    """This process's environment without the user's settings for either store. A value of None in `more` removes a variable."""
    inherited = {name: value for name, value in os.environ.items()
                 if name == "SWIFTWATER_IO_THREADS" or not name.startswith(("ETCD", "SWIFTWATER_"))}
    return {name: str(value) for name, value in (inherited | (more or {})).items() if value is not None}


def texts(words):
    return [word if isinstance(word, bytes) else str(word) for word in words]


def thread_files(pid, name):
    """Each thread's directory in /proc and the text of one file in it, oldest first. A thread that ends meanwhile is left out."""
    texts = {}
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            texts[thread] = (thread / name).read_text()
    return texts


def named_threads(pid):
    """The oldest thread of each name. Later ones have only inherited it, and may end at any time."""
    return {name.strip(): thread for thread, name in reversed(thread_files(pid, "comm").items())}


def kill_family(pid):
    """Kills a process and its descendants, which may have process groups of their own. A stopped process starts no more of them."""
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(pid, signal.SIGSTOP)
        try:
            for child in [child for task in Path(f"/proc/{pid}/task").glob("*/children") for child in task.read_text().split()]:
                kill_family(int(child))
        finally:
            os.kill(pid, signal.SIGKILL)


class Process:
    """A program that can be started, stopped and started again. Its output goes to NAME.log in the rig's directory."""

    def __init__(self, rig, name, *arguments, env=None):
        self.rig, self.name, self.arguments, self.env = rig, name, list(arguments), dict(env or {})
        # Goes before the command, such as prlimit or nsenter.
        self.prefix = []
        self.child, self.log_file, self.log_start = None, rig.directory / f"{name}.log", 0
        rig.processes.append(self)

    def command(self):
        return self.arguments

    def start(self, **options):
        """Returns at once. `options` are those of subprocess.Popen, such as pipes."""
        assert not self.is_running, f"{self.name} is already running"
        command = texts([*self.prefix, *self.command()])
        self.rig.before_command(command)
        with open(self.log_file, "ab") as log:
            self.log_start = log.tell()
            defaults = dict(cwd=self.rig.directory, env=environment(self.env), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            self.child = subprocess.Popen(command, **defaults | options)
        return self

    @property
    def pid(self):
        return self.child.pid

    @property
    def is_running(self):
        return self.child is not None and self.child.poll() is None

    def assert_running(self):
        assert self.is_running, f"{self.name} exited with {self.child and self.child.returncode}:\n{self.log()[-3000:]}"

    def wait_for_exit(self, seconds=PATIENCE):
        return self.child.wait(seconds)

    def stop(self, number=signal.SIGTERM):
        """Returns the exit status."""
        self.child.send_signal(number)
        return self.wait_for_exit()

    def kill(self):
        if self.is_running:
            self.stop(signal.SIGKILL)

    def pause(self):
        """Returns when no thread runs. On a busy machine, the others go on until the one that got the signal is scheduled."""
        def runs(stat):
            with contextlib.suppress(OSError):
                return stat.read_text().rpartition(") ")[2][:1] in ("R", "S")
        self.child.send_signal(signal.SIGSTOP)
        eventually(lambda: not any(map(runs, Path(f"/proc/{self.pid}/task").glob("*/stat"))), f"{self.name} is stopped")

    def resume(self):
        self.child.send_signal(signal.SIGCONT)

    def log(self):
        """Standard output and error since the latest start."""
        return self.log_file.read_bytes()[self.log_start:].decode(errors="replace")


class Rig(contextlib.ExitStack):
    """A context manager. Leaving it kills its processes and theirs, and fails if one crashed or a sanitizer reported something."""

    # The rigs whose logs a failing test prints.
    open = []

    def __init__(self, binaries=None, directory=None):
        """A `directory` that the caller names must be new, and remains after a failure."""
        super().__init__()
        self.binaries = Path(binaries).resolve() if binaries else programs()
        self.directory = Path(directory or tempfile.mkdtemp(prefix="swiftwater-test-")).resolve()
        self.directory.mkdir(parents=True, exist_ok=not directory)
        self.processes, self.keeps_failures, self.keeps_directory = [], bool(directory), False
        Rig.open.append(self)
        self.push(self.clean_up)

    @staticmethod
    def before_command(command):
        """Under pytest, conftest.py replaces this."""

    def spawn(self, name, *command, env=None, **options):
        return Process(self, name, *command, env=env).start(**options)

    def run(self, *command, env=None, status=None, **options):
        """Runs a command to its end, and checks its exit status if one is given. `options` are those of subprocess.run."""
        defaults = dict(cwd=self.directory, timeout=2 * PATIENCE, capture_output=True)
        if options.get("text", True):
            defaults["errors"] = "replace"
        if options.get("input") is None:
            defaults["stdin"] = subprocess.DEVNULL
        self.before_command(command)
        done = subprocess.run(texts(command), env=environment(env), **defaults | options)
        assert status in (None, done.returncode), f"{done.args} exited with {done.returncode}: {done.stdout}{done.stderr}"
        return done

    def swiftwater(self, *words, **options):
        return self.run(self.binaries / "swiftwater", *words, **options)

    def log_texts(self):
        paths = [path for path in sorted(self.directory.rglob("*.log")) if path.is_file() and not path.name.startswith("segment-")]
        return {path.name: path.read_text(errors="replace") for path in paths}

    def logs(self):
        return "".join(f"--- {name}\n{text[-4000:]}" for name, text in self.log_texts().items())

    def clean_up(self, error, *_):
        Rig.open.remove(self)
        for process in reversed(self.processes):
            if process.is_running:
                kill_family(process.pid)
            process.kill()
        if error is not None:
            print(self.logs(), file=sys.stderr)
        crashes = [f"{name}: {text[found.start():][:6000]}" for name, text in self.log_texts().items() if (found := CRASH.search(text))]
        if self.keeps_directory or self.keeps_failures and (error or crashes):
            print(f"everything is kept in {self.directory}", file=sys.stderr)
        else:
            shutil.rmtree(self.directory, ignore_errors=True)
        assert not crashes, "\n".join(crashes)

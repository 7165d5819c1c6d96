"""What the `etcd` fixture gives a test: members started with etcd's command lines, as Swiftwater or as real etcd."""

import json
import os
import shutil
import ssl
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

from cluster import ROOT, free_ports

# Real etcd, etcdctl and etcdutl. scripts/setup fetches 3.5.
ETCD_BIN = Path(os.environ.get("ETCD_BIN") or ROOT / ".venv-etcd/usr/bin").resolve()
# Multiplies the amount of data in the tests that load a store.
SCALE = int(os.environ.get("SWIFTWATER_SCALE", 1))


def wait_for(condition, what, seconds=30):
    """Returns the first true result. Polls slowly, since most conditions here start a process."""
    until = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < until, f"not within {seconds} s: {what}"
        time.sleep(0.1)
    return result


def http_get(url, context: ssl.SSLContext | None = None, timeout=10):
    """Returns the status and the body, or 0 and the error if there is no response."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        with opener.open(url, timeout=timeout) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def environment(more):
    inherited = {name: value for name, value in os.environ.items()
                 if name == "SWIFTWATER_IO_THREADS" or not name.startswith(("ETCD", "SWIFTWATER_"))}
    return inherited | {name: str(value) for name, value in (more or {}).items()}


class EtcdMember:
    """`flags`, `arguments` and `env` may change between starts. A flag whose value is None is left out."""

    def __init__(self, rig, name, scheme, peer_scheme):
        self.rig, self.name, self.process = rig, name, None
        self.data, self.log_file = rig.directory / f"{name}.etcd", rig.directory / f"{name}.log"
        self.client_url, self.peer_url = f"{scheme}://127.0.0.1:{rig.port()}", f"{peer_scheme}://127.0.0.1:{rig.port()}"
        self.arguments, self.env, self.ctl_flags, self.log_start = [], {}, [], 0
        # Goes before the commands of etcd and etcdctl.
        self.prefix = []
        self.flags = {
            "name": name, "data-dir": self.data, "listen-client-urls": self.client_url, "advertise-client-urls": self.client_url,
            "listen-peer-urls": self.peer_url, "initial-advertise-peer-urls": self.peer_url, "initial-cluster": f"{name}={self.peer_url}"}

    @property
    def endpoint(self):
        return self.client_url.split("://")[1]

    @property
    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def command(self, real):
        flags = [f"--{name}={value}" for name, value in self.flags.items() if value is not None]
        return [self.rig.program(real), *flags, *self.arguments]

    def start(self, real=False, wait=True):
        assert not self.is_running, f"{self.name} is already running"
        self.log_start = self.log_file.stat().st_size if self.log_file.exists() else 0
        self.process = self.rig.spawn(self.name, *self.prefix, *self.command(real), env=self.env)
        return self.wait_until_ready() if wait else self

    def wait_until_ready(self, seconds=60):
        """Waits until the member serves a linearizable read, or refuses it for lack of a user. A learner never does."""
        def is_ready():
            assert self.is_running, f"{self.name} exited with {self.process.returncode}:\n{self.log()[-3000:]}"
            done = self.try_ctl("--command-timeout=1s", "get", "health")
            return done.returncode == 0 or "user name is empty" in done.stderr or "permission denied" in done.stderr
        wait_for(is_ready, f"{self.name} serves reads", seconds)
        return self

    def wait_for_exit(self, seconds=30):
        return self.process.wait(seconds)

    def stop(self):
        self.process.terminate()
        return self.wait_for_exit()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def log(self):
        """Standard output and error since the latest start."""
        return self.log_file.read_bytes()[self.log_start:].decode(errors="replace")

    def try_ctl(self, *words, **options):
        return self.rig.run(*self.prefix, ETCD_BIN / "etcdctl", f"--endpoints={self.client_url}", *self.ctl_flags, *words, **options)

    def ctl(self, *words, **options):
        return output(self.try_ctl(*words, **options))

    def json(self, *words):
        return json.loads(self.ctl("--write-out=json", *words))

    def status(self):
        return self.json("endpoint", "status")[0]["Status"]


def output(done):
    assert done.returncode == 0, f"{' '.join(done.args)} exited with {done.returncode}: {done.stderr}"
    return done.stdout


class EtcdRig:
    def __init__(self, binaries):
        assert (ETCD_BIN / "etcdutl").exists(), f"no etcdutl in {ETCD_BIN}: run scripts/setup test, or set ETCD_BIN"
        self.binaries, self.processes = binaries, []
        self.directory = Path(tempfile.mkdtemp(prefix="swiftwater-etcd-"))
        self.link = self.directory / "bin/etcd"
        self.link.parent.mkdir()
        # AGAINST=etcd checks the tests' own expectations.
        self.link.symlink_to(ETCD_BIN / "etcd" if os.environ.get("AGAINST") == "etcd" else binaries / "swiftwaterd")

    def program(self, real=False):
        return ETCD_BIN / "etcd" if real else self.link

    def port(self):
        return free_ports(1)[0]

    def member(self, name="m1", flags=None, scheme="http", peer_scheme="http"):
        """A member that is not started yet, and would found a cluster of one."""
        member = EtcdMember(self, name, scheme, peer_scheme)
        member.flags |= flags or {}
        return member

    def founders(self, count=3, flags=None, **schemes):
        members = [self.member(f"m{i + 1}", flags, **schemes) for i in range(count)]
        for member in members:
            member.flags["initial-cluster"] = initial_cluster(members)
        return members

    def start(self, members, real=False):
        for member in members:
            member.start(real, wait=False)
        return [member.wait_until_ready() for member in members]

    def cluster(self, count=3, flags=None, real=False):
        return self.start(self.founders(count, flags), real)

    def spawn(self, name, *command, env=None):
        """Starts a process that logs to NAME.log, and ends with the test."""
        with open(self.directory / f"{name}.log", "ab") as log:
            self.processes.append(subprocess.Popen(
                list(map(str, command)), cwd=self.directory, env=environment(env), stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        return self.processes[-1]

    def run(self, *command, env=None, input="", timeout=60):
        return subprocess.run(list(map(str, command)), cwd=self.directory, env=environment(env), input=input, timeout=timeout,
                              capture_output=True, errors="replace")

    def utl(self, *words):
        return output(self.run(ETCD_BIN / "etcdutl", *words))

    def restore(self, snapshot, members, *words):
        """Replaces the data directories of stopped members with `etcdutl snapshot restore`."""
        for member in members:
            shutil.rmtree(member.data, ignore_errors=True)
            self.utl("snapshot", "restore", snapshot, f"--name={member.name}", f"--data-dir={member.data}",
                     f"--initial-cluster={initial_cluster(members)}", f"--initial-advertise-peer-urls={member.peer_url}", *words)

    def logs(self):
        return "".join(f"--- {path.name}\n{path.read_text(errors='replace')[-4000:]}" for path in sorted(self.directory.glob("*.log")))

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)


def initial_cluster(members):
    return ",".join(f"{member.name}={member.peer_url}" for member in members)


def leader(members):
    def leads(member):
        status = member.status()
        return status.get("leader") == status["header"]["member_id"]
    return wait_for(lambda: next((member for member in members if member.is_running and leads(member)), None), "a member leads")

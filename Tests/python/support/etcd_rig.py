"""What the `etcd` fixture gives a test: members started with etcd's command lines, as Swiftwater or as real etcd."""

import contextlib
import json
import os
import shutil
import ssl
import time
import urllib.error
import urllib.request
from pathlib import Path

from expect import eventually
from rig import PATIENCE, ROOT, Process, Rig, free_ports

# Real etcd, etcdctl and etcdutl. scripts/setup fetches 3.5.
ETCD_BIN = Path(os.environ.get("ETCD_BIN") or ROOT / ".venv-etcd/usr/bin").resolve()
# Multiplies the amount of data in the tests that load a store.
SCALE = int(os.environ.get("SWIFTWATER_SCALE", 1))
# For members of a cluster of several: long enough that a busy machine causes no election. The shortest lease grows with it.
PATIENT = {"election-timeout": 3000}


def http_get(url, context: ssl.SSLContext | None = None, timeout=PATIENCE):
    """Returns the status and the body, or 0 and the error if there is no response."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        with opener.open(url, timeout=timeout) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


class EtcdMember(Process):
    """`flags`, `arguments` and `env` may change between starts. A flag whose value is None is left out."""

    def __init__(self, rig, name, scheme, peer_scheme):
        super().__init__(rig, name)
        self.data, self.is_real = rig.directory / f"{name}.etcd", False
        self.client_url, self.peer_url = f"{scheme}://127.0.0.1:{rig.port()}", f"{peer_scheme}://127.0.0.1:{rig.port()}"
        # Flags that only Swiftwater gets, unless `flags` has them.
        self.defaults = {}
        self.ctl_flags = []
        self.flags = {
            "name": name, "data-dir": self.data, "listen-client-urls": self.client_url, "advertise-client-urls": self.client_url,
            "listen-peer-urls": self.peer_url, "initial-advertise-peer-urls": self.peer_url, "initial-cluster": f"{name}={self.peer_url}"}

    @property
    def endpoint(self):
        return self.client_url.split("://")[1]

    def command(self):
        flags = self.flags if self.is_real else self.defaults | self.flags
        return [self.rig.program(self.is_real), *(f"--{name}={value}" for name, value in flags.items() if value is not None),
                *self.arguments]

    def start(self, real=False, wait=True, **options):
        self.is_real = real
        super().start(**options)
        return self.wait_until_ready() if wait else self

    def wait_until_ready(self, seconds=PATIENCE):
        """Waits until the member serves a linearizable read, or refuses it for lack of a user. A learner never does."""
        def is_ready():
            self.assert_running()
            done = self.try_ctl("--command-timeout=1s", "get", "health")
            return done.returncode == 0 or "user name is empty" in done.stderr or "permission denied" in done.stderr
        self.wait_briefly_for_port()
        eventually(is_ready, f"{self.name} serves reads", seconds, pause=0.1)
        return self

    def wait_briefly_for_port(self):
        """Only saves time: etcdctl pauses for a second when its first connection is refused."""
        port, until = self.endpoint.rpartition(":")[2], time.monotonic() + 1
        with contextlib.suppress(OSError, ValueError):
            while self.is_running and time.monotonic() < until:
                # The table begins with the listeners, and may go on with thousands of connections.
                with open(f"/proc/{self.pid}/net/tcp") as table:
                    if f":{int(port):04X} 00000000:0000 0A" in table.read(32_768):
                        return
                time.sleep(0.05)

    def try_ctl(self, *words, **options):
        command = [ETCD_BIN / "etcdctl", f"--endpoints={self.client_url}", "--dial-timeout=30s", "--command-timeout=30s"]
        return self.rig.run(*self.prefix, *command, *self.ctl_flags, *words, **options)

    def ctl(self, *words, **options):
        return output(self.try_ctl(*words, **options))

    def json(self, *words):
        return json.loads(self.ctl("--write-out=json", *words))

    def status(self):
        return self.json("endpoint", "status")[0]["Status"]


class NativeMember(EtcdMember):
    """swiftwaterd under its own name, with only its `arguments`."""

    def command(self):
        return [self.rig.binaries / "swiftwaterd", *self.arguments]


def output(done):
    assert done.returncode == 0, f"{' '.join(done.args)} exited with {done.returncode}: {done.stderr}"
    return done.stdout


class EtcdRig(Rig):
    def __init__(self, binaries=None):
        assert (ETCD_BIN / "etcdutl").exists(), f"no etcdutl in {ETCD_BIN}: run scripts/setup test, or set ETCD_BIN"
        super().__init__(binaries)
        self.link = self.directory / "bin/etcd"
        self.link.parent.mkdir()
        # AGAINST=etcd checks the tests' own expectations.
        self.link.symlink_to(ETCD_BIN / "etcd" if os.environ.get("AGAINST") == "etcd" else self.binaries / "swiftwaterd")

    def program(self, real=False):
        return ETCD_BIN / "etcd" if real else self.link

    def port(self):
        return free_ports(1)[0]

    def member(self, name="m1", flags=None, scheme="http", peer_scheme="http"):
        """A member that is not started yet, and would found a cluster of one."""
        member = EtcdMember(self, name, scheme, peer_scheme)
        member.flags |= flags or {}
        return member

    def founders(self, count=3, flags=None, failover=False, **schemes):
        """Members that are not started yet. Tests of failover keep the default election timeout."""
        members = [self.member(f"m{i + 1}", flags, **schemes) for i in range(count)]
        for member in members:
            member.flags["initial-cluster"] = initial_cluster(members)
            member.defaults = {} if failover or count == 1 else PATIENT
        return members

    def start(self, members, real=False):
        for member in members:
            member.start(real, wait=False)
        return [member.wait_until_ready() for member in members]

    def cluster(self, count=3, flags=None, real=False, failover=False):
        return self.start(self.founders(count, flags, failover), real)

    def utl(self, *words):
        return output(self.run(ETCD_BIN / "etcdutl", *words))

    def restore(self, snapshot, members, *words):
        """Replaces the data directories of stopped members with `etcdutl snapshot restore`."""
        for member in members:
            shutil.rmtree(member.data, ignore_errors=True)
            self.utl("snapshot", "restore", snapshot, f"--name={member.name}", f"--data-dir={member.data}",
                     f"--initial-cluster={initial_cluster(members)}", f"--initial-advertise-peer-urls={member.peer_url}", *words)


def initial_cluster(members):
    return ",".join(f"{member.name}={member.peer_url}" for member in members)


def leader(members):
    def leads(member):
        return member.is_running and (status := member.status()).get("leader") == status["header"]["member_id"]
    return eventually(lambda: next(filter(leads, members), None), "a member leads", pause=0.1)

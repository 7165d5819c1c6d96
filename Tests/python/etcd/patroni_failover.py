"""Patroni keeps three real PostgreSQL servers, and Swiftwater keeps who of them is the primary.

    patroni_failover.py BINARIES

Kills the primary, then Swiftwater's leader, then both at once. There must never be two primaries, and a new one within Patroni's TTL.
`etcd` instead of BINARIES runs the same with real etcd. scripts/patroni installs what this needs.
"""

import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

from cluster import Cluster, free_ports
from etcd_stores import Etcd, leader_of, wait_until_ready
from expect import eventually, true
from runner import Runner

TTL = 20
# A server must take the new role, which is not part of the TTL.
PROMOTION = 5


class Node:
    """A PostgreSQL server with its Patroni."""

    def __init__(self, number, endpoints, directory, ports):
        self.name, self.port, self.process = f"p{number}", ports[0], None
        self.home = directory / self.name
        self.home.mkdir()
        login = {"username": "postgres", "password": "secret"}
        address, programs = f"127.0.0.1:{self.port}", sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))[-1]
        self.settings = {
            "scope": "test", "name": self.name, "etcd3": {"hosts": endpoints},
            "restapi": {"listen": f"127.0.0.1:{ports[1]}", "connect_address": f"127.0.0.1:{ports[1]}"},
            "bootstrap": {"dcs": {"ttl": TTL, "loop_wait": 2, "retry_timeout": 3, "maximum_lag_on_failover": 1 << 30}},
            "postgresql": {"listen": address, "connect_address": address, "data_dir": str(self.home / "data"), "bin_dir": str(programs),
                           "pgpass": str(self.home / "pgpass"), "authentication": {"superuser": login, "replication": login},
                           "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
                           "parameters": {"unix_socket_directories": str(self.home), "shared_buffers": "16MB"}}}
        (self.home / "patroni.json").write_text(json.dumps(self.settings))

    def start(self):
        # A group of its own: the whole node dies at once, as a machine does. PostgreSQL refuses to be run by root.
        user = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.getuid() == 0 else {}
        with open(self.home / "log", "ab") as log:
            self.process = subprocess.Popen(["/usr/bin/patroni", self.home / "patroni.json"], cwd=self.home,
                                            stdout=log, stderr=log, start_new_session=True, **user)

    def kill(self):
        """SIGKILL to Patroni and to the server, whose processes end with it."""
        pid_file = self.home / "data/postmaster.pid"
        if pid_file.exists():
            os.kill(int(pid_file.read_text().split()[0]), signal.SIGKILL)
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def ask(self, query):
        """The first line that the server answers, None when it does not."""
        command = ["psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-Atqc", query]
        told = subprocess.run(command, capture_output=True, text=True, env=os.environ | {"PGCONNECT_TIMEOUT": "2"})
        return told.stdout.split("\n")[0] if told.returncode == 0 else None

    def leads(self):
        return self.ask("select pg_is_in_recovery()") == "f"


class Servers:
    def __init__(self, endpoints):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="patroni-"))
        ports = free_ports(6)
        self.nodes = [Node(number, endpoints, self.directory, ports[2 * number:]) for number in range(3)]
        if os.getuid() == 0:
            owner = pwd.getpwnam("postgres")
            for path in [self.directory, *self.directory.rglob("*")]:
                os.chown(path, owner.pw_uid, owner.pw_gid)
        self.two, self.watching = None, True
        for node in self.nodes:
            node.start()
        self.watcher = threading.Thread(target=self.watch)
        self.watcher.start()

    def watch(self):
        """Notes when there are two primaries: the first one led before and after the second one was asked."""
        while self.watching:
            first = self.primary()
            for other in self.nodes:
                if first and other is not first and other.leads() and first.leads():
                    self.two = self.two or f"{first.name} and {other.name} led at once"
            time.sleep(0.05)

    def primary(self):
        return next((node for node in self.nodes if node.leads()), None)

    def healthy(self):
        """One primary, and two servers that follow it."""
        primary = self.primary()
        return primary is not None and primary.ask("select count(*) from pg_stat_replication where state = 'streaming'") == "2"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.watching = False
        self.watcher.join()
        for node in self.nodes:
            if node.process.poll() is None:
                node.kill()
        shutil.rmtree(self.directory, ignore_errors=True)


def fail_over(servers, cluster, kill_primary, kill_leader):
    """Kills what is to be killed, waits for a primary that takes writes, and starts all again."""
    eventually(servers.healthy, "a primary and two that follow it", 120)
    old, leader = servers.primary(), leader_of(cluster)
    began = time.monotonic()
    if kill_leader:
        cluster.processes[leader].kill()
        cluster.processes[leader].wait()
    if kill_primary:
        old.kill()

    def written():
        new = servers.primary()
        return new and new.ask("create table if not exists t (i int); insert into t values (1) returning i") == "1"

    eventually(written, "a primary takes writes", TTL + PROMOTION)
    print(f"      a write after {time.monotonic() - began:.1f} s")
    if kill_leader:
        if not kill_primary:
            # Longer than the primary could stay one without its key.
            time.sleep(TTL + PROMOTION)
            true(servers.primary() is old, "the primary stays when the store's leader dies")
        cluster.restart(leader)
    if kill_primary:
        old.start()
    eventually(servers.healthy, "all are back", 120)
    true(not servers.two, servers.two)


def main():
    runner = Runner()
    with (Etcd(3) if sys.argv[1] == "etcd" else Cluster(sys.argv[1])) as cluster:
        for endpoint in cluster.endpoints:
            wait_until_ready(endpoint)
        with Servers(cluster.endpoints) as servers:
            runner.check("the primary dies", fail_over, servers, cluster, True, False)
            runner.check("the store's leader dies", fail_over, servers, cluster, False, True)
            runner.check("both die at once", fail_over, servers, cluster, True, True)
            if runner.failures:
                for node in servers.nodes:
                    print(f"--- {node.name}\n{(node.home / 'log').read_text()[-3000:]}")
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

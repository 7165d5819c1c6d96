"""Patroni keeps three real PostgreSQL servers, and Swiftwater keeps who of them is the primary.

    patroni_failover.py BINARIES

Kills the primary, then Swiftwater's leader, then both at once. There must never be two primaries, and a new one within Patroni's TTL.
AGAINST=etcd runs the same with real etcd. scripts/patroni installs what this needs.
"""

import json
import os
import pathlib
import pwd
import signal
import sys
import threading
import time

from etcd_stores import store_under_test
from expect import eventually, true
from rig import Process, Rig, free_ports

TTL = 20
# A server must take the new role, which is not part of the TTL.
PROMOTION = 5


class Node(Process):
    """A PostgreSQL server with its Patroni."""

    def __init__(self, rig, name, endpoints):
        self.home, ports = rig.directory / name, free_ports(2)
        super().__init__(rig, name, "/usr/bin/patroni", self.home / "patroni.json")
        self.port = ports[0]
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
        return super().start(cwd=self.home, start_new_session=True, **user)

    def kill(self):
        """SIGKILL to Patroni and to the server, whose processes end with it."""
        if not self.is_running:
            return
        pid_file = self.home / "data/postmaster.pid"
        if pid_file.exists():
            os.kill(int(pid_file.read_text().split()[0]), signal.SIGKILL)
        os.killpg(self.pid, signal.SIGKILL)
        self.wait_for_exit()

    def ask(self, query):
        """The first line that the server answers, None when it does not."""
        command = ["psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-Atqc", query]
        told = self.rig.run(*command, env={"PGCONNECT_TIMEOUT": 2})
        return told.stdout.split("\n")[0] if told.returncode == 0 else None

    def leads(self):
        return self.ask("select pg_is_in_recovery()") == "f"


class Servers(Rig):
    def __init__(self, cluster):
        super().__init__(cluster.binaries)
        self.nodes = [Node(self, f"p{number}", cluster.endpoints) for number in range(3)]
        if os.getuid() == 0:
            owner = pwd.getpwnam("postgres")
            for path in [self.directory, *self.directory.rglob("*")]:
                os.chown(path, owner.pw_uid, owner.pw_gid)
        self.two, self.is_over = None, threading.Event()
        for node in self.nodes:
            node.start()
        self.watcher = threading.Thread(target=self.watch)
        self.watcher.start()
        self.callback(self.watcher.join)
        self.callback(self.is_over.set)

    def watch(self):
        """Notes when there are two primaries: the first one led before and after the second one was asked."""
        while not self.is_over.is_set():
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


def fail_over(servers, cluster, kill_primary, kill_leader):
    """Kills what is to be killed, waits for a primary that takes writes, and starts all again."""
    eventually(servers.healthy, "a primary and two that follow it", 120)
    old, leader = servers.primary(), cluster.leader()
    began = time.monotonic()
    if kill_leader:
        leader.kill()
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
        leader.start()
    if kill_primary:
        old.start()
    eventually(servers.healthy, "all are back", 120)
    true(not servers.two, servers.two)


def main():
    cases = [("the primary dies", True, False), ("the store's leader dies", False, True), ("both die", True, True)]
    with store_under_test(failover=True, binaries=sys.argv[1]) as cluster, Servers(cluster) as servers:
        for title, *victims in cases:
            print(title, flush=True)
            fail_over(servers, cluster, *victims)
    # scripts/test reads these totals. A failure raises before they are printed.
    print(f"{len(cases)} passed, 0 failed")


if __name__ == "__main__":
    main()

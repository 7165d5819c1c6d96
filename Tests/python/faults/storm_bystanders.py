"""Well-behaved clients, etcdctl and the Python package, that must lose no write, event, lease or lock."""

import itertools
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from expect import equal, eventually
from rig import PATIENCE

TTL = 20


def printed_keys(etcdctl):
    return [line for line in etcdctl.log().splitlines() if line.startswith("app/")]


class Bystanders:
    def __init__(self, cluster):
        self.cluster, self.rig, self.db = cluster, cluster.rig, cluster.python()
        self.written, self.heard, self.turns = [], [], {"etcdctl": 0, "python": 0}
        self.stopping, self.inside = threading.Event(), self.rig.directory / "inside"
        first = self.db.set("app/first", "") + 1
        self.lease = self.db.lease(TTL)
        self.db.set("app/leased", "", lease=self.lease)
        self.lock = self.db.lock("app/python-holds", ttl=TTL)
        self.holder = self.spawn("holder", "lock", f"--ttl={TTL}", "app/etcdctl-holds")
        eventually(lambda: printed_keys(self.holder), "etcdctl holds its lock")
        self.watcher = self.spawn("watcher", "watch", "--prefix", "app/written/", f"--rev={first}")
        self.watch = self.db.watch("app/written/", from_revision=first)
        pool = ThreadPoolExecutor()
        self.rig.callback(self.stopping.set)
        self.rig.callback(self.watch.close)
        self.workers = [pool.submit(work) for work in (self.write, self.take_turns_in_python, self.take_turns_with_etcdctl)]
        self.listener = pool.submit(lambda: [self.heard.append(change.key.decode()) for change in self.watch])

    def spawn(self, name, *words):
        return self.rig.spawn(name, *self.cluster.etcdctl(), *words)

    def write(self):
        for number in itertools.count():
            if self.stopping.wait(0.03):
                return
            self.db.set(key := f"app/written/{number:06}", "value")
            self.written.append(key)

    def take_turns_in_python(self):
        while not self.stopping.wait(0.05):
            with self.db.lock("app/turns", ttl=TTL, wait=2 * PATIENCE):
                self.inside.mkdir()
                self.stopping.wait(0.02)
                self.inside.rmdir()
            self.turns["python"] += 1

    def take_turns_with_etcdctl(self):
        """etcd's client does not repeat a write whose connection ends, so a turn may fail as it does with etcd, but for no other reason."""
        while not self.stopping.wait(0.05):
            command = f"mkdir {self.inside} && sleep 0.02 && rmdir {self.inside}"
            done = self.rig.run(*self.cluster.etcdctl(), "lock", "--ttl=5", "app/turns", "--", "sh", "-c", command)
            assert done.returncode == 0 or "code = Unavailable" in done.stderr and "mkdir" not in done.stderr, done.stderr
            self.turns["etcdctl"] += done.returncode == 0

    def wait_for_progress(self):
        """Until every client has got on again."""
        written, turns = len(self.written), dict(self.turns)

        def got_on():
            for worker in (*self.workers, self.listener):
                assert not worker.done(), f"a client has ended: {worker.result()}"
            return len(self.heard) > written + 20 and all(self.turns[name] > count for name, count in turns.items())
        eventually(got_on, "the clients get on", 2 * PATIENCE, pause=0.05)

    def verify(self):
        self.stopping.set()
        for worker in self.workers:
            worker.result(2 * PATIENCE)
        equal([key.decode() for key in self.db.keys("app/written/")], self.written)
        eventually(lambda: min(len(self.heard), len(printed_keys(self.watcher))) >= len(self.written), "both watchers have heard all")
        equal(self.heard, self.written)
        equal(printed_keys(self.watcher), self.written)
        self.lease.check()
        self.lock.check()
        equal(self.db.get("app/leased"), b"")
        self.holder.assert_running()
        equal([key.decode() for key in self.db.keys("app/etcdctl-holds/")], printed_keys(self.holder))
        self.lock.release()
        equal(self.holder.stop(signal.SIGINT), 0)
        for name in "app/python-holds", "app/etcdctl-holds":
            equal(self.db.keys(f"{name}/"), [])
            self.rig.run(*self.cluster.etcdctl(), "lock", name, "true", status=0)
        self.db.lock("app/turns", wait=PATIENCE).release()

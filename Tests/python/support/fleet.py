"""Clusters whose members come, go and change, and writers that know what they were told."""

import functools
import json
import threading
import time

import grpc
from expect import eventually
from members import Cluster, Daemon
from rig import PATIENCE
from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, kv_pb2_grpc

# For `eventually`, where a failed call means "not yet".
until = functools.partial(eventually, pause=0.05, ignoring=grpc.RpcError)


class Connected(Daemon):
    """A member with stubs on a connection that stays open."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.connection = self.rig.enter_context(self.channel())
        self.cluster, self.kv = cluster_pb2_grpc.ClusterStub(self.connection), kv_pb2_grpc.KVStub(self.connection)

    def last_words(self):
        return " | ".join(self.log().splitlines()[-4:])

    def shut_down(self):
        """SIGTERM; the exit status has to be 0."""
        assert (status := self.stop()) == 0, f"{self.name} ended with {status}: {self.last_words()}"


class Fleet(Cluster):
    """Entering it starts no member: call `start`."""

    member_type = Connected

    def __enter__(self):
        return self

    def find_leader(self):
        """Who leads in the newest term and has been seen to take a write; None as long as there is none."""
        if leader := self.newest_leader(self.running):
            leader.kv.Set(kv_pb2.SetRequest(key=b"fleet/leader", value=kv_pb2.Value(data=leader.name.encode())), timeout=5)
        return leader

    def wait_for_leader(self):
        return until(self.find_leader, "a leader takes writes")

    def wait_until_caught_up(self, member):
        """It has applied what the leader has committed now."""
        wanted = self.wait_for_leader().status().commit_index
        until(lambda: member.status().applied_index >= wanted, f"{member.name} has applied entry {wanted}")

    def wait_for_voters(self, names):
        def voters():
            return sorted(member.name for member in self.wait_for_leader().status().members if member.voter) == sorted(names)
        until(voters, f"the voters are {names}", 2 * PATIENCE)

    def transfer(self, member):
        def done():
            leader = self.find_leader()
            if leader not in (None, member):
                leader.cluster.TransferLeadership(cluster_pb2.TransferLeadershipRequest(name=member.name), timeout=10)
            return leader is member
        until(done, f"{member.name} leads")

    def bench(self, *arguments, at=None):
        """`swiftwater bench`, to its end: what it found."""
        done = self.try_cli("bench", "--output", "json", *arguments, at=at)
        assert done.stdout, f"bench ended with {done.returncode}: {done.stderr}"
        return json.loads(done.stdout)


class Writers:
    """Threads that give one new key after the other a value, each in a session, and send a write again until they know. Any
    write that is not acknowledged in the end is wrong."""

    def __init__(self, fleet, count=4, patience=PATIENCE, rate=None):
        self.fleet, self.patience, self.pause = fleet, patience, count / rate if rate else 0.0
        self.stopping = threading.Event()
        self.acknowledged = [0] * count
        self.repeated, self.slowest, self.failure = 0, 0.0, None
        self.threads = [threading.Thread(target=self.run, args=(number,), daemon=True) for number in range(count)]
        for thread in self.threads:
            thread.start()

    @staticmethod
    def key(writer, number):
        return f"written/{writer}/{number}".encode()

    def run(self, writer):
        try:
            session, sequence = 0, 0
            while not self.stopping.is_set():
                number = self.acknowledged[writer]
                began = time.monotonic()
                if not session:
                    request = cluster_pb2.OpenSessionRequest()
                    session, sequence = self.ask(writer, "cluster", "OpenSession", request).session_id, 0
                sequence += 1
                self.ask(writer, "kv", "Set", kv_pb2.SetRequest(
                    key=self.key(writer, number), value=kv_pb2.Value(data=b"value of " + self.key(writer, number)),
                    request_id=kv_pb2.RequestId(session_id=session, sequence=sequence)))
                self.acknowledged[writer] = number + 1
                self.slowest = max(self.slowest, time.monotonic() - began)
                self.stopping.wait(self.pause) if self.pause else None
        except Exception as error:  # noqa: BLE001 - whoever waits for the writers is told
            self.failure = self.failure or error

    def ask(self, writer, service, method, request):
        until, at = time.monotonic() + self.patience, writer
        while True:
            running = self.fleet.running
            member = running[at % len(running)]
            try:
                return getattr(getattr(member, service), method)(request, timeout=2)
            except grpc.RpcError as error:
                if time.monotonic() > until:
                    raise AssertionError(f"a write was not acknowledged in {self.patience} s: {error.details()}") from None
                self.repeated += 1
                at += 1
                time.sleep(0.02)

    @property
    def count(self):
        return sum(self.acknowledged)

    def wait_for_more(self, count, seconds=60):
        wanted = self.count + count
        eventually(lambda: self.failure or self.count >= wanted, f"{count} more writes", seconds)
        if self.failure:
            raise self.failure

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(self.patience + 10)
        if self.failure:
            raise self.failure

    def verify(self, members):
        """Every acknowledged write is at every one of these members, whole."""
        for member in members:
            self.fleet.wait_until_caught_up(member)
            for writer, count in enumerate(self.acknowledged):
                for first in range(0, count, 500):
                    keys = [self.key(writer, number) for number in range(first, min(first + 500, count))]
                    # At this member's own store.
                    held = [member.kv.Get.future(kv_pb2.GetRequest(key=key, consistency=kv_pb2.LOCAL), timeout=60) for key in keys]
                    for key, answer in zip(keys, held, strict=True):
                        if answer.result().value.data != b"value of " + key:
                            raise AssertionError(f"{member.name} does not have {key.decode()}, which was acknowledged")

"""A store that moves from etcd, and clients that speak etcd's API and go on meanwhile."""

import json
import resource
import subprocess
import threading
import time

import grpc
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as services
from expect import equal, true
from members import CHANNEL, Cluster, Daemon
from rig import PATIENCE

EVERYTHING = {"key": b"\0", "range_end": b"\0"}
LONG_LEASE, FORGOTTEN_LEASE, SHORT_LEASE = 4711, 4712, 4713


class Moved(Cluster):
    """Three members, the first of which is imported from `source` on entering."""

    def __init__(self, source, *options, binaries=None):
        super().__init__(members=0, binaries=binaries)
        self.source, self.options = source, options

    def tool(self, *arguments, status=0):
        """What `swiftwater` prints as JSON."""
        done = self.swiftwater("--output", "json", *arguments, status=status, timeout=600)
        return json.loads(done.stdout) if status == 0 else done.stderr

    def start(self):
        if not self.members:
            self.members.append(first := Daemon(self, "n1", self.flags))
            began = time.monotonic()
            self.imported = self.tool("import", "--from-etcd", self.source, "--data-dir", first.data, "--advertise", first.endpoint,
                                      *self.options)
            self.import_seconds = time.monotonic() - began
            self.import_mebibytes = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024
            first.start().wait_until_ready(600)
            for _ in range(2):
                self.newcomer().start().wait_until_ready(600)
        return super().start()

    def mirror(self, *options, to="--from-etcd", timeout="3s"):
        """`swiftwater mirror` as a process; without options it goes on until it is killed, or nothing is left to do."""
        more = ["--output", "json", *options] if options else ["--timeout", timeout]
        command = [self.binaries / "swiftwater", "--endpoints", ",".join(self.endpoints), "mirror", to, self.source, *more]
        return self.spawn("mirror", *command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True).child


def refuses_writes(error):
    """Whether the other cluster is the one to write to, or soon will be: certainly nothing was written."""
    return error.code() == grpc.StatusCode.DATA_LOSS or "takes no writes" in error.details()


class Client:
    """Speaks etcd's API to one cluster, and then to another; asks the next member when one fails."""

    def __init__(self, endpoints, serializable=False):
        """A store that follows etcd, or has handed over to it, serves only serializable reads."""
        self.serializable = serializable
        self.move(endpoints)

    def move(self, endpoints):
        self.channels = [grpc.insecure_channel(endpoint, CHANNEL) for endpoint in endpoints]

    def ask(self, stub, method, request, timeout=PATIENCE):
        channel = self.channels[0]
        try:
            return getattr(stub(channel), method)(request, timeout=timeout)
        except grpc.RpcError as error:
            if not refuses_writes(error):
                self.channels = self.channels[1:] + [channel]
            raise

    def read(self, **request):
        """As often as it takes."""
        until = time.monotonic() + PATIENCE
        while True:
            try:
                return self.ask(services.KVStub, "Range", rpc.RangeRequest(**request, serializable=self.serializable), timeout=10)
            except grpc.RpcError as error:
                true(time.monotonic() < until, f"no answer for {PATIENCE} s: {error.details()}")
                time.sleep(0.05)


class Writer(threading.Thread):
    """Counts up in a key of its own, each number put once: only over the one before."""

    def __init__(self, number, move):
        super().__init__(daemon=True)
        self.key, self.client, self.target = f"writer/{number}".encode(), Client(move.old), move
        self.acknowledged, self.count, self.error, self.stopped, self.is_there = [], 0, None, False, False
        self.is_paused = self.is_idle = False
        self.pause = 0.002

    def run(self):
        try:
            while not self.stopped:
                self.is_idle = self.is_paused
                if not self.is_idle:
                    self.write(self.count + 1)
                time.sleep(self.pause)
        except Exception as error:  # told at the end
            self.error = error

    def write(self, number):
        value = str(number).encode()
        before = rpc.Compare(target=rpc.Compare.VALUE, key=self.key, value=str(self.count).encode()) if self.count else rpc.Compare(
            target=rpc.Compare.VERSION, key=self.key, version=0)
        request = rpc.TxnRequest(compare=[before], success=[rpc.RequestOp(request_put=rpc.PutRequest(key=self.key, value=value))],
                                 failure=[rpc.RequestOp(request_range=rpc.RangeRequest(key=self.key))])
        while not self.stopped:
            try:
                answer = self.client.ask(services.KVStub, "Txn", request, timeout=3)
            except grpc.RpcError as error:
                # On the way back etcd takes writes before it has the last changes, so a writer waits to be told.
                if refuses_writes(error) and not (self.is_there and self.target.is_over):
                    self.is_there = not self.is_there
                    self.client.move(self.target.new if self.is_there else self.target.old)
                time.sleep(0.02)
                continue
            # When it does not hold, an earlier attempt was written whose answer was lost.
            if answer.succeeded:
                self.acknowledged.append((answer.header.revision, self.key, value))
            else:
                equal(answer.responses[0].response_range.kvs[0].value, value)
            self.count = number
            return


class Watcher(threading.Thread):
    """Hears all changes from a revision on, first there and then here."""

    def __init__(self, move, start):
        super().__init__(daemon=True)
        self.target, self.next, self.events, self.stopped, self.problem = move, start, [], False, None

    def run(self):
        endpoints = self.target.old
        while not self.stopped and not self.problem:
            if self.target.is_over:
                endpoints = self.target.new
            try:
                self.watch(endpoints[0])
            except grpc.RpcError:
                endpoints = endpoints[1:] + endpoints[:1]
                time.sleep(0.05)

    def watch(self, endpoint):
        over = self.target.is_over
        done = threading.Event()

        def requests():
            yield rpc.WatchRequest(create_request=rpc.WatchCreateRequest(start_revision=self.next, **EVERYTHING))
            while not done.wait(0.05) and not self.stopped and self.target.is_over == over:
                pass
            # etcd goes on with a stream whose client has said all that it has to say.
            call.cancel()

        with grpc.insecure_channel(endpoint) as channel:
            try:
                call = services.WatchStub(channel).Watch(requests(), metadata=[("hasleader", "true")])
                for answer in call:
                    if answer.canceled:
                        if answer.compact_revision:
                            self.problem = f"revision {self.next} is compacted: {answer.compact_revision}"
                        return
                    for event in answer.events:
                        self.events.append((event.kv.mod_revision, event.type, event.kv.key, event.kv.value))
                    if answer.events:
                        self.next = answer.events[-1].kv.mod_revision + 1
            finally:
                done.set()


class Keeper(threading.Thread):
    """Keeps a lease alive, wherever it is."""

    def __init__(self, move):
        super().__init__(daemon=True)
        self.client, self.target, self.lost, self.stopped = Client(move.old), move, False, False

    def run(self):
        moved = False
        while not self.stopped:
            if self.target.is_over != moved:
                moved = self.target.is_over
                self.client.move(self.target.new if moved else self.target.old)
            try:
                requests = iter([rpc.LeaseKeepAliveRequest(ID=SHORT_LEASE)])
                answers = services.LeaseStub(self.client.channels[0]).LeaseKeepAlive(requests, timeout=2)
                self.lost = self.lost or next(answers).TTL == 0
            except (grpc.RpcError, StopIteration):
                self.client.channels = self.client.channels[1:] + self.client.channels[:1]
            time.sleep(0.3)


class Move:
    """Where clients are."""

    def __init__(self, old):
        self.old, self.new, self.is_over = list(old), list(old), False

"""Single members of etcd and Swiftwater for tests of imports, restores and mirrors."""

import contextlib
import itertools
import json
import os
import signal

import grpc
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as services
from etcd_rig import EtcdMember
from expect import eventually
from members import CHANNEL, Daemon

STUBS = (services.KVStub, services.LeaseStub, services.AuthStub, services.MaintenanceStub, services.WatchStub)


def prefix(key):
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}


def put(key, value=b"", lease=0):
    return rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value, lease=lease))


def refusal(call, *arguments, **fields):
    """The text of the error; empty if the call succeeds."""
    try:
        call(*arguments, **fields)
    except grpc.RpcError as error:
        return error.details()
    return ""


class Calls:
    """A member of either store, reached through etcd's API."""

    token = ""

    def connect(self):
        channel = self.rig.enter_context(grpc.insecure_channel(self.endpoint, CHANNEL))
        self.methods = {name: method for stub in STUBS for name, method in vars(stub(channel)).items()}
        return self

    def call(self, method, request):
        return self.methods[method](request, timeout=120, metadata=[("token", self.token)] if self.token else [])

    def ask(self, method, /, **fields):
        message = getattr(rpc, f"{method}Request", None) or getattr(rpc, f"Auth{method}Request")
        return self.call(method, message(**fields))

    def change(self, method, /, **fields):
        """Returns the revision of the change."""
        return self.ask(method, **fields).header.revision

    def sign_in(self, name, password):
        self.token = ""
        self.token = self.ask("Authenticate", name=name, password=password).token

    def enable_auth(self, password):
        self.ask("UserAdd", name="root", password=password)
        self.ask("RoleAdd", name="root")
        self.ask("UserGrantRole", user="root", role="root")
        self.ask("AuthEnable")
        self.sign_in("root", password)

    def revision(self):
        return self.ask("Range", key=b"a").header.revision

    def get(self, key, **options):
        return next((pair.value for pair in self.ask("Range", key=key, **options).kvs), None)

    def count(self, start, revision=0):
        return self.ask("Range", **prefix(start), count_only=True, revision=revision).count

    def fill(self, operations):
        while batch := list(itertools.islice(operations, 128)):
            self.ask("Txn", success=batch)

    def save(self):
        file = self.data.with_suffix(".db")
        file.write_bytes(b"".join(piece.blob for piece in self.ask("Snapshot")))
        return file


class Server(Calls, Daemon):
    def __init__(self, rig):
        super().__init__(rig, f"store{len(rig.processes)}")

    def command(self):
        """Without --name: the data directory has it."""
        return [self.binaries / "swiftwaterd", "--data-dir", self.data, "--listen", self.endpoint, *self.flags]

    def start(self, *flags, wait=True):
        self.flags = flags
        super().start()
        return (self.wait_until_ready() if wait else self).connect()

    def tool(self, *arguments, status=0):
        """The JSON that `swiftwater` prints, or its error."""
        done = self.rig.swiftwater("--endpoints", self.endpoint, "--output", "json", *arguments, status=status, timeout=600)
        return json.loads(done.stdout) if status == 0 else done.stdout + done.stderr

    def background(self, *arguments):
        return self.rig.spawn(arguments[0], self.binaries / "swiftwater", "--endpoints", self.endpoint, *arguments)

    def make(self, *arguments, status=0):
        """Runs `restore` or `import` for this member."""
        return self.tool(*arguments, "--data-dir", self.data, "--advertise", self.endpoint, status=status)


class Etcd(Calls, EtcdMember):
    def __init__(self, rig):
        super().__init__(rig, f"etcd{len(rig.processes)}", "http", "http")
        self.flags |= {"bcrypt-cost": 4, "heartbeat-interval": 20, "election-timeout": 200}

    def start(self, *flags):
        self.arguments = flags
        return super().start(real=True).connect()

    def change(self, method, /, **fields):
        """etcd gives up waiting for a request after 5 s and two election timeouts, whatever its deadline, but still applies it."""
        before = self.revision()
        assert (error := refusal(self.ask, method, **fields)) in ("", "etcdserver: request timed out"), error
        eventually(lambda: self.revision() == before + 1, "etcd applies the change", 120, ignoring=grpc.RpcError)
        return before + 1

    def follower(self, *options, flags=()):
        store = Server(self.rig)
        store.make("import", "--follow", "--from-etcd", self.endpoint, *options)
        return store.start(*flags)


def adopt(rig, pid):
    """Kills that process at the end. Returns a descriptor that becomes readable when it exits."""
    descriptor = os.pidfd_open(pid)

    def end():
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(descriptor, signal.SIGKILL)
        os.close(descriptor)
    rig.callback(end)
    return descriptor

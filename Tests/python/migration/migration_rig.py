"""Single members of etcd and Swiftwater for tests of imports, restores and mirrors."""

import contextlib
import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

import grpc

from cluster import free_ports
from etcd_stores import ETCD, etcd_stubs
from expect import eventually, true
from runner import Runner, checks_of

rpc, services = etcd_stubs()
PORTS = iter(free_ports(70))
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


class Server:
    """A member of either store, reached through etcd's API."""

    def __init__(self, rig):
        self.rig, self.at, self.token = rig, f"127.0.0.1:{next(PORTS)}", ""
        self.directory = rig.directory / self.at.split(":")[1]
        self.command = [rig.binaries / "swiftwaterd", "--data-dir", self.directory, "--listen", self.at]

    def spawn(self, *flags):
        self.process = self.rig.spawn(*self.command, *flags)
        options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1),
                   ("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 200)]
        channel = self.rig.enter_context(grpc.insecure_channel(self.at, options))
        self.methods = {name: method for stub in STUBS for name, method in vars(stub(channel)).items()}

    def wait(self):
        answers = ("", "etcdserver: user name is empty", "etcdserver: invalid auth token")
        eventually(lambda: refusal(self.revision) in answers, f"{self.at} answers", 60)
        return self

    def start(self, *flags):
        self.spawn(*flags)
        return self.wait()

    def stop(self, number=signal.SIGKILL):
        self.process.send_signal(number)
        self.process.wait()

    def call(self, method, request):
        return self.methods[method](request, timeout=120, metadata=[("token", self.token)] if self.token else [])

    def ask(self, method, /, **fields):
        message = getattr(rpc, f"{method}Request", None) or getattr(rpc, f"Auth{method}Request")
        return self.call(method, message(**fields))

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

    def get(self, key):
        return next((pair.value for pair in self.ask("Range", key=key).kvs), None)

    def count(self, start, revision=0):
        return self.ask("Range", **prefix(start), count_only=True, revision=revision).count

    def fill(self, operations):
        while batch := list(itertools.islice(operations, 128)):
            self.ask("Txn", success=batch)

    def save(self):
        file = self.directory.with_suffix(".db")
        file.write_bytes(b"".join(piece.blob for piece in self.ask("Snapshot")))
        return file

    def tool(self, *arguments, status=0):
        """The JSON that `swiftwater` prints, or its error."""
        command = [self.rig.binaries / "swiftwater", "--endpoints", self.at, "--output", "json", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=600, stdin=subprocess.DEVNULL, check=False)
        true(done.returncode == status, f"{arguments}: {done.returncode}: {done.stdout}{done.stderr}")
        return json.loads(done.stdout) if status == 0 else done.stdout + done.stderr

    def make(self, *arguments, status=0):
        """Runs `restore` or `import` for this member."""
        return self.tool(*arguments, "--data-dir", self.directory, "--advertise", self.at, status=status)


class Etcd(Server):
    def __init__(self, rig):
        super().__init__(rig)
        peer, client = f"http://127.0.0.1:{next(PORTS)}", f"http://{self.at}"
        self.identity = ["--data-dir", self.directory, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"]
        self.command = [ETCD, *self.identity, "--listen-peer-urls", peer, "--listen-client-urls", client, "--advertise-client-urls", client,
                        "--bcrypt-cost", "4", "--heartbeat-interval", "20", "--election-timeout", "200"]

    def follower(self, *options, flags=()):
        store = Server(self.rig)
        store.make("import", "--follow", "--from-etcd", self.at, *options)
        return store.start(*flags)


class Rig(contextlib.ExitStack):
    """Owns the files and processes of one check."""

    def __init__(self, binaries):
        super().__init__()
        self.binaries = pathlib.Path(binaries).resolve()
        self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="swiftwater-migration-")))

    def spawn(self, *command):
        process = self.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.callback(process.kill)
        return process

    def adopt(self, pid):
        """Kills that process at the end. Returns a descriptor that becomes readable when it exits."""
        descriptor = os.pidfd_open(pid)

        def end():
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(descriptor, signal.SIGKILL)
            os.close(descriptor)
        self.callback(end)
        return descriptor


def run_checks(module):
    """Runs three checks at a time, since they mostly wait. A second argument selects checks by title."""
    def run(check):
        with Rig(sys.argv[1]) as rig:
            check(rig)

    runner = Runner()
    with ThreadPoolExecutor(3) as pool:
        for title, future in [(title, pool.submit(run, check)) for title, check in checks_of(module) if "".join(sys.argv[2:]) in title]:
            runner.check(title, future.result)
    return runner.finish()

"""Three members of Swiftwater, Valkey or ZooKeeper on loopback, behind one interface. All clients use the leader."""

import abc
import contextlib
import os
import random
import shutil
import socket
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from .base import ROOT, RequestFailure, require, wait_for
from .client import native_request
from .cluster import Swiftwater
from .process import Process
from .replay import NO_GREETING, Exchange, Pattern, anything, replay
from .session import Rig

# As long as the keys and values of `swiftwater bench`.
KEYS = [b"/bench%09d" % number for number in range(1000)]
VALUE = bytes(random.Random(0).choices(b"abcdefghijklmnopqrstuvwxyz0123456789", k=256))


class Load(NamedTuple):
    writes: bool
    connections: int
    in_flight: int
    # Keys in each request.
    batch: int = 1


class Store(abc.ABC):
    """Its constructor starts the members and writes all keys. `stack` ends them."""

    write_guarantee: str
    read_guarantee: str
    # Length of the unmeasured run before each load, as a multiple of a measured one.
    warm_up = 0.3
    version: str
    leader: Process
    followers: list[Process]

    @abc.abstractmethod
    def __init__(self, rig: Rig, stack: contextlib.ExitStack) -> None: ...

    @abc.abstractmethod
    def write(self) -> None:
        """Writes one key as the loads do, on a connection that is already open."""

    @abc.abstractmethod
    def run(self, load: Load, seconds: float, on_start: Callable[[], None]) -> tuple[int, float]:
        """Returns the number of keys, and their rate per second. Calls `on_start` as late as possible before the first request."""

    def cpu_seconds(self) -> float:
        """Includes finished children, because Valkey forks to rewrite its log."""
        total = 0.0
        for process in (self.leader, *self.followers):
            process.require_running()
            children_ticks = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[13:15]
            total += process.cpu_seconds() + sum(map(int, children_ticks)) / os.sysconf("SC_CLK_TCK")
        return total


class SwiftwaterStore(Store):
    write_guarantee = "Synced on a majority; survives a failover"
    read_guarantee = "Linearizable"

    def __init__(self, rig: Rig, stack: contextlib.ExitStack) -> None:
        self.version = rig.machine["versions"]["swiftwater"]
        self.cluster = stack.enter_context(Swiftwater(rig))
        self.cluster.fill(len(KEYS), len(VALUE))
        self.member = self.cluster.leader()
        self.leader = self.member.process
        self.followers = [member.process for member in self.cluster.members if member is not self.member]

    def write(self) -> None:
        self.member.send(native_request("Set", key=b"probe", value={"data": VALUE}))

    def run(self, load: Load, seconds: float, on_start: Callable[[], None]) -> tuple[int, float]:
        on_start()
        report = self.cluster.bench(
            "--clients", load.connections, "--inflight", load.in_flight, "--reads", int(not load.writes), "--seconds", max(seconds, 0.1),
            "--keys", len(KEYS), "--value-size", len(VALUE), "--timeout", "30s", *["--batch", load.batch] * (load.batch > 1))
        return report["writes" if load.writes else "reads"]["count"], report["ops_per_second"]


def free_ports(rig: Rig) -> list[int]:
    return [int(rig.free_address().rpartition(":")[2]) for _ in range(3)]


def member_directory(rig: Rig, stack: contextlib.ExitStack, name: str) -> Path:
    directory = rig.data / name
    directory.mkdir()
    stack.callback(shutil.rmtree, directory)
    return directory


def ask(process: Process, port: int, question: bytes) -> str:
    """Sends a text command to a server that may still be starting."""
    process.require_running()
    try:
        with socket.create_connection(("127.0.0.1", port), 5) as connection:
            connection.sendall(question)
            with connection.makefile(errors="replace") as file:
                return file.read()
    except OSError as error:
        raise RequestFailure(f"port {port}: {error}") from None


class Valkey(Store):
    write_guarantee = "Synced on the primary and a replica; a failover can lose it"
    read_guarantee = "May be stale, or not yet replicated"

    def __init__(self, rig: Rig, stack: contextlib.ExitStack) -> None:
        program = shutil.which("valkey-server", path=f"{ROOT}/.venv/valkey/bin:{os.environ['PATH']}") or ""
        require(program, "valkey-server not found; put it on PATH, or install micromamba for scripts/setup peers")
        self.version = subprocess.check_output([program, "--version"], text=True).partition("v=")[2].split()[0]
        self.rig = rig
        ports = free_ports(rig)
        self.port = ports[0]
        processes = []
        for port in ports:
            directory = member_directory(rig, stack, f"valkey-{port}")
            processes.append(rig.spawn(directory.name, [
                program, "--bind", "127.0.0.1", "--port", port, "--dir", directory, "--appendonly", "yes", "--appendfsync", "always",
                "--save", "", "--repl-diskless-sync-delay", 0, *["--replicaof", "127.0.0.1", self.port] * (port != self.port)]))
            stack.callback(processes[-1].kill)
        self.leader = processes[0]
        self.followers = processes[1:]
        wait_for("two replicas", lambda: ask(self.leader, self.port, b"INFO replication\r\nQUIT\r\n").count("state=online") == 2)
        self.connection = stack.enter_context(socket.create_connection(("127.0.0.1", self.port), 60))
        self.writing([KEYS]).perform(self.connection)

    @staticmethod
    def bulk(word: bytes) -> bytes:
        return b"$%d\r\n%s\r\n" % (len(word), word)

    def array(self, *words: bytes) -> bytes:
        return b"*%d\r\n" % len(words) + b"".join(map(self.bulk, words))

    def writing(self, batches: list[list[bytes]]) -> Exchange:
        """A pipeline of writes that share one wait for a replica's sync."""
        commands = [self.array(b"MSET" if len(keys) > 1 else b"SET", *(word for key in keys for word in (key, VALUE))) for keys in batches]
        # A replica reports its sync only when it is asked again, or once a second. WAIT asks first, so that WAITAOF returns at once.
        commands += [self.array(b"WAIT", b"1", b"0"), self.array(b"WAITAOF", b"1", b"1", b"0")]
        # Without a timeout, both commands return only when one or two replicas have confirmed.
        return Exchange(b"".join(commands), [*b"+OK\r\n" * len(batches), *b":", None, *b"\r\n*2\r\n:1\r\n:", None, *b"\r\n"])

    def reading(self, keys: list[bytes]) -> Exchange:
        if len(keys) == 1:
            return Exchange(self.array(b"GET", *keys), [*self.bulk(VALUE)])
        return Exchange(self.array(b"MGET", *keys), [*self.array(*[VALUE] * len(keys))])

    def write(self) -> None:
        self.writing([KEYS[:1]]).perform(self.connection)

    def run(self, load: Load, seconds: float, on_start: Callable[[], None]) -> tuple[int, float]:
        pipeline = load.in_flight if load.writes else 1
        batches = [random.sample(KEYS, load.batch) for _ in KEYS]
        if load.writes:
            exchanges = [self.writing(random.sample(batches, pipeline)) for _ in range(len(batches) // pipeline)]
        else:
            exchanges = [self.reading(keys) for keys in batches]
        in_flight = load.in_flight // pipeline
        count, elapsed = replay(self.rig, self.port, NO_GREETING, exchanges, load.connections, in_flight, seconds, on_start)
        keys = count * pipeline * load.batch
        return keys, keys / elapsed


def sized(data: bytes) -> bytes:
    """A string, buffer or frame of ZooKeeper's protocol."""
    return struct.pack(">i", len(data)) + data


class ZooKeeper(Store):
    write_guarantee = "Synced on a majority; survives a failover"
    read_guarantee = "May be stale"
    # For the JIT compiler.
    warm_up = 2.0

    JARS = ("zookeeper", "zookeeper-jute", "slf4j-api", "slf4j-nop", "metrics-core", "snappy-java", "commons-io", "netty-handler",
            "netty-common")
    CREATE = 1
    GET_DATA = 4
    SET_DATA = 5
    MULTI = 14
    MULTI_READ = 22
    STAT = anything(68)
    # Opens a session with a timeout of 40 s.
    GREETING = Exchange(sized(struct.pack(">iqiq", 0, 0, 40_000, 0) + sized(bytes(16)) + b"\0"), anything(41))

    def __init__(self, rig: Rig, stack: contextlib.ExitStack) -> None:
        self.rig = rig
        class_path = ":".join(f"{ROOT}/.venv/zookeeper/usr/share/java/{name}.jar" for name in self.JARS)
        servers = [f"server.{number}=127.0.0.1:{quorum}:{election}"
                   for number, (quorum, election) in enumerate(zip(free_ports(rig), free_ports(rig), strict=True), 1)]
        processes: dict[int, Process] = {}
        for number, port in enumerate(free_ports(rig), 1):
            directory = member_directory(rig, stack, f"zookeeper-{number}")
            (directory / "myid").write_text(str(number))
            (directory / "zoo.cfg").write_text("\n".join([
                "tickTime=2000", "initLimit=10", "syncLimit=5", f"dataDir={directory}", f"clientPort={port}", "clientPortAddress=127.0.0.1",
                "maxClientCnxns=0", "admin.enableServer=false", *servers]))
            processes[port] = rig.spawn(directory.name, [
                "java", "-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-XX:-UsePerfData", "-cp", class_path,
                "org.apache.zookeeper.server.quorum.QuorumPeerMain", directory / "zoo.cfg"])
            stack.callback(processes[port].kill)

        def leader_port() -> int | None:
            states = {port: ask(process, port, b"srvr") for port, process in processes.items()}
            all_serve = all("Mode:" in state for state in states.values())
            return next((port for port, state in states.items() if all_serve and "Mode: leader" in state), None)

        self.port = wait_for("ZooKeeper's leader", leader_port, pause=0.3)
        self.leader = processes.pop(self.port)
        self.followers = list(processes.values())
        self.version = ask(self.leader, self.port, b"srvr").partition("version: ")[2].partition("-")[0]
        self.connection = stack.enter_context(socket.create_connection(("127.0.0.1", self.port), 60))
        self.GREETING.perform(self.connection)
        open_to_all = struct.pack(">ii", 1, 31) + sized(b"world") + sized(b"anyone")
        for key in KEYS:
            self.call(self.CREATE, sized(key) + sized(VALUE) + open_to_all + bytes(4), [*sized(key)]).perform(self.connection)

    @staticmethod
    def call(operation: int, body: bytes, result: Pattern) -> Exchange:
        """The response has a length, the request's id, a transaction id, an error code of zero, and the result."""
        response = [*struct.pack(">ii", 16 + len(result), 1), *anything(8), *bytes(4), *result]
        return Exchange(sized(struct.pack(">ii", 1, operation) + body), response)

    def accessing(self, keys: list[bytes], writes: bool) -> Exchange:
        operation = self.SET_DATA if writes else self.GET_DATA
        # A write accepts any version, and a read sets no watch.
        arguments = sized(VALUE) + struct.pack(">i", -1) if writes else b"\0"
        result = self.STAT if writes else [*sized(VALUE), *self.STAT]
        if len(keys) == 1:
            return self.call(operation, sized(keys[0]) + arguments, result)
        header = struct.pack(">i?i", operation, False, 0)
        end = struct.pack(">i?i", -1, True, -1)
        body = b"".join(header + sized(key) + arguments for key in keys) + end
        return self.call(self.MULTI if writes else self.MULTI_READ, body, [*header, *result] * len(keys) + [*end])

    def write(self) -> None:
        self.accessing(KEYS[:1], writes=True).perform(self.connection)

    def run(self, load: Load, seconds: float, on_start: Callable[[], None]) -> tuple[int, float]:
        exchanges = [self.accessing(random.sample(KEYS, load.batch), load.writes) for _ in KEYS]
        count, elapsed = replay(self.rig, self.port, self.GREETING, exchanges, load.connections, load.in_flight, seconds, on_start)
        return count * load.batch, count * load.batch / elapsed

"""Clusters of either store on loopback, with default settings."""

import abc
import json
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Literal, TypeVar

from .base import require, wait_for
from .client import Client
from .process import Process
from .session import Rig

AnyCluster = TypeVar("AnyCluster", bound="Cluster")
# With TLS, peers always show certificates. "server" spares clients, because h2load cannot show one.
Security = Literal["none", "server", "mutual"]


class Member(Client):
    process: Process

    def __init__(self, rig: Rig, directory: Path, tls: bool) -> None:
        super().__init__(rig.free_address(), rig.credentials() if tls else None)
        self.name, self.directory = directory.name, directory
        # Only etcd has a second port.
        self.peer_url = self.url.replace(self.address, rig.free_address())

    def snapshots(self, suffix: str = "dat") -> list[int]:
        """The indexes of Swiftwater's complete snapshots, or with "new" of those that it is writing."""
        return [int(path.stem.removeprefix("snapshot-")) for path in self.directory.glob(f"snapshot-*.{suffix}")]

    def wait_until_serving(self, seconds: float = 120) -> None:
        def serves() -> int:
            self.process.require_running()
            return self.revision()

        wait_for(f"a linearizable read at {self.name}", serves, seconds)


class Cluster(abc.ABC):
    """Its members run for the length of a `with` block."""

    def __init__(self, rig: Rig, size: int = 3, tls: Security = "none", flags: Sequence[object] = ()) -> None:
        self.rig, self.tls, self.flags = rig, tls, list(flags)
        # A command that runs the member.
        self.wrapper: Callable[[Member], list[object]] = lambda _: []
        self.directory = Path(tempfile.mkdtemp(dir=rig.data))
        self.members = [self.new_member(f"n{number + 1}") for number in range(size)]

    def __enter__(self: AnyCluster) -> AnyCluster:
        for member in self.members:
            self.start(member)
        self.wait_until_serving()
        return self

    def __exit__(self, *_: object) -> None:
        for member in self.members:
            member.process.kill()
            member.channel.close()
        shutil.rmtree(self.directory)

    @abc.abstractmethod
    def command(self, member: Member, joins: bool) -> list[object]: ...

    def new_member(self, name: str) -> Member:
        return Member(self.rig, self.directory / name, self.tls != "none")

    def start(self, member: Member, joins: bool = False) -> None:
        command = [*self.wrapper(member), *self.command(member, joins), "--name", member.name, "--data-dir", member.directory, *self.flags]
        member.process = self.rig.spawn(f"{type(self).__name__.lower()}-{member.name}", command)

    def add(self, member: Member) -> None:
        self.members.append(member)
        self.start(member, joins=True)

    def restart(self, member: Member) -> float:
        """Kills it, and returns the seconds from its start to its first linearizable read."""
        member.process.kill()
        began = time.monotonic()
        self.start(member)
        member.wait_until_serving(600)
        return time.monotonic() - began

    def wait_until_serving(self) -> None:
        for member in self.members:
            member.wait_until_serving()

    def require_running(self) -> None:
        for member in self.members:
            member.process.require_running()

    def leader(self) -> Member:
        def leads(member: Member) -> bool:
            return member.process.is_running and (status := member.status()).leader == status.header.member_id

        return wait_for("a leader", lambda: next(filter(leads, self.members), None))

    def follower(self) -> Member:
        leader = self.leader()
        return next(member for member in self.members if member is not leader)

    def term(self) -> int:
        return max(int(member.status().raftTerm) for member in self.members if member.process.is_running)

    def cpu_seconds(self) -> float:
        self.require_running()
        return sum(member.process.cpu_seconds() for member in self.members)

    def written_bytes(self) -> int:
        return sum(member.process.written_bytes() for member in self.members)

    def memory(self, kind: str = "VmRSS") -> int:
        """Of the largest member."""
        return max(member.process.memory(kind) for member in self.members)

    def wait_until_quiet(self, seconds: float = 2) -> None:
        """Waits out background work, such as the snapshot that follows a second without writes."""
        def is_quiet() -> bool:
            cpu, written = self.cpu_seconds(), self.written_bytes()
            time.sleep(seconds)
            return self.cpu_seconds() - cpu < 0.04 * seconds * len(self.members) and self.written_bytes() - written < 1e6 * seconds

        wait_for("the members to become idle", is_quiet, 600)

    def tls_flags(self, name: str = "root") -> list[str]:
        if self.tls == "none":
            return []
        return [f"--{flag}={path}" for flag, path in zip(("ca", "cert", "key"), self.rig.credentials(name), strict=True)]

    def cli(self, command: str, *words: object, at: Sequence[Member] = (), output: Path | None = None) -> Process:
        endpoints = ",".join(member.address for member in at or self.members)
        return self.rig.cli(command, "--endpoints", endpoints, "--output", "json", *self.tls_flags(), *words, output=output)


class Etcd(Cluster):
    def command(self, member: Member, joins: bool) -> list[object]:
        command: list[object] = [
            self.rig.etcd, "--logger", "zap", "--log-level", "warn", "--initial-cluster-state", "existing" if joins else "new",
            "--initial-cluster", ",".join(f"{each.name}={each.peer_url}" for each in self.members),
            "--listen-client-urls", member.url, "--advertise-client-urls", member.url,
            "--listen-peer-urls", member.peer_url, "--initial-advertise-peer-urls", member.peer_url]
        if self.tls != "none":
            authority, certificate, key = self.rig.credentials(member.name)
            command += ["--cert-file", certificate, "--key-file", key, "--peer-cert-file", certificate, "--peer-key-file", key,
                        "--peer-trusted-ca-file", authority, "--peer-client-cert-auth"]
            if self.tls == "mutual":
                command += ["--trusted-ca-file", authority, "--client-cert-auth"]
        return command

    def add(self, member: Member) -> None:
        self.leader().etcd("Cluster/MemberAdd", peerURLs=[member.peer_url])
        super().add(member)


class Swiftwater(Cluster):
    def command(self, member: Member, joins: bool) -> list[object]:
        founders = ",".join(f"{each.name}={each.address}" for each in self.members)
        return [self.rig.programs / "swiftwaterd", "--listen", member.address,
                *(["--join", self.members[0].address] if joins else ["--initial-cluster", founders]),
                *self.tls_flags(member.name), *["--require-client-cert"] * (self.tls == "mutual")]

    def remove(self, member: Member) -> None:
        """Kills it, and deletes its data."""
        member.process.kill()
        self.members.remove(member)
        self.cli("remove-server", member.name, "--timeout", "60s").result()
        shutil.rmtree(member.directory)

    def bench(self, *words: object, at: Sequence[Member] = ()) -> Any:
        """The report of `swiftwater bench`, by default at the leader."""
        report = json.loads(self.cli("bench", *words, at=at or [self.leader()]).result(86_400))
        require(not report["errors"], f"swiftwater bench had errors: {report.get('errors_by_kind')}")
        return report

    def fill(self, keys: int, value_size: int) -> None:
        """Writes each key in a request of its own."""
        self.bench("--fill", "--keys", keys, "--value-size", value_size, "--reads", 1, "--clients", 16, "--inflight", 16, "--seconds", 0.1)
        self.wait_until_serving()

    def enable_authentication(self) -> str:
        """Returns a token of the user `root`."""
        command = [str(self.rig.programs / "swiftwater"), "--timeout", "60s", "--endpoints", self.leader().address, *self.tls_flags()]
        for line in ("user add root", "user grant root root", "auth enable", "login root --print"):
            done = subprocess.run(command + line.split(), input="password", capture_output=True, text=True)
            require(done.returncode == 0, f"swiftwater {line}: {done.stderr}")
        return done.stdout.strip()


def cluster_of(store: str, rig: Rig, size: int = 3, tls: Security = "none", etcd_flags: Sequence[object] = ()) -> Cluster:
    return Etcd(rig, size, tls, etcd_flags) if store == "etcd" else Swiftwater(rig, size, tls)

"""Clusters whose members reach each other only over a link that delays every packet.

All members run in one private network namespace. Clients use loopback. Peers use the address FAR, whose packets return through
delay_line.c. TCP therefore sees a real round trip, which a proxy would hide. `tc netem` is missing from many kernels.
"""

import contextlib
import ctypes
import os
import socket
import time
from collections.abc import Iterator
from pathlib import Path

from .base import Failure, require
from .cluster import Etcd, Member, Swiftwater
from .session import Rig

DEVICE = "far"
NEAR = "192.0.2.1"
FAR = "192.0.2.2"
CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000


def isolate(rig: Rig) -> None:
    """Moves this process into a network of its own, for good. Call it before any thread starts."""
    maps = {"setgroups": "deny", "uid_map": f"0 {os.getuid()} 1", "gid_map": f"0 {os.getgid()} 1"}
    require(os.access("/dev/net/tun", os.R_OK | os.W_OK), "delaying packets needs access to /dev/net/tun")
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0:
        raise Failure(f"cannot create user and network namespaces: {os.strerror(ctypes.get_errno())}")
    for name, text in maps.items():
        Path("/proc/self", name).write_text(text)
    for line in ("link set lo up", f"tuntap add {DEVICE} mode tun", f"address add {NEAR} peer {FAR} dev {DEVICE}",
                 f"link set {DEVICE} up txqueuelen 20000",
                 # Every kernel has Reno, so the figures do not depend on the host's default.
                 f"route replace {FAR} dev {DEVICE} congctl reno"):
        rig.spawn("ip", ["ip", *line.split()]).result()


@contextlib.contextmanager
def delayed(rig: Rig, round_trip_ms: int) -> Iterator[None]:
    line = rig.spawn("delay-line", [rig.compile("delay_line"), DEVICE, round_trip_ms * 500])
    with socket.create_server((NEAR, 0)) as server:
        # The first handshake also waits for the delay line to start.
        for _ in range(2):
            began = time.monotonic()
            socket.create_connection((FAR, server.getsockname()[1]), 30).close()
        require(time.monotonic() - began >= round_trip_ms / 1000, "the link does not delay packets")
    yield
    line.require_running()
    line.kill()


def at_host(host: str, address: str) -> str:
    return f"{host}:{address.rpartition(':')[2]}"


class DistantEtcd(Etcd):
    def new_member(self, name: str) -> Member:
        member = super().new_member(name)
        member.peer_url = f"http://{at_host(FAR, member.peer_url)}"
        return member

    def command(self, member: Member, joins: bool) -> list[object]:
        command = super().command(member, joins)
        command[command.index("--listen-peer-urls") + 1] = f"http://{at_host(NEAR, member.peer_url)}"
        return command


class DistantSwiftwater(Swiftwater):
    def new_member(self, name: str) -> Member:
        member = super().new_member(name)
        member.peer_url = f"http://{at_host(FAR, member.address)}"
        return member

    def command(self, member: Member, joins: bool) -> list[object]:
        members = ",".join(f"{each.name}={at_host(FAR, each.address)}" for each in self.members)
        return [self.rig.programs / "swiftwaterd", "--insecure", "--listen", at_host("0.0.0.0", member.address),
                "--advertise", at_host(FAR, member.address), "--initial-cluster", members, *["--bootstrap", "existing"] * joins]

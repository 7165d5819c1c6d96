"""A data directory from before TLS support keeps its non-loopback flags. Runs in its own network namespace."""

import contextlib
import os
import struct

import pytest
from expect import equal, eventually, true
from rig import Rig

pytestmark = pytest.mark.suite(quick=True, io_threads=2)
HOST = "192.0.2.1"
WARNING = "predates TLS support"
MEMBER = 7
OLD_FLAGS = [
    f"--listen {HOST}:7401",
    f"--listen 0.0.0.0:7401 --advertise {HOST}:7401",
    "--listen 127.0.0.1:7401 --http 0.0.0.0:8401",
    "--listen 0.0.0.0:7401 --advertise 0.0.0.0:7401 --initial-cluster n1=0.0.0.0:7401",
    f"--listen 0.0.0.0:7401 --join {HOST}:7402",
]


def record(magic, fields):
    """A record in format 1, with its CRC-32C."""
    data = magic + struct.pack("<I", 1) + fields
    crc = 0xFFFFFFFF
    for byte in struct.pack("<Q", MEMBER) + data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return data + struct.pack("<I", crc ^ 0xFFFFFFFF)


def write_old_directory(data):
    """A single member with an empty log, in the formats of commit 57206bb."""
    voters = struct.pack("<BQB3p15p", 1, MEMBER, 1, b"n1", f"{HOST}:7401".encode())
    data.mkdir()
    (data / "identity").write_bytes(record(b"SWid", struct.pack("<QQQII", 46 + len(voters), MEMBER, 9, 2, len(voters)) + b"n1" + voters))
    (data / "state").write_bytes(record(b"SWst", struct.pack("<QQ36x", 1, MEMBER)).ljust(8192, b"\0"))
    (data / f"segment-{1:016}.log").write_bytes(record(b"SWsg", struct.pack("<QQQ28x", 1, MEMBER, 2 << 20)).ljust(2 << 20, b"\0"))


class Host(Rig):
    """A network namespace that has the address HOST, and an old data directory."""

    def isolate(self):
        script = f"ip link set lo up && ip address add {HOST}/32 dev lo && echo ready && exec sleep infinity"
        holder = self.spawn("namespace", "unshare", "-Urn", "sh", "-c", script)
        eventually(lambda: holder.assert_running() or "ready" in holder.log(), "the namespace exists")
        self.inside = ["nsenter", f"--target={holder.pid}", "--user", "--net", "--preserve-credentials"]

    def command(self, line):
        program, *words = line.split()
        return [*self.inside, self.binaries / program, *words]

    def output(self, line, status=0):
        done = self.run(*self.command(line), status=status)
        return done.stdout + done.stderr

    @contextlib.contextmanager
    def member(self, flags="", client="--endpoints 127.0.0.1:7401"):
        """Runs during the block, and serves reads when it begins."""
        process = self.spawn("member", *self.command(f"swiftwaterd --data-dir data {flags}"))
        self.output(f"swiftwater {client} --timeout 60s keys --count")
        yield process
        process.kill()


@pytest.fixture
def host():
    with Host() as host:
        host.isolate()
        write_old_directory(host.directory / "data")
        yield host


def is_refused(host):
    for mode in ("", "--check-config"):
        true("--insecure" in host.output(f"swiftwaterd --data-dir data {OLD_FLAGS[0]} {mode}", 64), "the error names the remedy")


def test_the_old_flags_work_at_every_start_with_a_warning(host):
    for count, flags in enumerate(OLD_FLAGS, 1):
        files = sorted(os.listdir(host.directory / "data"))
        check = f"swiftwaterd --data-dir data {flags} --check-config"
        true(WARNING in host.output(check), "--check-config warns")
        equal(sorted(os.listdir(host.directory / "data")), files)
        address = flags.split()[1].replace("0.0.0.0", HOST)
        with host.member(flags, f"--endpoints {address}") as member:
            host.output(f"swiftwater --endpoints {address} append starts x")
            equal(host.output(f"swiftwater --endpoints {address} get starts"), "x" * count + "\n")
            eventually(lambda member=member: WARNING in member.log(), "the log has the warning")
            host.output(check)


def test_a_new_member_in_the_same_directory_is_refused(host):
    with host.member():
        pass
    host.output(f"swiftwaterd --data-dir data {OLD_FLAGS[0]} --check-config")
    for path in (host.directory / "data").glob("[!.]*"):
        path.unlink()
    is_refused(host)
    with host.member():
        pass
    is_refused(host)


def test_a_start_with_tls_ends_the_exemption(host):
    with host.member():
        pass
    host.output("swiftwater certs ca")
    host.output(f"swiftwater certs member n1 {HOST}")
    files = "--ca certs/ca.crt --cert certs/n1.crt --key certs/n1.key"
    with host.member(f"{OLD_FLAGS[0]} {files}", f"--endpoints {HOST}:7401 {files}"):
        pass
    is_refused(host)

"""A data directory from before TLS support keeps its non-loopback flags. Runs in its own network namespace."""

import contextlib
import os
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

from etcd_stores import wait_until_ready
from expect import equal, eventually, true
from runner import Runner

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


def write_old_directory():
    """A single member with an empty log, in the formats of commit 57206bb."""
    voters = struct.pack("<BQB3p15p", 1, MEMBER, 1, b"n1", f"{HOST}:7401".encode())
    Path("data").mkdir()
    Path("data/identity").write_bytes(record(b"SWid", struct.pack("<QQQII", 46 + len(voters), MEMBER, 9, 2, len(voters)) + b"n1" + voters))
    Path("data/state").write_bytes(record(b"SWst", struct.pack("<QQ36x", 1, MEMBER)).ljust(8192, b"\0"))
    Path(f"data/segment-{1:016}.log").write_bytes(record(b"SWsg", struct.pack("<QQQ28x", 1, MEMBER, 2 << 20)).ljust(2 << 20, b"\0"))


def run(command, status=0):
    done = subprocess.run(command.split(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30)
    true(done.returncode == status, f"{command}: exit status {done.returncode}: {done.stdout}")
    return done.stdout


@contextlib.contextmanager
def member(flags):
    with open("log", "w") as log, subprocess.Popen(f"swiftwaterd --data-dir data {flags}".split(), stderr=log) as process:
        try:
            yield
        finally:
            process.kill()


def is_refused():
    for mode in ("", "--check-config"):
        true("--insecure" in run(f"swiftwaterd --data-dir data {OLD_FLAGS[0]} {mode}", 64), "the error names the remedy")


def restarts():
    for count, flags in enumerate(OLD_FLAGS, 1):
        files = sorted(os.listdir("data"))
        check = f"swiftwaterd --data-dir data {flags} --check-config"
        true(WARNING in run(check), "--check-config warns")
        equal(sorted(os.listdir("data")), files)
        address = flags.split()[1].replace("0.0.0.0", HOST)
        with member(flags):
            wait_until_ready(address, 30)
            run(f"swiftwater --endpoints {address} append starts x")
            equal(run(f"swiftwater --endpoints {address} get starts"), "x" * count + "\n")
            eventually(lambda: WARNING in Path("log").read_text(), "the log has the warning")
            run(check)


def new_member():
    with member(""):
        wait_until_ready("127.0.0.1:7401", 30)
    run(f"swiftwaterd --data-dir data {OLD_FLAGS[0]} --check-config")
    for path in Path("data").glob("[!.]*"):
        path.unlink()
    is_refused()
    with member(""):
        wait_until_ready("127.0.0.1:7401", 30)
    is_refused()


def tls():
    with member(""):
        wait_until_ready("127.0.0.1:7401", 30)
    run("swiftwater certs ca")
    run(f"swiftwater certs member n1 {HOST}")
    with member(f"{OLD_FLAGS[0]} --ca certs/ca.crt --cert certs/n1.crt --key certs/n1.key"):
        run(f"swiftwater --endpoints {HOST}:7401 --timeout 20s --ca certs/ca.crt --cert certs/n1.crt --key certs/n1.key ping")
    is_refused()


def main():
    if sys.argv[2:] != ["inside"]:
        os.execvp("unshare", ["unshare", "-Urn", sys.executable, __file__, sys.argv[1], "inside"])
    run("ip link set lo up")
    run(f"ip address add {HOST}/32 dev lo")
    os.environ.update(PATH=f"{Path(sys.argv[1]).resolve()}:{os.environ['PATH']}", no_proxy=f"{HOST},127.0.0.1")
    runner = Runner()
    for title, check in [
        ("the old flags work at every start, with a warning", restarts),
        ("a new member in the same directory is refused", new_member),
        ("a start with TLS ends the exemption", tls),
    ]:
        with tempfile.TemporaryDirectory() as directory:
            os.chdir(directory)
            write_old_directory()
            runner.check(title, check)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

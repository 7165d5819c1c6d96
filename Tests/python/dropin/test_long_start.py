"""A start that takes long. A preloaded library holds it in one system call, so nothing depends on the machine's speed."""

import socket
import ssl
import subprocess

import grpc
import pytest
from etcd_rig import http_get
from expect import eventually
from rig import ROOT

pytestmark = pytest.mark.suite(io_threads=2)

VALUE = "v" * (1 << 20)


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("disk") / "failing_disk.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", path, ROOT / "Tests/python/faults/failing_disk.c"], check=True)
    return path


def start_until(member, library, call, nth=1):
    calls = member.rig.directory / "calls"
    calls.write_text("")
    member.env |= {"LD_PRELOAD": library, "DISK_CALLS": calls, "DISK_FAIL": call, "DISK_FAIL_NTH": nth, "DISK_FAIL_WITH": 0}
    member.start(wait=False)
    member.env = {}
    eventually(lambda: calls.read_text().splitlines().count(call) >= nth, call)


def check_and_stop(member, reason):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    for url in member.flags["listen-client-urls"].split(",") + [member.flags["listen-metrics-urls"]]:
        assert http_get(f"{url}/livez", context) == (200, "ok\n")
        for path in ("/readyz", "/health"):
            status, text = http_get(url + path, context)
            assert status == 503 and reason in text
    with grpc.insecure_channel(member.endpoint) as channel:
        for method in ("/swiftwater.v1.KV/Set", "/etcdserverpb.KV/Put", "/etcdserverpb.Auth/UserAdd"):
            with pytest.raises(grpc.RpcError) as refusal:
                channel.unary_unary(method)(b"", timeout=10, metadata=[("client-api-version", "3.6")])
            assert refusal.value.code() == grpc.StatusCode.UNAVAILABLE
            assert ("swiftwater-not-applied", "1") in refusal.value.trailing_metadata()
            assert "etcd" not in method or refusal.value.details() == "there is no connection available"
    assert member.stop() == 0


def test_a_member_answers_probes_and_signals_in_every_phase(etcd, library):
    member = etcd.member(flags={"listen-metrics-urls": f"http://127.0.0.1:{etcd.port()}"}).start(real=True)
    for number in range(5):
        member.ctl("put", f"old{number}", input=VALUE)
    member.stop()
    member.flags |= {"auto-tls": "true", "listen-client-urls": f"{member.client_url},https://127.0.0.1:{etcd.port()}"}
    start_until(member, library, "pwrite snapshot-.new")
    check_and_stop(member, "writing the converted store")

    # More log than a start leaves to the running member.
    member.start()
    for number in range(12):
        member.ctl("put", f"new{number}", input=VALUE)
    before = member.json("get", "", "--prefix")["kvs"]
    member.kill()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(etcd.directory / "notify"))
        manager.settimeout(30)
        member.env = {"NOTIFY_SOCKET": manager.getsockname()}
        start_until(member, library, "pread snapshot-.dat", nth=2)
        status, extension = manager.recv(200).decode().splitlines()
        assert status.startswith("STATUS=loading the snapshot: ") and extension == "EXTEND_TIMEOUT_USEC=90000000"
        eventually(lambda: " of 5 MiB" in member.log(), "progress in the log")
        check_and_stop(member, "loading the snapshot")
    start_until(member, library, "fdatasync segment-.log")
    check_and_stop(member, "replaying the log")
    assert member.start().json("get", "", "--prefix")["kvs"] == before
    member.stop()

    with max(member.data.glob("member/swiftwater/snapshot-*.dat")).open("r+b") as snapshot:
        snapshot.seek(4_500_000)
        snapshot.write(b"damage")
    start_until(member, library, "pwrite snapshot-.new")
    check_and_stop(member, "repairing")

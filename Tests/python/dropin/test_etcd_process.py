"""Members start from what installers pass, and report to service managers and log readers as etcd does."""

import json
import re
import select
import socket
from datetime import datetime
from pathlib import Path

import pytest
from etcd_rig import ETCD_BIN, http_get, output
from expect import eventually
from rig import OWN_NETWORK

READY = "ready to serve client requests"
CONNECTED = "established TCP streaming connection with remote peer"


def notify_socket(address):
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    listener.bind(str(address).replace("@", "\0"))
    listener.settimeout(30)
    return listener


def start_isolated(etcd, *arguments, env=None):
    """Starts a member in its own network, where the default ports are free. Returns a function that runs etcdctl there."""
    path = etcd.directory / "notify"
    with notify_socket(path) as manager:
        process = etcd.spawn("isolated", *OWN_NETWORK, etcd.link, *arguments, env={"NOTIFY_SOCKET": path} | (env or {}))
        assert manager.recv(100) == b"READY=1"
    return lambda *words: output(etcd.run("nsenter", "-t", process.pid, "-U", "-n", "--preserve-credentials", ETCD_BIN / "etcdctl", *words))


@pytest.mark.main_path
def test_the_environment_of_debians_unit(etcd):
    ctl = start_isolated(etcd, env={"DAEMON_ARGS": "", "ETCD_NAME": "Host-1.example.org", "ETCD_DATA_DIR": "lib/etcd/default"})
    assert "started, Host-1.example.org, http://localhost:2380, http://localhost:2379" in ctl("member", "list")
    assert ctl("put", "a", "b") == "OK\n"
    assert any((etcd.directory / "lib/etcd/default").iterdir())


def test_a_file_with_every_key_of_the_sample_configuration(etcd):
    tls = dict.fromkeys(["cert-file", "key-file", "trusted-ca-file"]) | {"client-cert-auth": False, "auto-tls": False}
    keys = dict.fromkeys(["data-dir", "wal-dir", "cors", "discovery", "discovery-proxy", "discovery-srv", "initial-cluster"])
    keys |= dict.fromkeys(["listen-client-urls", "advertise-client-urls"], "http://127.0.0.1:2379")
    keys |= dict.fromkeys(["listen-peer-urls", "initial-advertise-peer-urls"], "http://127.0.0.1:2390")
    keys |= {f"proxy-{name}": 100 for name in ["failure-wait", "refresh-interval", "dial-timeout", "write-timeout", "read-timeout"]}
    keys |= {
        "name": "sample", "initial-cluster-token": "t", "initial-cluster-state": "new", "force-new-cluster": False,
        "strict-reconfig-check": False, "heartbeat-interval": 50, "election-timeout": 500, "discovery-fallback": "proxy", "proxy": "off",
        "snapshot-count": 500, "max-snapshots": 2, "max-wals": 2, "quota-backend-bytes": 0, "auto-compaction-mode": "periodic",
        "auto-compaction-retention": "2", "enable-pprof": True, "logger": "zap", "log-level": "debug", "log-outputs": ["stderr"],
        "client-transport-security": tls, "peer-transport-security": tls | {"allowed-cn": None, "allowed-hostname": None},
        "self-signed-cert-validity": 2, "cipher-suites": ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"], "tls-min-version": "TLS1.2",
        "tls-max-version": "TLS1.3"}
    text = "".join(f"{key}: {'' if value is None else json.dumps(value)}\n" for key, value in keys.items())
    (etcd.directory / "etcd.yml").write_text(text)
    ctl = start_isolated(etcd, "--config-file", "etcd.yml")
    assert "sample, http://127.0.0.1:2390" in ctl("member", "list")
    assert ctl("put", "a", "b") == "OK\n"
    assert (etcd.directory / "sample.etcd").is_dir()
    assert "unknown keys" not in (etcd.directory / "isolated.log").read_text()


def test_the_arguments_of_envtest(etcd):
    url = "http://127.0.0.1:2379"
    (etcd.directory / "empty").mkdir()
    ctl = start_isolated(etcd, f"--advertise-client-urls={url}", "--data-dir=empty", f"--listen-client-urls={url}",
                         "--listen-peer-urls=http://localhost:0", "--unsafe-no-fsync=true")
    assert ctl("put", "a", "b") == "OK\n"


def test_readiness_waits_for_a_majority(etcd):
    first, second, _ = etcd.founders(3)
    first.env = {"NOTIFY_SOCKET": f"@{etcd.directory}"}
    with notify_socket(first.env["NOTIFY_SOCKET"]) as manager:
        first.start(wait=False)
        assert not select.select([manager], [], [], 1)[0] and READY not in first.log()
        second.start(wait=False)
        assert manager.recv(100) == b"READY=1"
    assert http_get(f"{first.client_url}/health")[0] == 200
    for phrase in [READY, CONNECTED]:
        eventually(lambda phrase=phrase: phrase in first.log(), phrase)


def test_a_member_that_was_removed_while_stopped_never_reports_success(etcd):
    first, _, removed = etcd.cluster(3, {"strict-reconfig-check": "false"})
    member_id = removed.status()["header"]["member_id"]
    removed.stop()
    first.ctl("member", "remove", f"{member_id:x}")
    assert removed.start(wait=False).wait_for_exit() == 0
    assert "permanently removed" in removed.log() and CONNECTED not in removed.log() and READY not in removed.log()


def test_a_native_member_reports_readiness(etcd):
    path, address = etcd.directory / "notify", f"127.0.0.1:{etcd.port()}"
    with notify_socket(path) as manager:
        etcd.spawn("native", etcd.binaries / "swiftwaterd", "--listen", address, env={"NOTIFY_SOCKET": path})
        assert manager.recv(100) == b"READY=1"
    assert http_get(f"http://{address}/readyz")[0] == 200


def test_every_output_gets_every_line_as_json(etcd):
    file = etcd.directory / "own.txt"
    file.write_text("earlier\n")
    member = etcd.member(flags={"log-outputs": f"stdout,{file}", "log-level": "debug", "snapshot-count": 5})
    member.env = {"NOTIFY_SOCKET": etcd.directory / "missing"}
    version = json.loads(http_get(f"{member.start().client_url}/version")[1])["etcdserver"]
    assert output(etcd.run(etcd.link, "--version")).startswith(f"etcd Version: {version}\n")
    eventually(lambda: "cannot report readiness" in member.log(), "a warning")
    assert member.stop() == 0
    assert file.read_text() == "earlier\n" + member.log()
    for line in map(json.loads, member.log().splitlines()):
        assert line["level"] in ["debug", "info", "warn"] and line["caller"] and line["msg"] and datetime.fromisoformat(line["ts"])
    assert "--snapshot-count is ignored" in member.log()


@pytest.mark.parametrize("flags, message", [
    ({"log-level": "fatal"}, "in use"), ({"log-format": "console"}, "\terror\t"), ({"log-outputs": "missing/etcd.log"}, "cannot open")])
def test_a_failed_start_exits_with_1_and_is_never_fatal(etcd, flags, message):
    member = etcd.member(flags=flags)
    with socket.create_server(("127.0.0.1", int(member.endpoint.split(":")[1]))):
        assert member.start(wait=False).wait_for_exit() == 1
    assert message in member.log() and "fatal" not in member.log()


def corrupt_memory(process, text):
    """Changes the first byte of each copy of `text` in a child's heap."""
    with open(f"/proc/{process.pid}/mem", "r+b", buffering=0) as memory:
        for start, end in re.findall(r"^(\w+)-(\w+) rw-p .* 0 *$", Path(f"/proc/{process.pid}/maps").read_text(), re.M):
            start, end = int(start, 16), int(end, 16)
            memory.seek(start)
            for match in re.finditer(text.encode(), memory.read(end - start)):
                memory.seek(start + match.start())
                memory.write(b"?")


def test_a_member_restarts_for_repair_as_etcd_and_does_not_force_a_new_cluster_again(etcd):
    first, _, damaged = members = etcd.founders(3)
    # On an empty directory this flag has no effect.
    damaged.flags["force-new-cluster"] = "true"
    for member in members:
        member.env = {"SWIFTWATER_SNAPSHOT_AFTER": "64KiB"}
    etcd.start(members)
    value = "a value that occurs nowhere else"
    damaged.ctl("put", "key", value)
    assert value in damaged.ctl("get", "key")
    corrupt_memory(damaged.child, value)
    # Members compare their stores after a snapshot.
    for _ in range(4):
        first.ctl("put", "filler", input="x" * 100_000)
    eventually(lambda: damaged.log().count(READY) == 2, "a restart")
    assert Path(f"/proc/{damaged.pid}/comm").read_text() == "etcd\n"
    assert value in damaged.ctl("get", "key") and len(damaged.json("member", "list")["members"]) == 3

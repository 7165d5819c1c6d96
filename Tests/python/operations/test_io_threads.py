"""`--io-threads`, and a sample of other suites with two of them. `scripts/test --io-threads 2` runs every suite that way."""

import base64
import concurrent.futures
import os
import pathlib
import subprocess

import pytest

import tls
from cluster import ROOT, generate_stubs

BINARIES = pathlib.Path(os.environ.get("SWIFTWATER_BIN_DIR", ROOT / ".build/release")).resolve()


@pytest.fixture(autouse=True)
def two_threads(monkeypatch):
    monkeypatch.setenv("SWIFTWATER_IO_THREADS", "2")


def bytes_written(process):
    """By I/O thread."""
    tasks = {(task / "comm").read_text().strip(): task for task in pathlib.Path(f"/proc/{process.pid}/task").iterdir()}
    return {name: int((task / "io").read_text().split()[3]) for name, task in tasks.items() if name.startswith("io-")}


@pytest.mark.parametrize("value", ["-1", "65", "two", "1.5", "", "99999999999999999999"])
def test_a_bad_count_is_refused(value):
    done = subprocess.run([BINARIES / "swiftwaterd", "--check-config", "--io-threads", value], capture_output=True, text=True)
    assert done.returncode == 64
    assert "--io-threads" in done.stderr and "Unknown option" not in done.stderr


def test_two_cores_get_no_threads_by_default(etcd, monkeypatch):
    monkeypatch.delenv("SWIFTWATER_IO_THREADS")
    member = etcd.member()
    member.prefix = ["taskset", "--cpu-list", ",".join(map(str, sorted(os.sched_getaffinity(0))[:2]))]
    member.start()
    assert bytes_written(member.process) == {}
    assert "io_threads" in member.log()


@pytest.mark.cluster(members=1, flags=["--io-threads", "3"])
def test_every_thread_serves_clients(cluster):
    assert "no errors" in cluster.cli("bench", "--seconds", "1", "--clients", "6", "--keys", "10", "--value-size", "20000", "--fill")
    written = bytes_written(cluster.processes[0])
    assert sorted(written) == ["io-1", "io-2", "io-3"]
    assert min(written.values()) > 20_000
    assert cluster.stop() == [0]


def test_large_ranges_arrive_whole_under_the_name_etcd_and_over_a_unix_socket(etcd):
    member = etcd.member()
    member.flags["listen-client-urls"] += ",unix://local:1"
    member.start()
    values = [os.urandom(400_000).hex() for _ in range(12)]
    for number, value in enumerate(values):
        member.ctl("put", f"k{number:02}", input=value)
    member.client_url = "unix://local:1"

    def read(limit):
        return [base64.b64decode(pair["value"]).decode() for pair in member.json("get", "--prefix", "k", f"--limit={limit}")["kvs"]]

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert all(pool.map(lambda limit: read(limit) == values[:limit], [2, 12, 3, 12]))
    assert sum(bytes_written(member.process).values()) > 29 * 800_000


def test_certificates_count_on_every_thread(tmp_path):
    certificates = tls.Certificates(BINARIES, tmp_path / "certs")
    certificates.make("client", "ann")
    with generate_stubs(), tls.SecureCluster(BINARIES, certificates) as cluster:
        for endpoint in cluster.endpoints:
            tls.patiently(lambda at=endpoint: tls.equal(tls.curl(certificates, f"https://{at}/readyz")[0], "ok\n"), 30)
        for check in (tls.check_clients, tls.check_strangers, tls.check_members_alone_speak_raft, tls.check_dates_and_revocation):
            check(cluster, certificates)
        assert all(bytes_written(cluster.processes[0])[name] > 0 for name in ("io-1", "io-2"))
        assert cluster.stop() == [0, 0, 0]


@pytest.mark.parametrize("suite", ["watching", "etcd_compare --requests 1000"])
def test_another_suite_passes(suite):
    name, *words = suite.split()
    done = subprocess.run([ROOT / "scripts/python", name, BINARIES, *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr

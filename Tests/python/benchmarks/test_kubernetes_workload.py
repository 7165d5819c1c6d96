"""`swiftwater bench --workload kubernetes` passes on a correct store, and notices data that it did not write."""

import json
import subprocess

import pytest

PREFIX = "bench/own/"
PODS = f"{PREFIX}registry/pods/"

pytestmark = [pytest.mark.suite(io_threads=2), pytest.mark.cluster(members=1)]


def run(cluster, *words, meanwhile=lambda: None):
    """Calls `meanwhile` once the load has begun. Returns the exit status and the report."""
    command = [cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], "--output", "json", "bench"]
    command += ["--workload", "kubernetes", "--keys", "100", "--rate", "20", "--seconds", "600", "--prefix", PREFIX, *words]
    process = cluster.spawn("bench", *command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True).child
    assert "phase: load\n" in process.stderr
    meanwhile()
    process.terminate()
    output, _ = process.communicate(timeout=60)
    return process.returncode, json.loads(output)


def test_a_run_reads_its_keys_back_and_deletes_only_them(cluster):
    cluster.cli("set", "app/kept", "first")
    cluster.cli("set", "app/kept", "second")
    status, report = run(cluster)
    assert status == 0
    assert report["verification"]["keys"] >= 100
    assert cluster.cli("keys").split() == ["app/kept"]
    assert cluster.cli("get", "app/kept", "--at", "2") == "first\n"


@pytest.mark.parametrize("watchers", ["0", "1"])
@pytest.mark.parametrize("command, arguments", [("set", ["altered"]), ("del", ["--prefix"])], ids=["altered", "lost"])
def test_an_altered_or_lost_key_fails_the_run(cluster, watchers, command, arguments):
    def tamper():
        for key in cluster.cli("keys", PODS, "--limit", "3").split():
            cluster.cli(command, key, *arguments)

    status, report = run(cluster, "--watchers", watchers, meanwhile=tamper)
    assert status == 1
    assert report["verification"]["mismatches"] > 0

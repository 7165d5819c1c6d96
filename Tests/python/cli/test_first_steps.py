"""`swiftwater up` and the client with their default ports, in a network namespace of their own."""

import json
import os
import re
import signal

import httpx
import pytest
from expect import equal, eventually
from manual_pages import ROOT, blocks
from members import Daemon
from up import Up


@pytest.fixture
def inside(rig):
    """The prefix that runs a command in the namespace."""
    holder = rig.spawn("namespace", "unshare", "-Urn", "sh", "-c", "ip link set lo up && echo ready && exec sleep infinity")
    eventually(lambda: holder.assert_running() or "ready" in holder.log(), "the namespace is ready")
    return ["nsenter", "--target", holder.pid, "--user", "--net", "--preserve-credentials"]


@pytest.fixture
def ask(rig, inside):
    def ask(*words, code=0):
        return rig.run(*inside, rig.binaries / "swiftwater", "--timeout", "1s" if code else "60s", *words, status=code).stdout
    return ask


@pytest.mark.main_path
def test_the_client_works_after_n1_is_killed_as_the_leader(rig, inside, ask):
    up = Up(rig, faults=False, port=7401)
    up.prefix = inside
    up.start()
    ask("transfer-leadership", "n1")
    ask("set", "greeting", "hello")
    os.kill(up.process_ids()["n1"], signal.SIGKILL)
    ask("append", "greeting", " again")
    equal(ask("get", "greeting"), "hello again\n")
    equal(json.loads(ask("bench", "--seconds", "0.1", "--reads", "1", "--output", "json"))["connected"], 10)
    ask("endpoint", "health", code=1)
    members = json.loads(ask("status", "--output", "json"))["members"]
    equal({member["name"]: member["reachable"] for member in members}, {"n1": False, "n2": True, "n3": True})
    ask("--endpoints", up.endpoints[0], "ping", code=3)


def test_the_tour_of_the_readme_runs_as_typed(rig, inside, ask):
    up = rig.spawn("up", *inside, rig.binaries / "swiftwater", "up")
    eventually(lambda: up.assert_running() or "leads, in term" in up.log(), "up has a leader")
    # A busy machine needs longer than a reader does.
    patience = """swiftwater() { command swiftwater --timeout 60s "$@"; }
        sleep() { until swiftwater members | grep -q n4; do command sleep 0.1; done; }"""
    script = "\n".join([patience, blocks((ROOT / "README.md").read_text(), "sh")[1], "echo finished; wait"])
    tour = rig.spawn("tour", *inside, "bash", "-ec", "trap 'kill $!' ERR\n" + script, env={"PATH": f"{rig.binaries}:{os.environ['PATH']}"})
    eventually(lambda: tour.assert_running() or "finished" in tour.log(), "the tour ends")
    assert "degraded: " in tour.log()
    equal([member["voter"] for member in json.loads(ask("members", "--output", "json"))["members"]], [True] * 4)


def test_up_divides_the_memory_among_its_members(rig, ask):
    def budgets(nodes):
        pages = [httpx.get(f"http://{endpoint}/metrics", timeout=60).text for endpoint in Up(rig, nodes, faults=False).start().endpoints]
        return [int(re.search(r"^swiftwater_memory_budget_bytes (\d+)", page, re.M)[1]) for page in pages]
    equal(budgets(3), [budgets(1)[0] // 3] * 3)
    ask("up", "--memory", "100MiB", code=64)


def test_another_cluster_on_the_next_port_gets_no_write(rig, inside, ask):
    other = Daemon(rig, "n1", ["--initial-cluster", "n1=127.0.0.1:7402"], "127.0.0.1:7402")
    other.prefix = inside
    other.start()
    ask("--endpoints", other.endpoint, "set", "own", "key")
    ask("set", "stray", "key", code=3)
    equal(ask("--endpoints", other.endpoint, "keys"), "own\n")

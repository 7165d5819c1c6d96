"""`swiftwater up` and the client with their default ports, in a network namespace of their own."""

import json
import os
import re
import signal

import httpx
import pytest
from expect import equal, eventually
from manual_pages import FENCE, ROOT, blocks, page
from members import Daemon
from test_readme import check_session, comparable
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


def test_the_readmes_tour_the_tutorial_and_the_lab_run_one_after_another_as_typed(rig, inside, ask):
    # A busy machine needs longer than a reader does.
    patience = """swiftwater() { if [ "$1" = up ]; then command swiftwater "$@"; else command swiftwater --timeout 60s "$@"; fi; }
        sleep() { until swiftwater members | grep -q 127.0.0.1:7404; do command sleep 0.1; done; }
        curl() { command curl --silent --fail "$@"; }
        """

    def terminal(script):
        environment = {"PATH": f"{rig.binaries}:{os.environ['PATH']}", "TMPDIR": rig.directory}
        return rig.spawn("terminal", *inside, "bash", "-ec", patience + script, env=environment)

    def start_cluster(script):
        up = terminal(script)
        eventually(lambda: up.assert_running() or "leads, in term" in up.log(), "up has a leader")

    def output(script):
        # `a && b` does not end a script if `a` fails.
        shell = terminal(script.replace(" && ", "\n") + "\nprintf '<end>'; exec sleep infinity")
        eventually(lambda: shell.assert_running() or shell.log().endswith("<end>"), script)
        return shell.log().removesuffix("<end>")

    def follow(text):
        """Returns what the `sh` blocks have printed."""
        printed = ""
        for language, block in FENCE.findall(text):
            if language == "sh":
                printed += output(block)
            elif block.startswith("$ swiftwater\n"):
                rig.endpoints = ["127.0.0.1:7401"]
                check_session(rig, block, inside)
            else:
                for command, wanted in (step.split("\n", 1) for step in re.split(r"^\$ ", block, flags=re.M)[1:]):
                    equal((command, comparable(output(command)).strip()), (command, comparable(wanted).strip()))
        return printed

    start_cluster("swiftwater up")
    for run in 1, 2:
        tour = follow((ROOT / "README.md").read_text().split("## A short tour")[1].split("\n## ")[0])
        assert "degraded: " in tour and "n4=127.0.0.1:7404 (learner)" in tour and tour.count("promote n4") == run
    follow(page("start/tutorial"))
    equal((ask("get", "city"), ask("get", "greeting")), ("Oslo\n", "hello\n"))
    equal([member["name"] for member in json.loads(ask("members", "--output", "json"))["members"]], ["n1", "n2", "n3"])
    start, faults = blocks(page("use/laboratory"), "sh")[:2]
    start_cluster(start)
    assert "n5" in output(faults)
    ask("--endpoints", "127.0.0.1:7421", "set", "the lab", "works")
    ask("get", "the lab", code=1)


def test_up_divides_the_memory_among_its_members(rig, ask):
    def budgets(nodes):
        pages = [httpx.get(f"http://{endpoint}/metrics", timeout=60).text for endpoint in Up(rig, nodes, faults=False).start().endpoints]
        return [int(re.search(r"^swiftwater_memory_budget_bytes (\d+)", page, re.M)[1]) for page in pages]
    equal(budgets(3), [budgets(1)[0] // 3] * 3)
    ask("up", "--memory", "100MiB", code=64)


@pytest.mark.parametrize("words, mebibytes", [([], 256), (["--memory", "256MiB"], 128)])
def test_up_gives_each_member_the_memory_of_the_variable_unless_it_has_the_option(rig, words, mebibytes):
    up = Up(rig, 2, faults=False, words=words, env={"SWIFTWATER_MEMORY": "256MiB"}).start()
    for endpoint in up.endpoints:
        assert f"swiftwater_memory_budget_bytes {mebibytes << 20}\n" in httpx.get(f"http://{endpoint}/metrics", timeout=60).text


def test_another_cluster_on_the_next_port_gets_no_write(rig, inside, ask):
    other = Daemon(rig, "n1", ["--initial-cluster", "n1=127.0.0.1:7402"], "127.0.0.1:7402")
    other.prefix = inside
    other.start()
    ask("--endpoints", other.endpoint, "set", "own", "key")
    ask("set", "stray", "key", code=3)
    equal(ask("--endpoints", other.endpoint, "keys"), "own\n")

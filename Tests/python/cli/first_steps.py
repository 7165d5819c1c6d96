"""`swiftwater up` and the client with their default ports, in a network namespace of their own.

    first_steps.py BINARIES
"""

import json
import os
import re
import signal
import subprocess
import sys

import httpx

from cluster import Cluster
from expect import equal, true
from runner import Runner, checks_of
from up import UpCluster


def ask(binaries, *words, code=0):
    done = subprocess.run([f"{binaries}/swiftwater", "--timeout", "1s" if code else "30s", *words], capture_output=True, text=True)
    true(done.returncode == code, f"{words} ended with {done.returncode}: {done.stderr}")
    return done.stdout


def check_the_client_works_after_n1_is_killed_as_the_leader(binaries):
    with UpCluster(binaries, faults=False) as up:
        equal(up.endpoints[0], "127.0.0.1:7401")
        ask(binaries, "transfer-leadership", "n1")
        ask(binaries, "set", "greeting", "hello")
        os.kill(up.process_ids()["n1"], signal.SIGKILL)
        ask(binaries, "append", "greeting", " again")
        equal(ask(binaries, "get", "greeting"), "hello again\n")
        members = json.loads(ask(binaries, "status", "--output", "json"))["members"]
        equal({member["name"]: member["reachable"] for member in members}, {"n1": False, "n2": True, "n3": True})
        ask(binaries, "--endpoints", up.endpoints[0], "ping", code=3)


def check_up_divides_the_memory_among_its_members(binaries):
    def budgets(nodes):
        with UpCluster(binaries, nodes, faults=False) as up:
            pages = [httpx.get(f"http://{endpoint}/metrics").text for endpoint in up.endpoints]
        return [int(re.search(r"^swiftwater_memory_budget_bytes (\d+)", page, re.M)[1]) for page in pages]
    equal(budgets(3), [budgets(1)[0] // 3] * 3)
    ask(binaries, "up", "--memory", "100MiB", code=64)


def check_another_cluster_on_the_next_port_gets_no_write(binaries):
    with Cluster(binaries, members=1, endpoints=["127.0.0.1:7402"]):
        ask(binaries, "--endpoints", "127.0.0.1:7402", "set", "own", "key")
        ask(binaries, "set", "stray", "key", code=3)
        equal(ask(binaries, "--endpoints", "127.0.0.1:7402", "keys"), "own\n")


def main():
    if sys.argv[2:] != ["inside"]:
        os.execvp("unshare", ["unshare", "-Urn", sys.executable, __file__, sys.argv[1], "inside"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    os.environ.pop("SWIFTWATER_ENDPOINTS", None)
    os.environ["SWIFTWATER_FIRST_PORT"] = "7401"
    runner = Runner()
    for title, check in checks_of(sys.modules[__name__]):
        runner.check(title, check, sys.argv[1])
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

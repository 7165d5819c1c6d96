"""A cluster survives when most or all of its members restart at new addresses.

    relocation.py BINARIES
"""

import json
import subprocess
import sys

from cluster import Cluster, free_ports
from expect import equal, eventually, true
from runner import Runner, checks_of


class Moving(Cluster):
    lists_members = True

    def arguments(self, i):
        words = super().arguments(i)
        return (words if self.lists_members else words[:words.index("--initial-cluster")]) + ["--advertise", self.endpoints[i]]

    def ask(self, i, *words):
        command = [self.binaries / "swiftwater", "--endpoints", self.endpoints[i], "--timeout", "30s", *words]
        done = subprocess.run(command, capture_output=True, text=True)
        true(done.returncode == 0, done.stderr + self.logs())
        return done.stdout

    def move(self, endpoints):
        """Restarts all members. Each must have the earlier data, and take a write."""
        self.stop()
        self.endpoints = endpoints
        for i in range(3):
            self.start(i)
        for i in range(3):
            equal(self.ask(i, "get", "k"), "before" + "+" * i + "\n")
            self.ask(i, "append", "k", "+")

    def expect_addresses_in_configuration(self):
        def addresses(i):
            return [member["address"] for member in json.loads(self.ask(i, "members", "--output", "json"))["members"]]
        eventually(lambda: all(addresses(i) == self.endpoints for i in range(3)), "the new addresses are recorded", 30)


def unused(count):
    return [f"127.0.0.1:{port}" for port in free_ports(count)]


def check_all_members_move(cluster):
    cluster.move(unused(3))
    cluster.expect_addresses_in_configuration()


def check_members_take_over_addresses_of_others(cluster):
    cluster.move(cluster.endpoints[1:] + unused(1))
    cluster.expect_addresses_in_configuration()


def check_members_swap_addresses(cluster):
    cluster.move(cluster.endpoints[1:] + cluster.endpoints[:1])


def check_a_majority_moves_without_a_list_and_the_longest_log_stays(cluster):
    cluster.ask(0, "transfer-leadership", "n1")
    new = unused(2)
    for process in cluster.processes[1:]:
        process.kill()
        process.wait()
    # Only n1 gets this entry, so it refuses its vote to the others.
    subprocess.run(["curl", "-sm", "0.3", f"{cluster.endpoints[0]}/v3/kv/put", "-d", '{"key": "YQ=="}'], capture_output=True)
    cluster.lists_members = False
    cluster.move(cluster.endpoints[:1] + new)
    cluster.expect_addresses_in_configuration()


def main():
    runner = Runner()
    for title, check in checks_of(sys.modules[__name__]):
        with Moving(sys.argv[1]) as cluster:
            for i in range(3):
                cluster.ask(i, "set", "k", "before")
            runner.check(title, check, cluster)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

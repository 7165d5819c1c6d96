"""The rules of docs/use/clients.md that only a long-lived client can break, for the command line's shell and `lease keep-alive`."""

import json
import subprocess

import pytest
import test_client_programs
from client_relay import Relay
from expect import eventually
from test_client_programs import calls_ended
from test_client_rules import wipe

pytestmark = [pytest.mark.suite(), pytest.mark.cluster(members=1)]
suspend = test_client_programs.suspend


def start_shell(cluster, *through, timeout="30s", env=None):
    """Returns a function that types a line, and returns the response or the error."""
    words = ["--endpoints", ",".join(each.endpoint for each in through), "--timeout", timeout, "--output", "json", "--keep-going"]
    pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    shell = cluster.spawn("shell", cluster.binaries / "swiftwater", *words, env=env, **pipes).child

    def ask(line):
        print(line, file=shell.stdin, flush=True)
        return json.loads(shell.stdout.readline())
    return ask


def test_the_first_write_after_a_long_sleep_succeeds(cluster, suspend):
    relay = Relay(cluster[0])
    ask = start_shell(cluster, relay, env=suspend.env)
    assert ask("increment visits").get("value") == 1
    wipe(cluster)
    relay.reset_after("visits")
    suspend.lasted(31 * 60)
    assert ask("increment visits").get("value") == 1 and relay.times == 0


@pytest.mark.parametrize("line", ["get k", "lease keep-alive --once 1", "set k v"])
def test_commands_with_a_short_timeout_leave_a_silent_member(cluster, line):
    relay = Relay(cluster[0])
    ask = start_shell(cluster, relay, cluster[0], timeout="500ms")
    eventually(lambda: "error" not in ask("set k v"), "the shell has a session")
    relay.is_silent = True
    assert any("error" not in ask(line) for _ in range(5))


def test_keeping_a_lease_alive_ends_after_a_suspend_beyond_its_time_to_live(cluster, suspend):
    lease = cluster.cli("lease", "grant", "10m").strip()
    words = ["--endpoints", cluster[0].endpoint, "lease", "keep-alive", lease]
    keeper = cluster.spawn("keeper", cluster.binaries / "swiftwater", *words, env=suspend.env)
    eventually(lambda: calls_ended(cluster[0], "keepalive") == 2, "the lease is renewed", 10)
    suspend.lasted(601)
    assert keeper.wait_for_exit(10) == 3 and "may have expired" in keeper.log()

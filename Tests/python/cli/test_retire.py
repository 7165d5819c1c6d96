"""`retire` succeeds without a quorum only if it leaves nobody listed, or the cluster is stopped."""

import socket

import pytest
from rig import free_address

pytestmark = pytest.mark.suite(seconds=21)


@pytest.mark.parametrize("has_users", [False, True])
def test_the_exit_status_without_a_quorum(cluster, has_users):
    staying, leaving, third = cluster.members
    if has_users:
        cluster.cli("user", "add", "root", input="secret\n")
        cluster.cli("user", "grant", "root", "root")
        cluster.cli("auth", "enable")
    # As the chart's hooks sign in.
    user = {"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "secret", "ETCDCTL_ENDPOINTS": staying.endpoint} if has_users else {}

    def retire(name, *flags):
        done = cluster.swiftwater("--timeout=2s", "retire", *flags, f"{name}={leaving.endpoint}",
                                  env=user | {"SWIFTWATER_ENDPOINTS": staying.endpoint})
        return done.returncode == 0
    leaving.kill()
    third.kill()
    assert not retire(leaving.name)
    assert retire("n9", "--require-list")
    if has_users:
        return
    staying.pause()
    assert not retire(leaving.name)
    staying.kill()
    assert retire(leaving.name)
    assert not retire(leaving.name, "--require-list")


def test_an_endpoint_that_hangs_is_a_failure_whichever_timeout_ends_the_last_attempt(rig):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        # A handshake's own timeout ends the second attempt.
        rig.swiftwater("--endpoints", f"127.0.0.1:{silent.getsockname()[1]}", "--timeout=3s", "retire", f"n2={free_address()}", status=3)


@pytest.mark.parametrize("listed, staying, flags, status", [
    (2, 1, [], 3), (3, 1, [], 3), (5, 2, [], 3), (3, 2, [], 0), (3, 3, [], 0), (1, 1, [], 0), (0, 1, [], 0),
    (3, 1, ["--only-with-leader"], 0)])
def test_a_stopped_cluster_does_not_shrink_below_its_quorum(rig, listed, staying, flags, status):
    stopped = free_address()
    members = ",".join(f"n{number}=https://n{number}:2380" for number in range(listed))
    done = rig.swiftwater("--endpoints", stopped, "--timeout=100ms", "retire", *flags, *(f"n{n}={stopped}" for n in range(staying, 7)),
                          env={"SWIFTWATER_LISTED_MEMBERS": members}, status=status)
    assert ("start all members" in done.stderr) == bool(status)

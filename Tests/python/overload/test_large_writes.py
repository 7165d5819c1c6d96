"""Ordinary writers that together send more than a member has room for."""

import pytest


@pytest.mark.cluster(flags=["--memory", "700MiB"])
def test_two_hundred_writers_of_large_values_keep_their_connections(cluster):
    load = ["--clients", "200", "--inflight", "2", "--value-size", str(1 << 20), "--keys", "10", "--reads", "0", "--seconds", "2"]
    print(cluster.cli("bench", *load))
    for member in cluster.members:
        assert "of them on this connection" not in member.log()

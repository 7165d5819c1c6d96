"""A cluster loses its quorum during an upgrade, and recovers by what either version's `status` prints. scripts/upgrade-test runs this."""

import os
from pathlib import Path

import pytest
from expect import eventually
from fleet import until
from members import Cluster
from recovery_steps import follow, keys, rebuild, voters, write
from switch_steps import kill

OLD = os.environ.get("SWIFTWATER_OLD_BIN_DIR")
pytestmark = [pytest.mark.suite(seconds=60, slow=True, stage="upgrade"),
              pytest.mark.skipif(not OLD, reason="needs the previous release: run scripts/upgrade-test")]


@pytest.mark.parametrize("upgraded", [("n2", "n3"), ("n1", "n3")], ids=["best copy on the old version", "best copy on the new version"])
def test_members_of_both_versions_recover_together(upgraded):
    cluster = Cluster(members=5, failover=True)
    for member in cluster.members:
        member.binaries = Path(OLD).resolve()
    with cluster:
        for name in upgraded:
            cluster[name].stop()
            cluster[name].binaries = cluster.binaries
            cluster[name].start().wait_until_ready()
        best, behind, *lost = cluster.members
        # The command line is of the other version than the member that offers the rebuild.
        if best.name in upgraded:
            cluster.binaries = Path(OLD).resolve()
        write(cluster, "early", cluster.members)
        behind.stop()
        write(cluster, "late", [best, *lost])
        kill(lost)
        until(behind.start().status, "the second survivor answers")
        assert rebuild(cluster) is best
        write(cluster, "rebuilt", [best])
        follow(cluster, [behind])
        for member in lost:
            member.start()
        follow(cluster, lost)
        assert [keys(cluster, member) for member in cluster.members] == [["early", "late", "rebuilt"]] * 5
        eventually(lambda: voters(cluster, best) == [member.name for member in cluster.members], "all members vote")
        best.kill()
        write(cluster, "survived", [behind, *lost])

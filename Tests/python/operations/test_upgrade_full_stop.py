"""Members older than 0.5.0 are refused, and the step that the refusal names upgrades them. `scripts/upgrade-test 4870af22` runs this."""

import os
from pathlib import Path

import pytest
from expect import eventually
from members import Cluster
from recovery_steps import keys, printed, write

OLD = os.environ.get("SWIFTWATER_OLD_BIN_DIR")
WAY_FORWARD = "too old for a rolling upgrade: stop every member that is older than 0.5.0, and start it with the new version"
pytestmark = [pytest.mark.suite(seconds=60, slow=True, stage="upgrade"),
              pytest.mark.skipif(not OLD, reason="needs a release before 0.5.0: run scripts/upgrade-test 4870af22")]


def start_upgraded(cluster, members):
    for member in members:
        member.stop()
    for member in members:
        member.binaries = cluster.binaries
        member.start()


@pytest.mark.parametrize("mode", ["all", "auto"])
@pytest.mark.parametrize("count", [1, 2, 3], ids=["old majority", "new majority", "full stop"])
def test_the_versions_refuse_each_other_and_no_write_is_lost(count, mode):
    cluster = Cluster(flags=["--bootstrap", mode], failover=True)
    for member in cluster.members:
        member.binaries = Path(OLD).resolve()
    with cluster:
        write(cluster, "before", cluster.members)
        new, old = cluster.members[:count], cluster.members[count:]
        start_upgraded(cluster, new)
        serving, waiting = (old, new) if count == 1 else (new, old)
        for member in serving:
            member.wait_until_ready()
        revision = write(cluster, "mixed", serving)
        if old:
            eventually(lambda: all(WAY_FORWARD in member.log() for member in cluster.members), "every log names the way forward")
            eventually(lambda: WAY_FORWARD in printed(cluster), "status names the way forward")
            assert "rebuild-" not in printed(cluster) and "force-" not in printed(cluster)
            assert all(member.status().revision < revision for member in waiting)
        start_upgraded(cluster, old)
        cluster.wait_until_ready()
        write(cluster, "upgraded", cluster.members)
        assert [keys(cluster, member) for member in cluster.members] == [["before", "mixed", "upgraded"]] * 3

"""Half a minute of scripts/bench storm, without its limits on delays."""

import pytest
import storm
from rig import programs

pytestmark = pytest.mark.suite(slow=True, seconds=50, io_threads=2)


def test_a_short_storm_loses_nothing_and_stays_linearizable():
    assert storm.run(storm.arguments([str(programs()), "--minutes", "0.5"]), judges_delays=False) == []

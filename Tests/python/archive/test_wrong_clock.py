"""A member whose wall clock jumps keeps its restore points, and names no wrong one."""

import time

from archive_rig import FAST, now
from wrong_clock import WrongClock


def test_a_clock_that_was_a_year_ahead_costs_only_the_times_of_the_mistake(archiving):
    clock = WrongClock(archiving)
    cluster, keys = archiving.cluster(*FAST, prefix=["env", *(f"{name}={value}" for name, value in clock.env.items())])
    times, revisions = {}, {}
    for value, days in [(b"before", 0), (b"during", 365), (b"after", 0)]:
        clock.set(days * 86400)
        # The member notices the step here, so it lies before the time that is taken next.
        keys.put(b"other", value)
        revisions[value], times[value] = keys.put(b"k", value), now()
        keys.put(b"k", b"overwritten")
        cluster.wait_for_archive()
    for value in (b"before", b"after"):
        assert archiving.restore("--at", times[value])[b"k"][0] == value
        cluster.cli("revert", "k", "--to", times[value], "--yes")
        assert keys.values()[b"k"] == value
    assert f"revision {revisions[b'before'] + 1} (" in archiving.refusal("--at", times[b"during"], status=2)
    cluster.cli("revert", "k", "--to", times[b"during"], "--yes", status=2)
    assert archiving.restore("--at-revision", revisions[b"during"])[b"k"][0] == b"during"
    assert archiving.tool("archive", "verify", archiving.url).stdout.count("the time jumps") == 2


def test_revert_refuses_a_time_about_which_the_members_clocks_disagree(cluster):
    behind = cluster.followers()[0]
    behind.kill()
    behind.env |= WrongClock(cluster, seconds=-8).env
    cluster.start().cli("set", "k", "meant", at=[behind])
    cluster.cli("get", "k", at=[behind])
    meant = now()
    # The slow clock shows that time only after later writes.
    end = time.monotonic() + 9
    while time.monotonic() < end:
        cluster.cli("set", "k", "later")
        time.sleep(0.5)
    assert "wall clocks disagree" in cluster.try_cli("revert", "k", "--to", meant, "--yes", status=2).stderr
    assert cluster.cli("get", "k") == "later\n"

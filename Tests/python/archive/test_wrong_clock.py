"""A member whose wall clock jumps keeps its restore points, and names no wrong one."""

import struct
from pathlib import Path

from archive_rig import FAST, now


def test_a_clock_that_was_a_year_ahead_costs_only_the_times_of_the_mistake(archiving):
    library, error = archiving.directory / "wrong_clock.so", archiving.directory / "clock_error"
    archiving.run("cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("wrong_clock.c"), status=0)
    cluster, keys = archiving.cluster(*FAST, prefix=["env", f"LD_PRELOAD={library}", f"CLOCK_ERROR={error}"])
    times, revisions = {}, {}
    for value, days in [(b"before", 0), (b"during", 365), (b"after", 0)]:
        error.with_suffix(".new").write_bytes(struct.pack("q", days * 86400))
        error.with_suffix(".new").rename(error)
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

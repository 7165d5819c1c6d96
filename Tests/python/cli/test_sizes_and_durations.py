"""A size or a duration can be copied from any option of either program to any other."""

import re

import pytest
from rig import free_address

pytestmark = pytest.mark.suite(quick=True)

SIZES = ["daemon --memory", "daemon --quota", "daemon --max-value-size", "daemon --max-request-size", "daemon --snapshot-after",
         "quota set a/ --bytes", "history --bytes", "user limit u --bytes", "up --memory", "bench --value-size",
         "bench --workload kubernetes --value-size"]
AGES = ["daemon --compact-after", "daemon --archive-retention", "history --age", "events --since"]
SETTINGS = [f"daemon --{name}" for name in ("heartbeat", "election-timeout", "scrub-period", "watch-progress-interval", "slow-request",
                                            "slow-apply", "archive-interval", "reconfig-settle-time")]
TIMEOUTS = ["daemon --token-ttl", "ping --timeout", "lease grant", "set k v --ttl", "lock a --wait", "top --window", "simulate --duration",
            "bench --workload kubernetes --max-outage", "bench --workload kubernetes --compact-every"]


def run(rig, place, text):
    """No member runs: a command that has read its arguments fails for lack of an answer."""
    words = [*place.split(), text]
    if words[0] == "daemon":
        return rig.run(rig.binaries / "swiftwaterd", "--check-config", *words[1:])
    return rig.swiftwater("--endpoints", free_address(), *["--timeout", "1ms"] * ("--timeout" not in words), *words)


def refusal(rig, place, text):
    done = run(rig, place, text)
    assert done.returncode == 64, f"{place} {text}: {done.stderr}"
    return done.stderr


@pytest.mark.parametrize("place", SIZES)
def test_every_size_has_the_same_parser(rig, place):
    assert "whole number of bytes" in refusal(rig, place, "1.5B")


@pytest.mark.parametrize("place", AGES + SETTINGS + TIMEOUTS)
def test_every_duration_has_the_same_parser(rig, place):
    assert "months" in refusal(rig, place, "1.5h2M")


@pytest.mark.parametrize("place, text", [
    ("daemon --memory", "1.5GiB"), ("history --bytes", "1.5Gi"), ("quota set a/ --bytes", "2GB"), ("daemon --compact-after", "1h30m"),
    ("events --since", "1.5h"), ("daemon --token-ttl", "300"), ("lease grant", "300"), ("history --age", "0")])
def test_what_one_program_takes_the_other_takes(rig, place, text):
    done = run(rig, place, text)
    assert done.returncode == (0 if place.startswith("daemon") else 3), done.stderr


@pytest.mark.parametrize("place", [*AGES, "daemon --election-timeout"])
def test_a_bare_number_is_refused_where_etcd_reads_another_unit(rig, place):
    assert re.search("seconds.*milliseconds or hours", refusal(rig, place, "1000"))

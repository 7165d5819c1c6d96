"""`swiftwater simulate --trace` reads like `request_log`."""

import re

import pytest

# Swift's reflection writes the name of a case or a type directly before a parenthesis.
REFLECTION = re.compile(r"^.*[A-Za-z]\(.*", re.M)


@pytest.mark.parametrize("kind, seeds", [("storm", 12), ("installation", 2), ("ailment", 2), ("laws", 2)])
def test_a_trace_has_typed_commands_and_no_reflection(rig, kind, seeds):
    trace = ""
    for seed in range(1, seeds + 1):
        rig.swiftwater("simulate", "--kind", kind, "--seed", seed, "--trace", "trace.txt", status=0)
        trace += (rig.directory / "trace.txt").read_text()
    assert " leads term " in trace and REFLECTION.findall(trace)[:3] == []
    assert kind != "storm" or re.search(r"sends operation \d+ to n\d: set \w+ \S+$", trace, re.M)

"""`swiftwater simulate --trace` reads like `request_log`, and a crash names its seed."""

import re
import signal
import subprocess
from pathlib import Path

import pytest
from expect import eventually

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


@pytest.mark.parametrize("number", [signal.SIGILL, signal.SIGTRAP, signal.SIGSEGV])
def test_a_crash_names_the_seed(rig, number):
    words = ["simulate", "--seeds", "7..7", "--members", "3", "--faults", "none", "--duration", "1h"]
    # After a signal that is no real fault, the program would go on from its backtrace.
    process = rig.spawn("simulate", rig.binaries / "swiftwater", *words, env={"SWIFT_BACKTRACE": "enable=no"}, stderr=subprocess.PIPE)

    def has_computed():
        """A fifth of a second is well past the start of the run."""
        return int(Path(f"/proc/{process.pid}/stat").read_text().split()[13]) > 20

    eventually(has_computed, "the run begins")
    process.child.send_signal(number)
    printed = process.child.communicate()[1].decode()
    assert "seed 7: CRASHED. To repeat it: swiftwater simulate --seed 7 --members 3 --faults none --duration 1h\n" in printed
    assert process.child.returncode == -number

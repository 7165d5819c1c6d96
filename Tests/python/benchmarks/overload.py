"""How long innocent clients wait during the floods of the tests, and for a member to recover. Run it on an idle machine.

    overload.py BINARIES [PYTEST-ARGUMENT…]

Members have the default election timeout. Ends with 1 when a test fails, or the longest wait is above its limit.
"""

import os
import statistics
import sys

import latency
import members
import pytest
import suites
from verdict import verdict


def main(binaries, *arguments):
    os.environ["SWIFTWATER_BIN_DIR"] = binaries
    latency.extra_seconds, members.ELECTION_TIMEOUT = 1.5, "500ms"
    files = [str(suite.path) for suite in suites.discover().values() if "\n@pytest.mark.latency" in suite.path.read_text()]
    status = pytest.main(["-q", "-m", "latency", *arguments, *files])
    print("\n| Wait | Count | Median (ms) | Longest (ms) | Limit (ms) |\n|---|---|---|---|---|")
    for (what, limit), waits in latency.WAITS.items():
        print(f"| {what} | {len(waits)} | {statistics.median(waits) * 1000:.1f} | {max(waits) * 1000:.0f} | {limit * 1000:.0f} |")
    longest = [(f"{what}, s", max(waits), limit) for (what, limit), waits in latency.WAITS.items()]
    return verdict(("pytest's exit status", int(status), 0), *longest)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)

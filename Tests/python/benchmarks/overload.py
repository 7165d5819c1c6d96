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
from rig import ROOT


def main(binaries, *arguments):
    os.environ["SWIFTWATER_BIN_DIR"] = binaries
    latency.extra_seconds, members.ELECTION_TIMEOUT = 1.5, "500ms"
    status = pytest.main(["-q", "-m", "latency", *arguments, *(str(ROOT / "Tests/python" / name) for name in ("overload", "faults"))])
    print("\n| Wait | Count | Median (ms) | Longest (ms) | Limit (ms) |\n|---|---|---|---|---|")
    for (what, limit), waits in latency.WAITS.items():
        print(f"| {what} | {len(waits)} | {statistics.median(waits) * 1000:.1f} | {max(waits) * 1000:.0f} | {limit * 1000:.0f} |")
    return int(status != 0 or any(max(waits) > limit for (_, limit), waits in latency.WAITS.items()))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)

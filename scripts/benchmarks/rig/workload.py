"""`swiftwater bench --workload kubernetes` against all members of a cluster."""

import json
from typing import Any

from .base import require, wait_for
from .cluster import Cluster


class Workload:
    """Starts at once, and leaves its keys in the store."""

    def __init__(self, cluster: Cluster, seconds: float, *flags: object) -> None:
        compaction = f"{min(10, max(1, seconds // 4)):.0f}s"
        self.process = cluster.cli(
            "bench", "--workload", "kubernetes", "--keep", "--seconds", seconds, "--compact-every", compaction, *flags)

    def has_reached(self, phase: str) -> bool:
        """The phases are preload, load, verify and done."""
        was_running = self.process.is_running
        found = f"phase: {phase}\n" in self.process.log.read_text()
        require(found or was_running, self.process.exit_message())
        return found

    def wait_for(self, phase: str) -> None:
        wait_for(f"the workload's {phase} phase", lambda: self.has_reached(phase), 3600)

    def end_load(self) -> None:
        """It still verifies and reports."""
        self.process.child.terminate()

    def report(self) -> Any:
        report = json.loads(self.process.result(86_400))
        require(report["verified"] and report["requests"], f"the workload was not verified: {report['verification']}")
        return report

"""Reads the result of a test run from its output and exit status."""

import dataclasses
import re

PROBLEM = re.compile(r"^✘ Test (?!run with).* (failed after|recorded an issue)|^FAIL|^ERROR|error:|^SUMMARY:")


@dataclasses.dataclass
class Outcome:
    passed: int = 0
    failed: int = 0
    skips: list[str] = dataclasses.field(default_factory=list)
    problems: list[str] = dataclasses.field(default_factory=list)


def judge(output: str, status: int, may_be_empty: bool = False) -> Outcome:
    """Understands Swift Testing, and our own `N passed, N failed` and `SKIP  reason`. A crash or an empty run is one failure."""
    outcome = Outcome(skips=list(dict.fromkeys(re.findall(r"^SKIP  (.*)", output, re.M))))
    if runs := re.findall(r"Test run with (\d+) tests?.* (?:passed|failed) after", output):
        outcome.failed = len(re.findall(r"^\S+ Test (?!run with).* failed after", output, re.M))
        outcome.passed = sum(map(int, runs)) - outcome.failed
    elif counts := re.findall(r"^(\d+) passed, (\d+) failed$", output, re.M):
        outcome.passed, outcome.failed = map(int, counts[-1])
    if status or outcome.failed:
        outcome.failed = max(outcome.failed, 1)
        lines = output.splitlines()
        problems = list(dict.fromkeys(filter(PROBLEM.search, lines))) or [*lines[-10:], f"FAIL  exit status {status}"]
        outcome.problems = [line[:400] for line in problems[:20]]
    elif not outcome.passed and not may_be_empty:
        outcome.failed, outcome.problems = 1, ["FAIL  no test ran"]
    return outcome

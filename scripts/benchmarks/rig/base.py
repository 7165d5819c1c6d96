"""Errors, units and waiting."""

import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

ROOT = Path(__file__).resolve().parents[3]
MIB, GIB = 1 << 20, 1 << 30
T = TypeVar("T")


class Failure(Exception):
    """The benchmark cannot go on, or its figures would be wrong."""


class RequestFailure(Failure):
    """A member refused a request or did not respond."""


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def note(text: str) -> None:
    """Progress goes to standard error, so that standard output is Markdown."""
    print(text, file=sys.stderr, flush=True)


def wait_for(what: str, find: Callable[[], T | None], seconds: float = 120, pause: float = 0.02) -> T:
    """The first true result of `find`. Failed requests are retried."""
    deadline, reason = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            if found := find():
                return found
        except RequestFailure as error:
            reason = f"; last error: {error}"
        time.sleep(pause)
    raise Failure(f"waited {seconds:.0f} s for {what}{reason}")

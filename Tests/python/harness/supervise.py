"""Runs a command with a time limit, then kills every process that it left behind: `supervise.py SECONDS COMMAND…`.

A process group would not do, because `swiftwater up` and Chromium start groups of their own. This process adopts all orphans instead.
"""

import contextlib
import ctypes
import os
import signal
import subprocess
import sys
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
# Seconds for an interrupted command to print its stack and remove its files.
GRACE = 10
TIMED_OUT = 124


def supervised(command: list[str], seconds: float) -> list[str]:
    return [sys.executable, __file__, str(seconds), *command]


def kill_descendants() -> None:
    """Kills the children, whose own children are then adopted, until none is left."""
    with contextlib.suppress(ChildProcessError):
        while True:
            for process in Path("/proc").glob("[0-9]*"):
                with contextlib.suppress(OSError, IndexError):
                    if int((process / "stat").read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                        os.kill(int(process.name), signal.SIGKILL)
            os.wait()


def main(seconds: float, command: list[str]) -> int:
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit("supervise: cannot adopt orphaned processes")
    # A shell starts background jobs with SIGINT ignored, and the command would inherit that.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    # A signal that came before its handler would end this process, and leave the command running.
    signals = (signal.SIGALRM, signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)

    child = subprocess.Popen(command, preexec_fn=unblock)
    stopped = 0

    def stop(number: int, _: object) -> None:
        nonlocal stopped
        if not stopped:
            stopped = TIMED_OUT if number == signal.SIGALRM else 128 + number
            signal.alarm(GRACE)
            # The terminal sends its Ctrl-C to the command too.
            if number != signal.SIGINT:
                os.kill(child.pid, signal.SIGINT)
        elif number == signal.SIGALRM:
            os.kill(child.pid, signal.SIGKILL)

    for number in signals:
        signal.signal(number, stop)
    signal.setitimer(signal.ITIMER_REAL, seconds)
    unblock()
    # Reaps orphans as init would: tests wait for processes to disappear.
    while (ended := os.wait())[0] != child.pid:
        pass
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    kill_descendants()
    if stopped == TIMED_OUT:
        print(f"\nFAIL  timed out after {seconds:g} s")
    status = os.waitstatus_to_exitcode(ended[1])
    return stopped or (status if status >= 0 else 128 - status)


if __name__ == "__main__":
    sys.exit(main(float(sys.argv[1]), sys.argv[2:]))

"""Runs a program with syncs that take as many seconds as a file says: slow_syncs.py FILE PROGRAM ARGUMENT...

A seccomp filter hands each sync to a second process. Unlike a preloaded library this works for Go, and unlike strace it slows no other
call.
"""

import contextlib
import ctypes
import fcntl
import os
import platform
import select
import struct
import sys
import time
from pathlib import Path

# The numbers of seccomp, fsync and fdatasync.
CALLS = {"x86_64": (317, 74, 75), "aarch64": (277, 82, 83)}
LOAD, JUMP_IF_EQUAL, RETURN, ALLOW, NOTIFY = 0x20, 0x15, 6, 0x7FFF0000, 0x7FC00000
SET_DEATH_SIGNAL, SET_NO_NEW_PRIVILEGES = 1, 38
SET_FILTER, NEW_LISTENER, IGNORE_SIGNALS = 1, 8, 32
RECEIVE, SEND, CONTINUE = 0xC0502100, 0xC0182101, 1
libc = ctypes.CDLL(None, use_errno=True)


def intercept() -> int:
    seccomp, fsync, fdatasync = CALLS[platform.machine()]
    steps = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 2, 0, fsync), (JUMP_IF_EQUAL, 1, 0, fdatasync), (RETURN, 0, 0, ALLOW), (RETURN, 0, 0, NOTIFY)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    libc.prctl(SET_NO_NEW_PRIVILEGES, 1, 0, 0, 0)
    listener = int(libc.syscall(seccomp, SET_FILTER, NEW_LISTENER | IGNORE_SIGNALS, struct.pack("HP", len(steps), ctypes.addressof(code))))
    if listener < 0:
        sys.exit(f"cannot delay syncs, which needs Linux 5.19 or later: {os.strerror(ctypes.get_errno())}")
    return listener


def delay(listener: int, setting: Path) -> None:
    libc.prctl(SET_DEATH_SIGNAL, 9, 0, 0, 0)
    waiting: list[tuple[float, bytes]] = []
    while True:
        with contextlib.suppress(OSError):
            if select.select([listener], [], [], 0.005 if waiting else None)[0]:
                waiting.append((time.monotonic(), fcntl.ioctl(listener, RECEIVE, bytes(80))[:8]))
            seconds = float(setting.read_text() or 0) if setting.exists() else 0
            while waiting and time.monotonic() - waiting[0][0] >= seconds:
                fcntl.ioctl(listener, SEND, waiting.pop(0)[1] + struct.pack("qiI", 0, 0, CONTINUE))


if __name__ == "__main__":
    descriptor = intercept()
    if os.fork() == 0:
        delay(descriptor, Path(sys.argv[1]))
    os.execvp(sys.argv[2], sys.argv[2:])

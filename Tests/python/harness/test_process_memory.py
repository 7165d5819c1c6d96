"""Reading the memory of a process that restarts itself, or has exited."""

import subprocess
import sys
from pathlib import Path

import pytest
from expect import eventually
from process_memory import memory_of

# Ending the main thread first holds the process in the state that exec otherwise passes through in an instant.
RESTARTS = """
import ctypes, os, threading, time
def restart():
    os.read(0, 1)
    time.sleep(0.2)
    os.execvp("cat", ["cat"])
threading.Thread(target=restart).start()
ctypes.CDLL(None).pthread_exit(None)
"""


def test_a_process_is_read_once_it_has_restarted():
    with subprocess.Popen([sys.executable, "-c", RESTARTS], stdin=subprocess.PIPE, bufsize=0) as process:
        eventually(lambda: "VmRSS" not in Path(f"/proc/{process.pid}/status").read_text(), "the main thread ends", 60)
        process.stdin.write(b"x")
        assert memory_of(process, "VmSize") > 0


def test_an_exit_is_reported_with_its_status():
    with subprocess.Popen(["sh", "-c", "exit 7"]) as process:
        eventually(lambda: "VmRSS" not in Path(f"/proc/{process.pid}/status").read_text(), "it exits")
        with pytest.raises(AssertionError, match="exited with 7"):
            memory_of(process)

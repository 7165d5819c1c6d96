"""A child's memory, as the kernel counts it."""

import contextlib
import re
from pathlib import Path

from expect import eventually


def memory_of(process, field="VmRSS"):
    """A field of /proc/PID/status, in bytes. `process` is a rig.Process or a subprocess.Popen.

    A member restarts itself by calling exec on its loop's thread. Until that thread has replaced the main one, the kernel shows
    the process as a zombie without memory.
    """
    process = getattr(process, "child", process)

    def read():
        assert process.poll() is None, f"process {process.pid} exited with {process.returncode}"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return re.search(rf"^{field}:\s*(\d+) kB", Path(f"/proc/{process.pid}/status").read_text(), re.M)

    return int(eventually(read, f"process {process.pid} reports {field}")[1]) << 10


def peak_mib(process):
    return memory_of(process, "VmHWM") >> 20

"""A wall clock that a test can set, for the processes that get its environment."""

import struct
from pathlib import Path


class WrongClock:
    def __init__(self, rig, seconds=0):
        library, self.file = rig.directory / "wrong_clock.so", rig.directory / "clock_error"
        rig.run("cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c"), status=0)
        self.env = {"LD_PRELOAD": str(library), "CLOCK_ERROR": str(self.file)}
        self.set(seconds)

    def set(self, seconds):
        """Puts it so many seconds ahead of the true time."""
        self.file.with_suffix(".new").write_bytes(struct.pack("q", seconds))
        self.file.with_suffix(".new").rename(self.file)

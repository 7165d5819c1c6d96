"""A suspend of the machine, as the processes that get its environment see it."""

import struct
from pathlib import Path


class Suspend:
    def __init__(self, rig):
        library = rig.directory / "suspend.so"
        rig.run("cc", "-U_FORTIFY_SOURCE", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c"), status=0)
        self.file = rig.directory / "suspended"
        self.env = {"LD_PRELOAD": library, "SUSPENDED": self.file}
        self.lasted(0)

    def lasted(self, seconds):
        self.file.with_suffix(".new").write_bytes(struct.pack("q", seconds))
        self.file.with_suffix(".new").rename(self.file)

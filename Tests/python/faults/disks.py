"""What healing.py and full_disks.py share: a cluster that knows what it acknowledged, and ways to damage its files."""

import pathlib
import shutil
import subprocess
import tempfile
import urllib.error
import urllib.request

from expect import equal, true
from fleet import Fleet, wait_for
from swiftwater.v1 import kv_pb2

BLOCK = 4096


class Store(Fleet):
    def __init__(self, binaries, members, *more, newcomers=0):
        self.scratch = pathlib.Path(tempfile.mkdtemp(prefix="swiftwater-disks-"))
        super().__init__(self.scratch / "cluster", members, newcomers, more)
        self.binaries, self.written = pathlib.Path(binaries).resolve(), {}

    def __exit__(self, kind, *rest):
        super().__exit__(kind, *rest)
        if kind is None:
            shutil.rmtree(self.scratch)

    def start(self, *members):
        for member in members or self.members:
            member.start(self.binaries)

    def kill(self):
        running = self.running
        for member in running:
            member.process.kill()
        for member in running:
            member.process.wait()

    def write(self, prefix, count, size=256):
        """Sets `count` keys, each by an entry of its own, to values that begin with their key."""
        leader, step = self.wait_for_leader(), max(1, min(500, (1 << 20) // size))
        for first in range(0, count, step):
            keys = [f"{prefix}/{number:06}".encode() for number in range(first, min(first + step, count))]
            values = {key: (b"<" + key + b">").ljust(size, b".") for key in keys}
            calls = [leader.kv.Set.future(kv_pb2.SetRequest(key=key, value=kv_pb2.Value(data=value)), timeout=60) for key, value in values.items()]
            for call in calls:
                call.result()
            self.written.update(values)

    def verify(self, *members, seconds=60):
        """The members are in step, and each has every acknowledged write in its own store."""
        for member in members or self.members:
            self.wait_until_caught_up(member, seconds)
            pages = member.kv.Range(kv_pb2.RangeRequest(prefix=b"", consistency=kv_pb2.LOCAL), timeout=60)
            held = {entry.key: entry.value.data for page in pages for entry in page.entries}
            equal([key for key, value in self.written.items() if held.get(key) != value], [])

    def run(self, *words):
        return subprocess.run([self.binaries / "swiftwater", *map(str, words)], capture_output=True, text=True, check=False)

    def keep(self, member):
        """Copies a stopped member's directory. Gives a function that puts the copy back."""
        copy = shutil.copytree(member.data, tempfile.mkdtemp(dir=self.scratch), dirs_exist_ok=True)

        def put_back():
            shutil.rmtree(member.data)
            shutil.copytree(copy, member.data)
        return put_back


def says(member, *words):
    wait_for(f"{member.name} says {words}", lambda: all(word in member.log.read_text() for word in words))


def ends(member, *words):
    """The member stops with 65 and these words."""
    equal(member.process.wait(60), 65)
    true(all(word in member.last_words() for word in words), member.last_words())


def http(member, path):
    try:
        with urllib.request.urlopen(f"http://{member.endpoint}{path}", timeout=20) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def segments(member):
    return sorted(member.data.glob("segment-*.log"))


def snapshots(member):
    return sorted(member.data.glob("snapshot-*.dat"))


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def flip(path, offset):
    overwrite(path, offset, bytes([path.read_bytes()[offset] ^ 0x55]))


def find(files, key):
    """The file and the offset of a key's value."""
    return next((path, offset) for path in files if (offset := path.read_bytes().find(f"<{key}>".encode())) >= 0)

"""A cluster that knows what it acknowledged, and ways to damage its files and fill its disks."""

import contextlib
import os
import pathlib
import shutil
import tempfile
import urllib.error
import urllib.request

import grpc
from expect import equal, eventually, true
from fleet import Fleet
from swiftwater.v1 import kv_pb2

BLOCK = 4096
# Tests take samples, unless this asks for every fault and many seeds.
IS_LONG_RUN = bool(os.environ.get("SWIFTWATER_LONG_RUN"))


class Store(Fleet):
    def __init__(self, founders, *flags, newcomers=0):
        super().__init__(founders, flags)
        for number in range(founders + 1, founders + newcomers + 1):
            self.members.append(self.member_type(self, f"n{number}", [*self.flags, "--join", self[0].endpoint]))
        self.written = {}

    def start(self, *members):
        """Does not wait: a damaged member may never serve."""
        for member in members or self.members:
            member.start()

    def write(self, prefix, count, size=256):
        """Sets `count` keys, each by an entry of its own, to values that begin with their key."""
        leader, step = self.wait_for_leader(), max(1, min(500, (1 << 20) // size))
        for first in range(0, count, step):
            keys = [f"{prefix}/{number:06}".encode() for number in range(first, min(first + step, count))]
            values = {key: (b"<" + key + b">").ljust(size, b".") for key in keys}
            calls = [leader.kv.Set.future(kv_pb2.SetRequest(key=key, value=kv_pb2.Value(data=value)), timeout=60)
                     for key, value in values.items()]
            for call in calls:
                call.result()
            self.written.update(values)

    def verify(self, *members):
        """The members are in step, and each has every acknowledged write in its own store."""
        for member in members or self.members:
            self.wait_until_caught_up(member)
            pages = member.kv.Range(kv_pb2.RangeRequest(prefix=b"", consistency=kv_pb2.LOCAL), timeout=60)
            held = {entry.key: entry.value.data for page in pages for entry in page.entries}
            equal([key for key, value in self.written.items() if held.get(key) != value], [])

    def keep(self, member):
        """Copies a stopped member's directory. Gives a function that puts the copy back."""
        copy = shutil.copytree(member.data, tempfile.mkdtemp(dir=self.directory), dirs_exist_ok=True)

        def put_back():
            shutil.rmtree(member.data)
            shutil.copytree(copy, member.data)
        return put_back


def small_disk(member, size=100_000_000):
    """Moves the member's directory to a tmpfs in a mount namespace, which ends with the rig. Returns the path of a foreign file on it."""
    disk, is_root = member.rig.directory / "disk", os.geteuid() == 0
    disk.mkdir()
    holder = member.rig.spawn("disk", "unshare", "--mount", *([] if is_root else ["--map-root-user"]), "sh", "-c",
                              f"mount -t tmpfs -o size={size} tmpfs disk && echo mounted && exec sleep infinity")
    eventually(lambda: holder.assert_running() or "mounted\n" in holder.log(), "the disk is mounted")
    member.prefix = ["nsenter", "--target", holder.pid, "--mount", *([] if is_root else ["--user", "--preserve-credentials"])]
    member.flags += ["--data-dir", disk / "data"]
    member.data = pathlib.Path(f"/proc/{holder.pid}/root{disk}/data")
    return member.data.with_name("foreign")


def says(member, *words):
    eventually(lambda: all(word in member.log_file.read_text() for word in words), f"{member.name} says {words}")


def ends(member, *words):
    """The member stops with 65 and these words."""
    equal(member.wait_for_exit(), 65)
    true(all(word in member.last_words() for word in words), member.last_words())


def http(member, path):
    try:
        with urllib.request.urlopen(f"http://{member.endpoint}{path}", timeout=60) as answer:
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


def expect_watchers_of_etcd_are_sent_away(member):
    """A Go mutex that waits at this member holds up all behind it."""
    with grpc.insecure_channel(member.endpoint) as channel:
        # A create_request for the key "a".
        watch = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([b"\n\x03\n\x01a"]), timeout=60)
        with contextlib.suppress(grpc.RpcError):
            list(watch)
        equal(watch.details(), "there is no connection available")

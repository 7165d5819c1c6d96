"""Copies of a running member's directory, such as the one that `kubeadm upgrade` makes."""

import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from etcd_rig import SCALE, output
from expect import eventually
from mixed_load import Session
from switch_steps import FLAGS, refusal


class Writer:
    """Two dozen writes fill a segment, and a hundred start a snapshot."""

    def __init__(self, etcd):
        self.member = etcd.member(flags=FLAGS)
        self.member.env = {"SWIFTWATER_SNAPSHOT_AFTER": "8MiB"}
        self.call, self.count = Session(self.member.start()), 0
        self.folder = self.member.data / "member/swiftwater"

    def write(self, count):
        for _ in range(count):
            revision = self.call("Put", key=b"busy", value=b"%08d" % (self.count + 1) * 10_000).header.revision
            self.count += 1
            if self.count % 20 == 0:
                self.call("Compact", revision=revision)

    def count_in(self, directory):
        self.member.kill()
        self.member.flags["data-dir"] = directory
        return int(Session(self.member.start())("Range", key=b"busy").kvs[0].value[:8])


@pytest.mark.parametrize("reverse", [False, True], ids=["oldest first", "newest first"])
def test_a_slow_copy_finds_every_file_and_starts(etcd, reverse):
    writer, target = Writer(etcd), etcd.directory / "copy/member"
    writer.write(300)
    shutil.copytree(writer.member.data / "member/snap", target / "snap")
    (target / "swiftwater").mkdir()
    (writer.folder / "identity").read_bytes()
    listing = sorted(writer.folder.iterdir(), reverse=reverse)
    for path in listing:
        with path.open("rb") as source:
            start = source.read(1 << 20)
            writer.write(30 if path.suffix in (".log", ".dat") else 0)
            (target / "swiftwater" / path.name).write_bytes(start + source.read())
    if reverse:
        oldest = min(path for path in listing if path.suffix == ".log")
        eventually(lambda: not oldest.exists(), "the idle member gives the space back")
    assert writer.count_in("copy") >= 300


def test_cp_succeeds_under_writes(etcd):
    writer, done, counts = Writer(etcd), threading.Event(), []
    writer.write(200)

    def load():
        while not done.wait(0.005):
            writer.write(1)
    with ThreadPoolExecutor() as pool:
        writing = pool.submit(load)
        try:
            for number in range(5 * SCALE):
                counts.append(writer.count)
                output(etcd.run("cp", "-r", writer.member.data, f"copy{number}"))
                eventually(lambda: writer.count > counts[-1] + 10, "the writes go on")
        finally:
            done.set()
    writing.result()
    for number, count in enumerate(counts):
        assert writer.count_in(f"copy{number}") >= count


def test_an_incomplete_copy_is_not_taken_for_a_live_one(etcd):
    writer = Writer(etcd)
    writer.write(60)
    writer.member.stop()
    writer.member.flags["data-dir"] = shutil.copytree(writer.member.data, etcd.directory / "copy")
    for path in sorted(etcd.directory.glob("copy/member/swiftwater/segment-*.log"))[-2:]:
        path.unlink()
    assert "the end of the log is missing" in refusal(writer.member)

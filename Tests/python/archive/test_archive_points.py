"""A restore reaches the point that was meant, or is refused with the nearest ones."""

import json

import pytest

from archive_rig import FAST, now
from expect import eventually
from rig import ROOT

pytestmark = pytest.mark.suite(io_threads=2)


@pytest.mark.parametrize(("old", "new"), [(None, "b"), ("a", "b")])
def test_a_restore_with_an_outdated_key_is_refused(archiving, old, new):
    old, new = (["--archive-key-file", archiving.key(name)] if name else [] for name in (old, new))
    cluster, keys = archiving.cluster(*FAST, *old)
    keys.put(b"old", b"v")
    before, first = now(), cluster.wait_for_archive()["timeline"]
    cluster.stop()
    revision = cluster.resume(["--archive", archiving.url, *FAST, *new]).put(b"new", b"v")
    after, second = now(), cluster.wait_for_archive()["timeline"]
    for point in ([], ["--at", after], ["--at", after, "--timeline", first], ["--timeline", first[:16]], ["--at-revision", revision]):
        assert second in archiving.refusal(*old, *point, status=2)
    assert second in archiving.tool("archive", "verify", archiving.url, *old, status=2).stderr
    assert first in archiving.refusal(*new, "--at", before, status=2)
    assert set(archiving.restore(*old, "--at", before)) == set(archiving.restore(*old, "--timeline", first)) == {b"old"}
    assert set(archiving.restore(*new)) == {b"old", b"new"}


def test_writes_that_were_archived_after_a_restart_are_restored_by_revision_only(archiving):
    bucket = archiving.bucket()
    cluster, keys = archiving.cluster(*FAST, url=bucket.url)
    first = keys.put(b"k", b"old")
    before = now()
    eventually(lambda: bucket.names("idle"), "the idle cluster says so")
    bucket.denies = lambda request: True
    good, within, last = keys.put(b"k", b"good"), now(), keys.put(b"k", b"mistake")
    cluster.kill()
    bucket.denies = lambda request: False
    keys = cluster.resume()
    cluster.wait_for_archive()
    refusal = archiving.refusal("--at", within, url=bucket.url, status=2)
    assert f"revision {first} (" in refusal and f"revision {last} (" in refusal
    for flags in (["--yes"], ["--from", bucket.url, "--yes"], ["--from", bucket.url, "--dry-run"]):
        cluster.cli("revert", "k", "--to", within, *flags, status=2)
    assert "by revision only" in archiving.tool("archive", "verify", bucket.url).stdout
    for point, value in [(before, b"old"), (str(good), b"good")]:
        cluster.cli("revert", "k", "--to", point, "--from", bucket.url, "--yes")
        assert keys.values() == {b"k": value}


def test_an_outage_in_an_archive_of_the_first_format_is_recognized(archiving):
    golden = ROOT / "Tests/ArchiveTests/Golden/outage"
    times = json.loads((golden / "times.json").read_text())
    assert "cannot be placed" in archiving.refusal("--at", times["within"], url=golden.as_uri(), status=2)
    for name, value in [("before", b"old"), ("after", b"mistake")]:
        assert archiving.restore("--at", times[name], url=golden.as_uri())[b"k"][0] == value


def test_a_silent_archive_is_told_from_an_idle_cluster(archiving):
    bucket = archiving.bucket()
    idle, _ = archiving.cluster(*FAST)
    cut_off, keys = archiving.cluster(*FAST, url=bucket.url)
    bucket.denies = lambda request: True
    keys.put(b"k", b"not archived")

    def restore(url, when):
        return archiving.swiftwater("--output", "json", "restore", url, "--at", when, "--data-dir", archiving.directory / now())
    early = now()
    eventually(lambda: "was down or could not archive" in restore(bucket.reader_url, "now").stderr, "the silence is too long")
    assert restore(archiving.url, "now").returncode == 0
    assert json.loads(restore(archiving.url, early).stdout)["warnings"] == []
    assert "nothing to change" in idle.cli("revert", "k", "--to", "now", "--from", archiving.url)
    cut_off.kill()


def test_damaged_bases_are_passed_over_while_the_log_is_whole(archiving):
    bucket = archiving.bucket()
    bucket.denies = lambda request: request.command == "DELETE"
    cluster, keys = archiving.cluster(*FAST, "--archive-retention", "1s", url=bucket.url)
    eventually(lambda: keys.put(b"k", b"v") and len(bucket.names("base")) > 2, "three bases")
    expected, when = keys.all(), now()
    cluster.stop()
    for name in bucket.names("base")[1:]:
        bucket.objects[name] = bucket.objects[name][:-1]
    for point in ([], ["--at", when], ["--at-revision", expected[b"k"][2]]):
        assert archiving.restore(*point, url=bucket.url) == expected
    assert f"{name} is damaged" in archiving.tool("restore", bucket.url, "--data-dir", archiving.directory / "d").stdout
    del bucket.objects[bucket.names("log")[0]]
    assert "The nearest point is revision 1 " in archiving.refusal(url=bucket.url, status=65)

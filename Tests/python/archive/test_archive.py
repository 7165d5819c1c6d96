"""A cluster archives to a directory, and is restored from it."""

import json
import os
import shutil
import struct
import time
import urllib.request
import zlib

import pytest
from playwright.sync_api import expect, sync_playwright

from archive_rig import Keys, now
from chromium_tab import launch
from expect import eventually
from rig import ROOT

pytestmark = pytest.mark.suite(seconds=70)
GOLDEN = ROOT / "Tests/ArchiveTests/Golden"


@pytest.mark.main_path
def test_a_revision_and_a_time_are_restored_across_leaders(archiving):
    cluster, _ = archiving.cluster(members=3)
    points = []
    for turn in range(2):
        leader = cluster.leader()
        keys = Keys(leader.endpoint)
        for i in range(30):
            revision = keys.put(b"k%d" % (i % 7), b"%d" % turn * i, lease=keys.grant(600) if i == 29 else 0)
        # The next leader would date these writes by when it applied them.
        cluster.wait_for_archive()
        points.append((revision - 3, now(), keys.all(revision - 3), keys.all()))
        keys.delete(b"k1")
        leader.kill()
        cluster.start()
    cluster.wait_for_archive()
    latest = Keys(cluster.endpoints[0]).all()
    cluster.kill()
    for member in cluster.members:
        shutil.rmtree(member.data)
    assert archiving.restore() == latest
    for revision, when, at_revision, at_time in points:
        assert archiving.restore("--at-revision", revision) == at_revision
        assert archiving.restore("--at", when) == at_time
    assert "every object is intact" in archiving.tool("archive", "verify", archiving.url).stdout


def test_a_lease_ends_in_a_restore_only_where_it_ended_in_the_log(archiving):
    cluster, keys = archiving.cluster()
    revision = keys.put(b"short", b"v", lease=keys.grant(3))
    eventually(lambda: not keys.all(), "the lease ends")
    cluster.wait_for_archive()
    done = archiving.tool("--output", "json", "restore", archiving.url, "--at-revision", revision, "--data-dir", archiving.directory / "d")
    assert json.loads(done.stdout)["archive"]["keys"] == 1
    assert archiving.restore() == {}


# With the short retention, it removes expired objects several times between two uploads.
@pytest.mark.parametrize("retention", ["7d", "1s"])
def test_a_stopping_member_archives_its_last_writes(archiving, retention):
    cluster, keys = archiving.cluster("--archive-retention", retention)
    keys.put(b"first", b"word")
    cluster.wait_for_archive()
    keys.put(b"last", b"word")
    time.sleep(0.4)
    assert cluster.stop() == [0]
    assert archiving.restore()[b"last"][0] == b"word"


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_damage_is_reported_and_nothing_is_restored(archiving, is_encrypted):
    key = ["--archive-key-file", archiving.key()] if is_encrypted else []
    cluster, keys = archiving.cluster(*key)
    secret = os.urandom(300)
    for i in range(3):
        keys.put(b"k%d" % i, secret)
        cluster.wait_for_archive()
    cluster.stop()
    (base,), segment = archiving.objects("base"), archiving.objects("log")[-2]
    assert (secret in segment.read_bytes()) != is_encrypted
    for path in (base, segment):
        whole = path.read_bytes()
        altered = whole[:50] + bytes([whole[50] ^ 1]) + whole[51:]
        for content, words in [(None, "missing"), (b"", "cut short"), (whole[:-1], "cut short"), (whole + b"\0", "follow its end"),
                               (altered, "fails its"), (archiving.objects("log")[-1].read_bytes(), "fails its")]:
            path.unlink() if content is None else path.write_bytes(content)
            assert words in archiving.refusal(*key, status=65)
            assert words in archiving.tool("archive", "verify", archiving.url, *key, status=65).stderr
            path.write_bytes(whole)
    assert ("wrong key" if is_encrypted else "not encrypted") in archiving.refusal("--archive-key-file", archiving.key("other"), status=2)
    if is_encrypted:
        assert "--archive-key-file" in archiving.refusal(status=2)
    assert len(archiving.restore(*key)) == 3


def test_an_archive_that_is_away_stops_nothing_and_leaves_a_reported_gap(archiving):
    cluster, keys = archiving.cluster("--snapshot-after", "64KiB")
    before = keys.put(b"before", b"v")
    cluster.wait_for_archive()
    archiving.archive.rename(archiving.directory / "away")
    archiving.archive.touch()
    within, when = keys.put(b"within", b"v"), now()
    eventually(lambda: cluster.status()["archive"]["problem"], "the failure shows")
    assert "failing: cannot" in cluster.cli("status")
    metrics = urllib.request.urlopen(f"http://{cluster.endpoints[0]}/metrics").read().decode()
    assert "swiftwater_archive_failing 1" in metrics and "swiftwater_archive_lag_seconds 0\n" not in metrics
    # Only a member that runs with --archive keeps its log for it.
    flags = cluster.flags
    cluster.kill()
    keys = cluster.resume(["--snapshot-after", "64KiB"])
    for count in range(400):
        keys.put(b"filler", os.urandom(500_000))
        if count % 20 == 19 and cluster.status()["first_log_index"] > 100:
            break
    keys.delete(b"filler")
    cluster.kill()
    archiving.archive.unlink()
    (archiving.directory / "away").rename(archiving.archive)
    cluster.resume(flags)
    assert cluster.wait_for_archive()["gaps"] == 1
    first, second = archiving.timelines()[0]["spans"]
    assert (first["to"]["revision"], first["followed_by"]) == (before, "gap")
    for point in (["--at-revision", within], ["--at", when]):
        refusal = archiving.refusal(*point, status=2)
        assert all(words in refusal for words in ("gap", f"revision {before} (", f"revision {second['from']['revision']} ("))
    assert set(archiving.restore()) == {b"before", b"within"}
    archiving.tool("archive", "verify", archiving.url)


def test_retention_removes_only_what_no_kept_point_needs(archiving):
    cluster, keys = archiving.cluster("--archive-retention", "3s")
    (first,) = archiving.objects("base")
    count = 0
    while first.exists():
        keys.put(b"k%d" % (count := count + 1), b"v")
        time.sleep(0.1)
        assert count < 600
    cluster.stop()
    span, = archiving.timelines()[0]["spans"]
    assert archiving.restore("--at", "3s", "ago")
    assert len(archiving.restore("--at-revision", span["from"]["revision"])) == span["from"]["revision"] - 1 > 0
    assert "before the start" in archiving.refusal("--at-revision", 1, status=2)
    assert len(archiving.restore()) == count


def test_a_restored_cluster_and_a_rolled_back_one_get_timelines_of_their_own(archiving):
    cluster, keys = archiving.cluster()
    early = keys.put(b"early", b"v")
    cluster.stop()
    shutil.copytree(cluster[0].data, cluster.directory / "copy")
    with archiving.restored(flags=["--archive", archiving.url]) as member:
        Keys(member.endpoints[0]).put(b"restored", b"v")
        restored = member.wait_for_archive()["timeline"]
    assert set(archiving.restore("--at-revision", early)) == {b"early"}
    timelines = []
    for word in (b"lost", b"rolled back"):
        cluster.resume().put(word, b"v")
        # Until it has compared its log with the archive, a member shows the newest timeline that it found.
        eventually(lambda: cluster.wait_for_archive()["timeline"] not in timelines, "a timeline of its own")
        timelines.append(cluster.wait_for_archive()["timeline"])
        cluster.stop()
        shutil.rmtree(cluster[0].data)
        shutil.copytree(cluster.directory / "copy", cluster[0].data)
    refusal = archiving.refusal(status=64)
    for timeline, word in zip([restored, *timelines], (b"restored", b"lost", b"rolled back"), strict=True):
        assert timeline in refusal
        assert set(archiving.restore("--timeline", timeline)) == {b"early", word}


@pytest.mark.parametrize(("words", "said"), [
    (["--at", "2026-01-02T03:04:05"], "ambiguous"), (["--at", "2026-01-02"], "ambiguous"), (["--at", "yesterday"], "not a time"),
    (["--at", "2999-01-01T00:00:00Z"], "future"), (["--at", "1m ago", "--at-revision", "1"], "not both")])
def test_a_point_must_be_unambiguous(archiving, words, said):
    assert said in archiving.refusal(*words, status=64)


@pytest.mark.parametrize(("flags", "said"), [
    (["--archive", "/plain/path"], "file:///directory"), (["--archive", "file://relative"], "three slashes"),
    (["--archive", "s3://user:hunter2@host/bucket"], "bucket's name"), (["--archive", "s3://b?endpoint=http://127.0.0.1:1"], "credentials"),
    (["--archive", "file:///a", "--archive-key-file", __file__], "32 bytes"), (["--archive-retention", "1d"], "requires --archive"),
    (["--archive-interval", "1s"], "requires --archive"), (["--archive", "file:///a", "--archive-interval", "10ms"], "100ms to 1h")])
def test_a_member_refuses_settings_that_cannot_work(archiving, flags, said):
    done = archiving.run(archiving.binaries / "swiftwaterd", "--check-config", *flags)
    assert done.returncode == 64 and said in done.stderr and "hunter2" not in done.stderr


def test_the_golden_archives_are_restored(archiving):
    for name, key in [("plain", []), ("encrypted", ["--archive-key-file", GOLDEN / "key"])]:
        url = (GOLDEN / name).as_uri()
        archiving.tool("archive", "verify", url, *key)
        assert archiving.restore(*key, url=url) == {b"a": (b"three", 2, 4, 2, 0), b"c": (b"x" * 2000, 6, 6, 1, 0)}
        assert archiving.restore(*key, "--at-revision", 3, url=url) == {b"a": (b"one", 2, 2, 1, 0), b"b": (b"two", 3, 3, 1, 0)}


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def test_the_golden_objects_are_as_the_format_is_documented():
    contents = b""
    for path in sorted((GOLDEN / "plain").glob("*/*/*")):
        data = path.read_bytes()
        assert data[:24] == b"SWAR\1\0\0\0" + bytes(16)
        stored, word = int.from_bytes(data[24:28], "little"), int.from_bytes(data[28:32], "little")
        assert word >> 30 & 1 and len(data) == 32 + stored + 4
        assert int.from_bytes(data[-4:], "little") == crc32c(data[:24] + "/".join(path.parts[-3:]).encode() + data[24:-4])
        content = zlib.decompress(data[32:-4]) if word >> 31 else data[32:-4]
        assert len(content) == word & (1 << 30) - 1
        contents += content
    assert b"three" in contents and b"x" * 2000 in contents


def test_timelines_show_their_members(archiving):
    owners = []
    for url in archiving.url, (archiving.directory / "staging").as_uri():
        cluster, _ = archiving.cluster(url=url)
        owners.append(f"{cluster[0].name}={cluster[0].endpoint}")
        cluster[0].stop()
    shutil.copytree(archiving.directory / "staging", archiving.archive, dirs_exist_ok=True)
    assert sorted(timeline["members"] for timeline in archiving.timelines()) == sorted([owner] for owner in owners)
    for text in archiving.tool("archive", "status", archiving.url).stdout, archiving.refusal(status=64):
        assert all(owner in text for owner in owners), text


@pytest.mark.parametrize(("change", "timelines"), [("none", 1), ("damage", 1), ("another value", 2)])
def test_an_entry_of_the_same_index_term_and_time_is_compared_by_content(archiving, change, timelines):
    cluster, keys = archiving.cluster()
    keys.put(b"k", b"ours")
    cluster.wait_for_archive()
    cluster.kill()
    path = archiving.objects("log")[-1]
    data = path.read_bytes()
    content = zlib.decompress(data[32:-4]) if data[31] >> 7 else data[32:-4]
    assert content.count(b"ours") == 1
    if change != "none":
        chunk = struct.pack("<II", len(content), len(content) | 1 << 30) + content.replace(b"ours", b"else")
        tag = crc32c(data[:24] + "/".join(path.parts[-3:]).encode() + chunk)
        path.write_bytes(data[:24] + chunk + struct.pack("<I", tag ^ (change == "damage")))
    cluster.resume().put(b"later", b"v")
    timeline = cluster.wait_for_archive()["timeline"]
    assert len(archiving.timelines()) == timelines
    if change != "damage":
        assert archiving.restore("--timeline", timeline)[b"k"][0] == b"ours"


def test_the_dashboard_shows_the_archive_and_its_failure(archiving):
    cluster, keys = archiving.cluster()
    with sync_playwright() as playwright:
        page = launch(playwright).new_page()
        page.goto(f"http://{cluster.endpoints[0]}/")
        expect(page.locator("#archive")).to_contain_text("revision 1 · up to date", timeout=30_000)
        shutil.rmtree(archiving.archive)
        archiving.archive.touch()
        keys.put(b"k", b"v")
        expect(page.locator("#archive")).to_contain_text("Not a directory", timeout=30_000)
        expect(page.locator("#health h2")).to_have_text("Archive behind", timeout=30_000)
        page.screenshot(path=archiving.directory / "archive.png")
    archiving.archive.unlink()
    archiving.archive.mkdir()
    cluster.wait_for_archive()
    assert set(archiving.restore()) == {b"k"}


def test_users_are_archived_and_a_forced_cluster_goes_on_archiving(archiving):
    cluster, _ = archiving.cluster()
    cluster.cli("user", "add", "root", input="secret\n")
    cluster.cli("user", "grant", "root", "root")
    cluster.cli("auth", "enable")
    cluster.stop()
    shutil.rmtree(archiving.archive)
    archiving.archive.mkdir()
    for word, flags in [("restarted", []), ("forced", ["--force-new-cluster"])]:
        cluster[0].flags += flags
        cluster.start()
        cluster.cli("--user", "root:secret", "--timeout", "30s", "set", word, "v")

        def is_archived():
            (member,) = cluster.json("--user", "root:secret", "status")["members"]
            return member["archive"]["revision"] == member["revision"] and member["archive"]["timeline"]
        timeline = eventually(is_archived, "it is archived")
        cluster.stop()
    archiving.tool("archive", "verify", archiving.url)
    done = archiving.tool("restore", archiving.url, "--timeline", timeline, "--data-dir", archiving.directory / "d")
    assert "2 keys" in done.stdout and "authentication is on; users: 1" in done.stdout


def test_the_archive_does_not_fill_its_disk(archiving):
    mount = 'mkdir "$0" && mount -t tmpfs -o size=10m none "$0" && exec "$@"'
    cluster, keys = archiving.cluster(prefix=["unshare", "-Urm", "sh", "-c", mount, archiving.archive])
    for _ in range(30):
        keys.put(b"k", os.urandom(500_000))
    eventually(lambda: "almost full" in cluster.status()["archive"]["problem"], "the archive stops")
    keys.put(b"k", b"still writable")
    assert shutil.disk_usage(f"/proc/{cluster[0].pid}/root{archiving.archive}").free >= 1 << 20

"""Whatever goes wrong with an archive shows, and members use a bucket sparingly."""

import collections
import shutil
import threading
import urllib.request

import pytest

from archive_rig import FAST, Keys, Restored, now
from expect import eventually
from rig import PATIENCE, free_address

pytestmark = pytest.mark.suite(seconds=40, io_threads=2)


def metric(cluster, name):
    lines = urllib.request.urlopen(f"http://{cluster.endpoints[0]}/metrics").read().decode().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(f"swiftwater_archive_{name} "))


@pytest.mark.parametrize("loss", ["all, then a write", "all", "the newest object"])
def test_lost_objects_are_reported_and_replaced(archiving, loss):
    cluster, keys = archiving.cluster(*FAST)
    keys.put(b"before", b"v")
    cluster.wait_for_archive()
    (archiving.archive if loss.startswith("all") else archiving.objects("log")[-1]).rename(archiving.directory / "gone")
    archiving.archive.mkdir(exist_ok=True)
    if loss.endswith("write"):
        keys.put(b"after", b"v")
    eventually(lambda: metric(cluster, "gaps_total"), "the loss is counted")
    cluster.wait_for_archive()
    assert "the archive has lost objects" in cluster[0].log() and "it has had a gap" in cluster.cli("status")
    assert archiving.restore() == keys.all()


OPERATIONS = {
    "delete": lambda request: request.command == "DELETE",
    "list uploads": lambda request: "uploads" in request.query,
}


@pytest.mark.parametrize("operation", OPERATIONS)
def test_an_operation_that_keeps_failing_shows_until_it_works(archiving, operation):
    bucket = archiving.bucket()
    cluster, keys = archiving.cluster(*FAST, "--archive-retention", "1s", url=bucket.url)
    bucket.denies = OPERATIONS[operation]
    eventually(lambda: keys.put(b"k", b"v") and metric(cluster, "failing"), "the failure shows")
    assert "AccessDenied" in cluster.cli("status")
    eventually(lambda: "AccessDenied" in cluster[0].log(), "the failure is logged")
    bucket.denies = lambda request: False
    eventually(lambda: not metric(cluster, "failing"), "the failure ends")


@pytest.mark.parametrize("has_ended", [True, False])
def test_a_member_that_stops_after_an_outage_uploads_its_backlog_or_warns(archiving, has_ended):
    bucket, attempts = archiving.bucket(), []
    cluster, keys = archiving.cluster(*FAST, url=bucket.url)
    bucket.denies = lambda request: not attempts.append(request)
    keys.put(b"last", b"v")
    eventually(lambda: len(attempts) > 3, "the member backs off")
    bucket.denies = lambda request: not has_ended
    assert cluster.stop() == [0]
    assert (b"last" in archiving.restore(url=bucket.reader_url)) == has_ended
    assert ("stopping before the last writes were archived" in cluster[0].log()) != has_ended


@pytest.mark.parametrize("may_get", [True, False])
def test_a_copy_of_a_member_and_the_original_each_keep_a_timeline(archiving, may_get):
    bucket, may_answer = archiving.bucket(), threading.Event()
    may_answer.set()
    bucket.denies = lambda request: may_answer.wait(PATIENCE) and not may_get and request.command == "GET" and request.key
    cluster, keys = archiving.cluster(*FAST, url=bucket.url)
    cluster[0].pause()
    data = shutil.copytree(cluster[0].data, archiving.directory / "copy")
    with Restored(archiving.binaries, data, free_address(), ["--name", "n1", *cluster.flags]) as copy:
        copy_keys = Keys(copy.endpoints[0])
        copy_keys.put(b"k", b"drill")
        copy.wait_for_archive()
        when = now()
        # A base from before the original's first write would cover `when`, and make the revert below a valid one.
        may_answer.clear()
        cluster[0].resume()
        for turn in range(3):
            keys.put(b"original/%d" % turn, b"v")
            may_answer.set()
            copy_keys.put(b"copy/%d" % turn, b"v")
            timelines = [one.wait_for_archive()["timeline"] for one in (cluster, copy)]
        assert [archiving.restore("--timeline", name, url=bucket.reader_url) for name in timelines] == [keys.all(), copy_keys.all()]
    assert len(archiving.timelines(bucket.reader_url)) == 2
    assert metric(cluster, "forks_total") == 1 and "began a new timeline" in cluster.cli("status")
    done = archiving.tool("--endpoints", cluster.endpoints[0], "revert", "k", "--to", when, "--from", bucket.reader_url, "--yes", status=2)
    assert "another history" in done.stderr


def test_members_do_not_list_old_objects_again_and_short_pages_are_followed(archiving):
    bucket = archiving.bucket()
    bucket.page = 3
    cluster, keys = archiving.cluster(*FAST, members=3, url=bucket.url)

    def write_until(count):
        eventually(lambda: keys.put(b"k", b"v") and len(bucket.names("log")) > count and all(
            cluster.status(i)["archive"]["revision"] > count for i in range(3)), "every member sees the uploads")
    write_until(3)
    term, first = cluster.status()["term"], bucket.names("log")[0]
    bucket.listed.clear()
    write_until(len(bucket.names("log")) + 15)
    # A new leader lists everything after the newest base.
    assert collections.Counter(bucket.listed)[first] <= 1 + 3 * (cluster.status()["term"] - term)
    cluster.wait_for_archive()
    assert archiving.restore(url=bucket.reader_url) == keys.all()


def test_the_endpoint_comes_from_the_services_section_of_the_config_file(archiving):
    bucket = archiving.bucket()
    config = archiving.directory / ".aws/config"
    closed = f"http://{free_address()}"
    profile = f"[default]\nendpoint_url = {closed}\nservices = local\n"
    config.write_text(profile)
    assert "[services local]" in archiving.refusal(url="s3://readers", status=64)
    config.write_text(f"{profile}[services local]\ns3 =\n  endpoint_url = {bucket.endpoint}\nsts =\n  endpoint_url = {closed}\n")
    assert "nothing has been archived" in archiving.refusal(url="s3://readers", status=2)

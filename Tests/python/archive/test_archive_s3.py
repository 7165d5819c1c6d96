"""The archive in a real S3 server."""

import os

import pytest

from archive_rig import S3
from expect import eventually
from rig import Rig, free_address


@pytest.fixture(scope="module")
def server():
    with Rig() as rig:
        yield S3(rig)


@pytest.fixture
def s3(server, archiving, monkeypatch):
    for name, value in server.environment.items():
        monkeypatch.setenv(name, value)
    # Nothing listens there, so a request that took the proxy would fail.
    monkeypatch.setenv("ALL_PROXY", f"http://{free_address()}")
    return server


def test_a_large_base_and_a_long_listing(s3, archiving):
    url, key = "s3://bucket/a prefix/ü+&", ["--archive-key-file", archiving.key()]
    cluster, keys = archiving.cluster(url="s3://bucket/first")
    for i in range(36):
        keys.put(b"k%d" % i, os.urandom(1 << 20))
    cluster.kill()
    keys = cluster.resume(["--archive", url, *key])
    timeline = cluster.wait_for_archive()["timeline"]
    keys.put(b"after", b"the base")
    cluster.wait_for_archive()
    folder = f"{s3.endpoint}/bucket/a%20prefix/%C3%BC%2B%26/{timeline}/log"
    assert s3.curl("-X", "PUT", "--parallel", "--parallel-max", "4", f"{folder}/00000000000000000000-stranger[1-1010]").returncode == 0
    (found,) = archiving.timelines(url)
    assert found["bytes"] > 36 << 20 and found["log_objects"] >= 1
    assert archiving.restore(*key, url=url) == keys.all()
    archiving.tool("archive", "verify", url, *key)


def test_a_server_that_hangs_stops_no_write_and_loses_none(s3, archiving):
    url = "s3://bucket/hanging"
    cluster, keys = archiving.cluster("--snapshot-after", "64KiB", url=url)
    with s3.hanging():
        for i in range(100):
            revision = keys.put(b"k%d" % (i % 3), b"%d" % i * 200_000)
        eventually(lambda: cluster.status()["archive"]["lag_ms"] > 2000, "the lag shows")
    assert cluster.wait_for_archive()["gaps"] == 0
    assert archiving.restore("--at-revision", revision - 90, url=url) == keys.all(revision - 90)
    with s3.hanging():
        keys.put(b"late", b"v")
        assert cluster.stop() == [0]


@pytest.mark.main_path
def test_credentials_come_from_a_profile_and_wrong_ones_are_named(s3, archiving, monkeypatch):
    url = "s3://bucket/profile"
    archiving.cluster(url=url)[0].stop()
    assert "NoSuchBucket" in archiving.refusal(url="s3://no-bucket", status=2)
    assert "nothing has been archived" in archiving.refusal(url="s3://bucket/nothing", status=2)
    assert "cannot reach" in archiving.refusal(url=f"{url}?endpoint=http://{free_address()}", status=3)
    for name in s3.environment:
        monkeypatch.delenv(name)
    (archiving.directory / ".aws").mkdir()
    (archiving.directory / ".aws/config").write_text(
        f"[profile backup]\nendpoint_url = {s3.endpoint}\n[default]\nendpoint_url={s3.endpoint}\n")
    (archiving.directory / ".aws/credentials").write_text(
        f"[default]\naws_access_key_id={s3.USER}\naws_secret_access_key=wrong\n"
        f"[backup]\naws_access_key_id = {s3.USER}\naws_secret_access_key = {s3.SECRET}\n")
    # moto checks no signature.
    if s3.minio:
        assert "refused the credentials: SignatureDoesNotMatch" in archiving.refusal(url=url, status=2)
    monkeypatch.setenv("AWS_PROFILE", "backup")
    assert archiving.restore(url=url) == {}

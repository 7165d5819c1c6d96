"""An empty member founds no cluster by mistake. `FoundingTests` has the rule in every bootstrap mode."""

import json
import shlex
import shutil
from pathlib import Path

import pytest
from automatic_steps import AUTO, archive_to, put_and_archive, refuses_writes
from etcd_rig import NativeMember, http_get
from expect import eventually
from members import Daemon
from rig import OWN_NETWORK, free_ports
from tls import Certificates
from wrong_clock import WrongClock


def says(member, text):
    eventually(lambda: member.assert_running() or text in member.log(), f"{member.name} logs '{text}'")


def native(etcd, *flags):
    member = NativeMember(etcd, "m1", "http", "http")
    member.arguments = ["--name=m1", f"--data-dir={member.data}", f"--listen={member.endpoint}", *flags]
    return member


@pytest.mark.parametrize("name", ["swiftwaterd", "etcd"])
def test_an_empty_member_waits_beside_its_archive_and_prints_the_restore(etcd, name):
    member = etcd.member() if name == "etcd" else native(etcd)
    archive_to(etcd, [member], restore=False)
    (etcd.directory / "a key").write_text("0" * 64)
    member.env["SWIFTWATER_ARCHIVE_KEY_FILE"] = "a key"
    put_and_archive(member.start(), "order", "paid")
    member.stop()
    member.data.rename(etcd.directory / "unmounted")
    says(member.start(wait=False), "not founding a new cluster")
    status, text = http_get(f"{member.client_url}/readyz")
    assert status == 503 and refuses_writes(member)
    member.stop()
    etcd.swiftwater(*shlex.split(text.partition("run there: swiftwater ")[2].splitlines()[0]), status=0)
    assert member.start().ctl("get", "order", "--print-value-only") == "paid\n"


def test_an_archive_blocks_founding_once_its_store_has_a_user(etcd):
    member = native(etcd)
    archive_to(etcd, [member], restore=False)
    for count in 1, 2:
        member.start()
        eventually(lambda count=count: len(list(etcd.directory.glob("archive/*/base/[0-9]*"))) == count, "the store is archived")
        if count == 2:
            member.ctl("user", "add", "ann:secret")
        member.stop()
        shutil.rmtree(member.data)
    says(member.start(wait=False), "holds data")


def test_a_restart_does_not_create_an_archive_that_has_vanished(etcd):
    member, folder = etcd.member(), etcd.directory / "archive"
    archive_to(etcd, [member], restore=False)
    put_and_archive(member.start(), "a", "1")
    member.stop()
    folder.rename(etcd.directory / "unmounted")
    says(member.start(), "has vanished")
    assert not folder.exists()
    folder.mkdir()
    put_and_archive(member, "b", "2")
    # A new member in the same directory starts afresh.
    member.stop()
    shutil.rmtree(folder)
    shutil.rmtree(member.data / "member")
    put_and_archive(member.start(), "c", "3")


@pytest.mark.cluster(members=2, failover=True)
def test_a_restore_on_a_slow_clock_is_dated_after_every_source(cluster):
    first, second = cluster.members
    archive = (cluster.directory / "archive").as_uri()
    for member in cluster.members:
        member.stop()
        member.flags += ["--archive", archive, "--archive-interval", "100ms"]
    revision = cluster.start().json("set", "k", "v")["revision"]
    eventually(lambda: cluster.leader().status().archive.revision >= revision, "the write is archived")
    cluster.cli("backup", "backup")
    cluster.kill()
    # With the archive, the old member would learn of its cluster's last moments, which a backup cannot know.
    for member in cluster.members:
        del member.flags[-4:]
    first.env = WrongClock(cluster, seconds=-3600).env
    old = {member: member.data.rename(cluster.directory / f"{member.name}-old") for member in cluster.members}
    for source in "backup", archive, old[first]:
        shutil.copytree(old[second], second.data)
        said = cluster.swiftwater(
            "restore", source, "--data-dir", first.data, "--advertise", first.endpoint, env=first.env, status=0
        ).stdout
        assert "clock" in said
        first.flags += said.split()[-2:]
        first.start().wait_until_ready()
        says(second.start(), "this member is held")
        cluster.kill()
        for member in cluster.members:
            shutil.rmtree(member.data)


def test_a_root_password_that_cannot_be_typed_is_refused_whenever_it_would_be_set(rig):
    member, file = Daemon(rig, "n1", ["--root-password-file", "password"]), rig.directory / "password"

    def is_refused(content, cause, *flags):
        file.write_bytes(content)
        done = rig.run(*member.command(), *flags, status=64)
        return cause in done.stderr.splitlines()[-1]

    assert is_refused("pässword".encode("latin-1"), "UTF-8")
    Daemon(rig, "n1", endpoint=member.endpoint).start().wait_until_ready().stop()
    assert is_refused(b"secret\nlogin: root\n", "line break")
    file.write_text("secret\n")
    member.start().wait_until_ready().stop()
    assert is_refused(b"new\nlogin: root\n", "line break", "--reset-root-password", "today")
    member.start().wait_until_ready()
    rig.swiftwater("--endpoints", member.endpoint, "--user", "root:secret", "whoami", status=0)


def test_a_member_with_data_starts_with_an_open_listener_and_is_degraded(rig):
    Certificates(rig).member("n1")
    member = Daemon(rig, "n1")
    member.start().wait_until_ready().stop()
    client, secure = free_ports(2)
    words = [
        "--data-dir=n1",
        f"--listen-peer=http://{member.endpoint}",
        "--cert=certs/n1.crt",
        "--key=certs/n1.key",
        f"--listen-client=http://127.0.0.1:{client},https://0.0.0.0:{secure}",
    ]
    for flags, level in ([], "degraded"), ([f"--allow-anonymous=https://0.0.0.0:{secure}"], "healthy"):
        process = rig.spawn("n1", *OWN_NETWORK, rig.binaries / "swiftwaterd", *words, *flags)
        says(process, "ready to serve")
        inside = ["nsenter", "--target", process.pid, "--user", "--net", "--preserve-credentials"]
        ask = [*inside, rig.binaries / "swiftwater", "--endpoints", f"127.0.0.1:{client}", "--output=json", "health"]
        eventually(lambda level=level, ask=ask: json.loads(rig.run(*ask).stdout)["level"] == level, f"health is {level}")
        process.stop()


@pytest.mark.parametrize("name", ["swiftwaterd", "etcd"])
def test_secrets_are_masked_and_a_member_that_restarts_itself_keeps_its_token(etcd, name):
    first, second = etcd.founders(2, AUTO | {"initial-cluster-token": "hunter2"}, failover=True)
    second.arguments = ["-discovery-password", "hunter2", "--discovery-user=ann:hunter2"]
    if name == "swiftwaterd":
        flags = second.flags
        second = NativeMember(etcd, "m2", "http", "http")
        second.client_url = flags["listen-client-urls"]
        second.arguments = [
            "--name=m2",
            f"--data-dir={second.data}",
            "--bootstrap=auto",
            "--cluster-token",
            "hunter2",
            "--listen-client",
            second.client_url,
            "--listen-peer",
            flags["listen-peer-urls"],
            "--initial-peer-urls",
            flags["initial-cluster"],
        ]
    etcd.start([first, second])
    [removed] = [each["ID"] for each in first.json("member", "list")["members"] if each["name"] == "m2"]
    eventually(lambda: first.try_ctl("member", "remove", f"{removed:x}").returncode == 0, "m2 is removed", pause=0.2)
    second.kill()
    says(second.start(wait=False), "restarting to set its data aside")
    second.wait_until_ready()
    for member in first, second:
        shown = Path(f"/proc/{member.pid}/cmdline").read_text()
        assert "xxxxxxx" in shown and "hunter2" not in shown

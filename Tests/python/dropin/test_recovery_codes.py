"""The wiring of the recovery codes: an operator does what the members print. The simulator's disasters test the rules."""

import itertools
import json
import re
import shutil
import signal
from pathlib import Path

import pytest
from automatic_steps import archive_to, put_and_archive, refuses_writes
from etcd_rig import http_get, output
from expect import eventually
from members import Cluster, Daemon
from switch_steps import ERASING, FLAGS, assert_keeps_etcd_out, copy, kill, logs, put, value
from tls import SecureCluster, curl

pytestmark = [pytest.mark.suite(seconds=180), pytest.mark.timeout(400)]


def offered(kind, read):
    return eventually(lambda: re.search(rf"\b{kind}-[0-9a-f]{{12,}}", read()), f"a {kind} code is offered", pause=0.2)[0]


def offered_admission(member, read):
    return eventually(lambda: re.search(f"'swiftwater (add-server {member.name} .*?)'", read()), "add-server is offered", pause=0.2)[1]


def readyz(member):
    return lambda: http_get(f"{member.client_url}/readyz")[1]


def restart(members, code, **env):
    for member in members:
        if member.is_running:
            member.stop()
    for member in members:
        member.env = member.env | {"SWIFTWATER_RECOVERY_CHOICE": code} | env
        member.start(**({} if isinstance(member, Daemon) else {"wait": False}))


def damage(member, text):
    path = next(path for path in member.data.rglob("segment-*.log") if text in path.read_bytes())
    path.write_bytes(path.read_bytes().replace(text, text.upper()))


@pytest.mark.main_path
def test_native_flags_with_users_and_tls():
    with SecureCluster(client="root", failover=True) as cluster:
        behind, damaged, lost = members = cluster.members
        for words in "user add root", "user grant root root", "auth enable", "set-member n3 --priority 2":
            cluster.cli(*words.split(), input="secret\n")
        eventually(lambda: behind.status().applied_index == cluster.leader().status().commit_index, "n1 has the users")
        behind.stop()
        for key in "saved", "rotten", "last":
            revision = cluster.json("set", key, f"{key}-value", at=[damaged, lost])["revision"]
        eventually(lambda: damaged.status().revision == revision, "n2 has the writes")
        kill([damaged, lost])
        damage(damaged, b"rotten-value")
        behind.start(), damaged.start()

        def ask(member):
            return lambda: curl(cluster.certificates, f"https://{member.endpoint}/readyz", name="root")[0]
        code = offered("rebuild", ask(behind))
        assert f"restart n2 with --recovery-choice {code}" in ask(behind)() and offered("rebuild", ask(damaged)) == code
        assert cluster.try_cli("status").stdout.count(code) == 1
        restart([behind, damaged], code)
        damaged.wait_until_ready()
        assert cluster.cli("keys", at=[damaged]).split() == ["saved"]
        assert cluster.json("set", "new", "1", at=[damaged])["revision"] > revision + 1_000_000

        lost.start()
        code = offered("follow", ask(lost))
        assert "this member is held" in ask(lost)() and cluster.try_cli("status").stdout.count(code) == 1
        commands = {member: offered_admission(member, ask(member)) for member in (behind, lost)}
        restart([behind, lost], code)
        for member, command in commands.items():
            logs(member, "an administrator must run")
            cluster.cli("--timeout", "60s", *command.split(), at=[damaged])
        for _ in range(2):
            cluster.wait_until_ready()
            assert [cluster.cli("keys", at=[member]).split() for member in members] == [["new", "saved"]] * 3
            assert all(len(list(member.data.glob("removed-*/segment-*"))) for member in members)
            eventually(lambda: cluster.leader() is lost, "n3 leads, because it has kept its priority")
            eventually(lambda: not any((member.data / ".following").exists() for member in members), "the members have joined")
            restart(members, code)


@pytest.mark.main_path
def test_etcds_flags_with_the_archive_and_empty_members(etcd):
    survivor, *lost = members = etcd.founders(3, failover=True)
    archive_to(etcd, members, False)
    etcd.start(members)
    survivor.kill()
    put_and_archive(lost[0].wait_until_ready(), "k", "late")
    kill(lost)
    code = offered("rebuild", readyz(survivor.start(wait=False)))
    assert f"restart m1 with SWIFTWATER_RECOVERY_CHOICE={code}" in readyz(survivor)() and "the archive" in readyz(survivor)()
    restart([survivor], code)
    assert value(survivor.wait_until_ready()) == "late"

    code = offered("follow", lambda: etcd.swiftwater("--endpoints", survivor.endpoint, "status").stdout)
    survivor.stop()
    shutil.rmtree(lost[0].data)
    restart(lost, code)
    for member in lost:
        assert offered("follow", readyz(member)) == code and refuses_writes(member)
    survivor.start()
    assert [value(member.wait_until_ready()) for member in lost] == ["late"] * 2
    listed = survivor.json("member", "list")["members"]
    assert {each["name"]: each["peerURLs"] for each in listed} == {member.name: [member.peer_url] for member in members}
    assert not [line for line in ERASING for member in members if line in member.log()]


def test_an_administrator_admits_a_follower_where_users_require_it(etcd):
    survivor, lost = etcd.cluster(2, failover=True)
    put(survivor, "v")
    for words in ("user add root:secret", "user grant-role root root", "auth enable"):
        survivor.ctl(*words.split())
    lost.kill()
    restart([survivor], offered("rebuild", readyz(survivor)))
    survivor.wait_until_ready()
    code = offered("follow", readyz(lost.start(wait=False)))
    command = re.search("'swiftwater (add-server .*?)'", readyz(lost)())[1]
    restart([lost], code)
    logs(lost, "an administrator must run")
    etcd.swiftwater("--endpoints", survivor.endpoint, "--user=root:secret", *command.split(), status=0)
    lost.ctl_flags = ["--user=root:secret"]
    assert value(lost.wait_until_ready()) == "v"


def test_a_restored_backup_is_followed_with_the_same_settings():
    with Cluster(failover=True) as cluster:
        cluster.cli("set", "k", "saved")
        cluster.cli("backup", "monday.backup")
        cluster.cli("set", "k", "later")
        cluster.kill()
        first = cluster["n2"]
        first.data.rename(cluster.directory / "old")
        words = ["restore", "monday.backup", "--data-dir", first.data, "--name", first.name, "--advertise", first.endpoint]
        printed = cluster.swiftwater(*words, status=0).stdout
        restart(cluster.members, offered("follow", lambda: printed))
        cluster.wait_until_ready()
        assert [cluster.cli("get", "k", at=[member]).strip() for member in cluster.members] == ["saved"] * 3
        assert len(cluster.json("members")["members"]) == 3


def test_etcds_own_files_are_rebuilt_when_a_voter_is_lost(etcd):
    survivor, lost = members = etcd.cluster(2, FLAGS, real=True)
    put(survivor, "v")
    kill(members)
    restart([survivor], offered("rebuild", readyz(survivor.start(wait=False))))
    assert value(survivor.wait_until_ready()) == "v" and survivor.json("get", "k")["header"]["revision"] > 1_000_000
    restart([lost], offered("follow", survivor.log))
    assert value(lost.wait_until_ready()) == "v"


def damaged_alone(member):
    """Returns the code that the member logs before it exits."""
    put(member.start(), "saved")
    put(member, "rotten", key="other")
    put(member, "last", key="other")
    member.kill()
    damage(member, b"rotten")
    assert member.start(wait=False).wait_for_exit() != 0
    return offered("rebuild", member.log)


def killed_everywhere(etcd, member, code, pattern):
    """Kills the member before each file operation of its recovery. The next start must finish it."""
    output(etcd.run("cc", "-shared", "-fPIC", "-o", "kill_at.so", Path(__file__).with_name("kill_at.c")))
    original = member.data.rename(etcd.directory / "original")
    for count in itertools.count(1):
        copy(etcd, original, member.data)
        restart([member], code, LD_PRELOAD=etcd.directory / "kill_at.so", KILL_AT=count, KILL_IN=f"{member.data}/{pattern}")
        eventually(lambda: not member.is_running or http_get(f"{member.client_url}/readyz")[0] == 200, "the member serves or dies")
        is_done = member.is_running
        member.kill()
        assert member.child.returncode == -signal.SIGKILL
        restart([member], code, KILL_AT=0)
        yield value(member.wait_until_ready())
        member.kill()
        [folder] = member.data.glob("removed-*")
        assert any(folder.rglob("segment-*")) and not (member.data / ".rebuilt").exists(), count
        if is_done:
            assert count > 8
            return
        shutil.rmtree(member.data)


def test_a_rebuild_survives_a_kill_at_each_step(etcd):
    member = etcd.member(flags=FLAGS)
    code = damaged_alone(member)
    assert set(killed_everywhere(etcd, member, code, "@(.rebuilt*|setting-aside|removed-*|member|member/snap*)")) == {"saved"}
    assert_keeps_etcd_out(member)


def test_a_follower_survives_a_kill_at_each_step(etcd):
    survivor, lost = etcd.cluster(2, FLAGS, failover=True)
    lost.kill()
    survivor.flags["force-new-cluster"] = "true"
    survivor.stop()
    put(survivor.start(), "forced")
    code = offered("follow", readyz(lost.start(wait=False)))
    lost.stop()
    for found in killed_everywhere(etcd, lost, code, "@(.following*|setting-aside|removed-*|member)"):
        assert found == "forced"
        etcd.swiftwater("--endpoints", survivor.endpoint, "remove-server", lost.name, status=0)
        members = ["--endpoints", survivor.endpoint, "--output=json", "members"]
        eventually(lambda words=members: len(json.loads(etcd.swiftwater(*words).stdout)["members"]) == 1, "the name is free")

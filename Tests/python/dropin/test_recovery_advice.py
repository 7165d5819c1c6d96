"""The wiring of the advice around the recovery codes. Each test follows what is printed. The simulator's disasters test the rules."""

import re

import pytest
from etcd_rig import http_get
from expect import eventually
from members import Cluster, Daemon
from recovery_steps import follow, keys, offered_step, printed, rebuild, restart_with, voters, write
from switch_steps import kill
from wrong_clock import WrongClock

pytestmark = [pytest.mark.suite(seconds=120, slow=True), pytest.mark.cluster(failover=True)]


def readyz(member):
    member.assert_running()
    return http_get(f"http://{member.endpoint}/readyz")[1]


def test_a_stranger_at_a_lost_address_is_a_silent_voter(cluster):
    survivor, *lost = cluster.members
    write(cluster, "production", cluster.members)
    kill(lost)
    stranger = Daemon(cluster, "staging", endpoint=lost[0].endpoint).start().wait_until_ready()
    write(cluster, "staging", [stranger])
    offered_step(cluster, "rebuild", [survivor], at=[survivor])
    health = printed(cluster, [survivor], "health")
    assert health.startswith("down") and "not serving" not in health and "follow-" not in health + readyz(survivor), health
    assert rebuild(cluster, at=[survivor]) is survivor
    assert [keys(cluster, survivor), keys(cluster, stranger)] == [["production"], ["staging"]]
    cluster.cli("health", at=[stranger])


def test_a_mistyped_code_is_named_and_rebuilds_nothing(cluster):
    survivor, *lost = cluster.members
    write(cluster, "k", cluster.members)
    kill(lost)
    _, code = offered_step(cluster, "rebuild", [survivor])
    digit = len("rebuild-")
    for typo in code[:digit] + ("1" if code[digit] == "0" else "0") + code[digit + 1:], code[:-1]:
        restart_with(survivor, typo)
        eventually(lambda: "is not on offer" in readyz(survivor), f"{typo} is turned down", pause=0.2)
        assert re.search(rf"{typo}\b", printed(cluster))
        assert not list(survivor.data.glob("removed-*"))
    assert keys(cluster, rebuild(cluster)) == ["k"]


def test_an_unmounted_archive_may_hold_more(tmp_path):
    archive = tmp_path / "archive"
    archive.mkdir()
    with Cluster(flags=["--archive", archive.as_uri(), "--archive-interval", "100ms"], failover=True) as cluster:
        survivor, *lost = cluster.members
        write(cluster, "early", cluster.members)
        survivor.stop()
        revision = write(cluster, "late", lost)
        eventually(lambda: any(path.name.split("-")[4:5] == [str(revision)] for path in archive.glob("*/*/*")), "the write is archived")
        kill(lost)
        volume = archive.rename(tmp_path / "volume")

        def assert_warns():
            offered_step(cluster, "rebuild", [survivor.start()])
            text = printed(cluster)
            assert "may hold more" in text and "up to date" not in text, text
            survivor.stop()
        assert_warns()
        archive.mkdir(exist_ok=True)
        assert_warns()
        volume.replace(archive)
        offered_step(cluster, "rebuild", [survivor.start()])
        assert "may hold more" not in printed(cluster)
        assert keys(cluster, rebuild(cluster)) == ["early", "late"]


@pytest.mark.cluster(members=1, failover=True)
def test_a_promoted_standby_survives_the_loss_of_its_first_voter(cluster):
    standby = [cluster.newcomer() for _ in range(3)]
    for member in standby:
        member.flags.append("--learner")
        member.start().wait_until_ready()
    write(cluster, "k", cluster.members)
    cluster.members.pop(0).kill()
    first = rebuild(cluster)
    others = [member for member in standby if member is not first]
    follow(cluster, others)

    def promotions():
        found = set(re.findall(r"'swiftwater (set-member \S+ --voter)'", printed(cluster)))
        return len(found) == len(others) and found
    for command in eventually(promotions, "status prints the promotions", pause=0.2):
        cluster.cli(*command.split())
    eventually(lambda: voters(cluster, first) == [member.name for member in standby], "all members vote")
    eventually(lambda: "--voter" not in printed(cluster), "no promotion is left")
    write(cluster, "promoted", standby)
    first.kill()
    write(cluster, "survived", others)
    assert keys(cluster, others[0]) == ["k", "promoted", "survived"]


def test_a_survivor_with_a_slow_clock_still_holds_the_old_members(cluster):
    survivor, *others = cluster.members
    write(cluster, "early", cluster.members)
    cluster.kill()
    survivor.env |= WrongClock(cluster, seconds=-3600).env
    _, code = offered_step(cluster, "rebuild", [survivor.start()])
    assert "clock" in printed(cluster).partition(code)[0]
    write(cluster, "rebuilt", [rebuild(cluster)])
    for member in others:
        member.start()
    for member in others:
        eventually(lambda member=member: "this member is held" in readyz(member), f"{member.name} is held", pause=0.2)
    follow(cluster, others)
    assert [keys(cluster, member) for member in cluster.members] == [["early", "rebuilt"]] * 3

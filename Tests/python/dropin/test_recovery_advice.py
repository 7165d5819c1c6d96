"""The wiring of the advice around the recovery codes. Each test follows what is printed. The simulator's disasters test the rules."""

import re
import shutil

import pytest
from etcd_rig import http_get
from expect import eventually
from members import Cluster, Daemon
from recovery_steps import follow, keys, offered_step, printed, rebuild, restart_with, voters, write
from switch_steps import kill
from tls import SecureCluster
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


def test_two_forced_survivors_are_rivals_until_one_is_chosen(cluster):
    *survivors, _ = cluster.members
    write(cluster, "before", cluster.members)
    cluster.kill()
    for member in survivors:
        member.flags.append("--force-new-cluster")
        member.start().wait_until_ready().stop()
        member.flags.pop()
    for member in survivors:
        write(cluster, member.name, [member.start().wait_until_ready()])
    for member in survivors:
        eventually(lambda member=member: "Or instead" in printed(cluster, [member], "health"), "the choice is offered", pause=0.2)
        assert re.search(r"Back up both .* \(revision \d+ on n\d.* \(revision \d+ on n\d", printed(cluster, [member], "health"))
    [loser], code = offered_step(cluster, "follow", survivors, at=survivors)
    [winner] = set(survivors) - {loser}
    restart_with(loser, code).wait_until_ready()
    assert keys(cluster, loser) == ["before", winner.name]
    eventually(lambda: "rival" not in printed(cluster, survivors, "health"), "the alarm ends", pause=0.2)


def test_one_remedy_names_held_and_empty_members(cluster):
    survivor, held, empty = cluster.members
    write(cluster, "k", cluster.members)
    kill([held, empty])
    shutil.rmtree(empty.data)
    assert rebuild(cluster) is survivor
    held.start()
    # An old member that has yet to find its successor would refuse the empty one.
    eventually(lambda: "this member is held" in readyz(held), "n2 is held", pause=0.2)
    empty.start()
    eventually(lambda: "restart n2, n3 with" in printed(cluster), "the remedy names both", pause=0.2)
    assert printed(cluster).count("Remedy") == 1
    follow(cluster, [held, empty])
    assert [keys(cluster, member) for member in cluster.members] == [["k"]] * 3


def test_a_replaced_disk_is_not_to_be_started(cluster):
    *others, emptied = cluster.members
    emptied.kill()
    shutil.rmtree(emptied.data)
    assert emptied.start().wait_for_exit() != 0
    command = eventually(lambda: re.search("'swiftwater (remove-server n3)'", printed(cluster, others, "health")), "the step is printed")[1]
    assert "Start n3" not in printed(cluster, others, "health")
    cluster.cli(*command.split(), at=others)
    emptied.kill()
    assert Daemon(cluster, "n3", endpoint=emptied.endpoint, flags=["--join", others[0].endpoint]).start().wait_until_ready()
    eventually(lambda: printed(cluster, others, "health").startswith("healthy"), "the cluster is whole")


def test_a_revoked_member_fails_in_tls_on_both_sides():
    with SecureCluster(failover=True) as cluster:
        *pair, lost = cluster.members
        lost.kill()
        cluster.certificates.make("revoke", "n2")

        def is_told():
            text = printed(cluster, pair, "health")
            return "n1 refuses TLS" in text and "n2 refuses TLS (its certificate is revoked)" in text and text
        text = eventually(is_told, "both members name TLS", pause=0.2)
        assert "TLS fails between n1 and n2" in text and "rebuild-" not in text, text

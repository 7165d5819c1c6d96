"""A restore gives one cluster with the snapshot's data, and members that it leaves behind say so."""

import re
import shutil

import pytest
from etcd_rig import PATIENT, output
from switch_steps import (ERASING, FLAGS, LAX, MISMATCH, REMOVED, add_again, kill, logs, put, refusal, remove, restore, switched, tool,
                          value)

pytestmark = pytest.mark.suite(slow=True, seconds=80, io_threads=2)


def save(member, text):
    put(member, text)
    member.ctl("snapshot", "save", f"{text}.db")
    put(member, "a mistake")


@pytest.mark.main_path
def test_members_restored_one_by_one_serve_the_snapshot_each_time(etcd):
    first, second, third = members = switched(etcd, 3)
    save(first, "good")
    for _ in range(2):
        first.kill()
        restore(first, "good.db", members)
        logs(first.start(wait=False), f"{second.name} at {second.peer_url} (not restored)")
        assert value(second) == "a mistake"
        second.kill()
        restore(second, "good.db", members)
        assert value(second.start()) == value(first) == "good"
        logs(third, MISMATCH)
        third.kill()
        restore(third, "good.db", members)
        assert value(third.start()) == "good"
        assert not [line for line in ERASING for member in members if line in member.log()]
        put(first, "a mistake")


def test_a_member_restored_from_another_snapshot_waits_and_names_both(etcd):
    [source] = etcd.cluster(1, FLAGS)
    save(source, "older")
    save(source, "newer")
    source.kill()
    odd, *others = members = etcd.founders(3, LAX)
    etcd.restore("newer.db", members)
    restore(odd, "older.db", members)
    assert value(etcd.start(others)[0]) == "newer"
    logs(odd.start(wait=False), "restored to revision 4, with another snapshot")
    assert "restored to revision 2" in odd.log() and (odd.data / "member/snap/db").is_file()


def test_a_founder_restored_alone_is_not_overwritten_by_its_old_peers(etcd):
    """kubeadm's first node has these flags."""
    [first] = switched(etcd, 1, LAX | PATIENT)
    others = [add_again(etcd.member(name, LAX | PATIENT), to=[first]) for name in ("second", "third")]
    save(first, "good")
    first.kill()
    etcd.restore("good.db", [first])
    first.start()
    for other in others:
        logs(other, "belongs to cluster")
        assert MISMATCH not in other.log()
    assert value(first) == "good"


def test_our_restore_on_every_member_is_refused(etcd):
    members = etcd.cluster(3, LAX)
    save(members[0], "good")
    kill(members)
    for member in members:
        shutil.rmtree(member.data)
        output(tool(etcd, "restore", "good.db", "--data-dir", member.data, "--name", member.name, "--advertise", member.peer_url[7:]))
        assert "would give separate clusters" in refusal(member)
    members[0].arguments = ["--force-new-cluster"]
    members[0].start().kill()
    members[0].arguments = []
    assert value(members[0].start()) == "good"
    members[0].kill()
    shutil.rmtree(members[0].data)
    shutil.rmtree(members[1].data)
    code = re.search(r"follow-\w+", members[2].log())[0]
    for member in members:
        member.env = {"SWIFTWATER_RECOVERY_CHOICE": code}
    assert [value(member) for member in etcd.start(members)] == ["good"] * 3


def test_a_member_removed_before_the_switch_says_so(etcd):
    *others, gone = etcd.cluster(3, LAX, real=True)
    gone.kill()
    remove(gone, others[0].wait_until_ready())
    kill(others)
    etcd.start(others)
    gone.start(wait=False).wait_for_exit()
    assert REMOVED in gone.log()


@pytest.mark.parametrize("real", [False, True], ids=["our files", "etcd's files"])
def test_only_a_restored_quorum_makes_installers_erase_a_member(etcd, real):
    *others, last = members = etcd.cluster(3, LAX, real=real)
    save(last, "good")
    kill(members)
    for member in others:
        shutil.rmtree(member.data)
    put(etcd.start(others)[0], "in a cluster that began empty")
    last.start(wait=False)
    for member in others:
        logs(last, f"{member.peer_url} (it has no copy" if real else f"{member.peer_url} is member")
    assert not [line for line in ERASING if line in last.log()]
    kill(others)
    for member in others:
        restore(member, "good.db", members)
    etcd.start(others)
    logs(last, MISMATCH)

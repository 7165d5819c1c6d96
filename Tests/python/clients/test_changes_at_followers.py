"""A follower passes changes of members and of leadership on, for an administrator only, however the members are connected."""

import etcd_rig
import httpx
import pytest
import python_package
from expect import eventually
from members import Cluster
from tls import SecureCluster

sw = python_package.load()


def check_changes(endpoints, **options):
    """The first endpoint is a follower's."""
    with (sw.Client(endpoints[0], user="root", password="secret", **options) as root,
          sw.Client(endpoints[0], user="guest", password="secret", **options) as guest):
        own, other = (next(each for each in root.members.list() if each.address == endpoint) for endpoint in endpoints)
        for name in "root", "guest":
            root.users.add(name, "secret")
        root.users.grant("root", "root")
        root.users.set_authentication(True)
        changes = [lambda db: db.members.add(other.name, other.address), lambda db: db.members.demote(other.name),
                   lambda db: db.members.promote(other.name), lambda db: db.members.remove(other.name),
                   lambda db: db.members.transfer_leadership(own.name), lambda db: db.members.set_priority(own.name, 9)]
        with pytest.raises(sw.Refused, match="not a member"):
            root.members.transfer_leadership("nobody")
        for change in changes:
            with pytest.raises(sw.Refused, match="permission denied"):
                change(guest)
            change(root)
        eventually(lambda: [each.name for each in root.members.list() if each.is_leader] == [own.name], "the follower leads")
        assert other not in root.members.list()
        assert [each.name for each in root.members.list() if each.priority == 9] == [own.name]


@pytest.mark.main_path
def test_with_tokens_in_plain_text(cluster):
    check_changes([member.endpoint for member in cluster.followers()])


def test_with_tls():
    with SecureCluster() as cluster:
        ca, cert, key = cluster.cli_flags[1::2]
        check_changes([member.endpoint for member in cluster.followers()], ca=ca, cert=cert, key=key)


def test_with_peer_listeners(etcd):
    members = etcd.cluster(3)
    leader = etcd_rig.leader(members)
    check_changes([member.endpoint for member in members if member is not leader])


def test_a_follower_removes_itself_over_json_and_answers_not_leader_once_it_has_none():
    def post(member, call, name):
        return httpx.post(f"http://{member.endpoint}/v1/cluster/{call}", json={"name": name}, timeout=60).json().get("status")

    with Cluster() as cluster:
        leaving, staying = cluster.followers()
        assert post(leaving, "remove-server", leaving.name) == "OK"
        cluster.leader().kill()
        eventually(lambda: post(staying, "transfer-leadership", staying.name) == "NOT_LEADER", "it cannot pass the call on")

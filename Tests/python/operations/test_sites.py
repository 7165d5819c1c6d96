"""set-member, priorities, demotions, and the planned move of docs/operate/sites.md."""

import os
import re

import grpc
import httpx
import pytest
from etcd_rig import ETCD_BIN
from expect import eventually
from manual_pages import blocks, page
from members import Cluster, Daemon
from rig import free_address
from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc

pytestmark = pytest.mark.suite(seconds=40, io_threads=2)


def listed(cluster, field):
    return {member["name"]: member.get(field) for member in cluster.json("members", at=[cluster.leader()])["members"]}


def voters(cluster):
    return sorted(name for name, standing in listed(cluster, "standing").items() if standing != "learner")


def etcdctl(cluster, *words):
    return cluster.run(ETCD_BIN / "etcdctl", "--endpoints", cluster.leader().endpoint, "--command-timeout=30s", *words)


@pytest.mark.main_path
def test_the_preferred_member_leads_and_a_transfer_away_from_it_says_how_to_last(cluster):
    preferred, other = cluster.followers()
    assert "priority" not in (cluster.cli("members") + cluster.cli("--output", "json", "members")).lower()
    assert cluster.cli("set-member", preferred.name, "--priority", "7", at=[other]) == "OK\n"
    eventually(lambda: cluster.leader() is preferred, "the preferred member leads")
    assert re.search(rf"PRIORITY\n(.*\n)*{preferred.name} .* 7  leader", cluster.cli("members", at=[preferred]))

    done = cluster.try_cli("transfer-leadership", other.name, status=0)
    assert done.stdout == "OK\n" and f"{other.name} leads for only 5 minutes" in done.stderr
    assert "already leads, but" in cluster.json("transfer-leadership", other.name)["message"]
    cluster.cli(*done.stderr.split(": swiftwater ")[1].split())
    assert listed(cluster, "priority")[other.name] == 7
    assert cluster.try_cli("transfer-leadership", other.name, status=0).stderr == ""


@pytest.mark.cluster(members=1)
def test_bad_requests_are_refused(cluster):
    assert "n1 is the last voter" in cluster.try_cli("set-member", "n1", "--learner", status=2).stderr
    assert "'n9' is not a member" in cluster.try_cli("set-member", "n9", "--voter", status=2).stderr
    for fields, problem in [({"name": "n1", "priority": 256}, "0 to 255"), ({"name": "n1"}, "priority"), ({"voter": True}, "name")]:
        answer = httpx.post(f"http://{cluster[0].endpoint}/v1/cluster/set-member", json=fields, timeout=60)
        assert answer.status_code == 400 and problem in answer.json()["message"]
        with cluster[0].channel() as channel, pytest.raises(grpc.RpcError, match=f"(?s)INVALID_ARGUMENT.*{problem}"):
            cluster_pb2_grpc.ClusterStub(channel).SetMember(cluster_pb2.SetMemberRequest(**fields), timeout=60)
    assert listed(cluster, "priority") == {"n1": None}


def test_a_demoted_leader_is_a_healthy_learner_that_etcdctl_can_promote(cluster):
    demoted = cluster.leader()
    answer = httpx.post(f"http://{demoted.endpoint}/v1/cluster/set-member", json={"name": demoted.name, "voter": False}, timeout=60)
    assert answer.json()["status"] == "OK"
    eventually(lambda: re.search(rf"{demoted.name} .* learner .* lag 0.00 s\n(.*\n)*healthy", cluster.cli("status")), "it is healthy")
    (row,) = [line for line in etcdctl(cluster, "member", "list").stdout.splitlines() if line.endswith("true")]
    assert f", {demoted.name}, " in row

    demoted.kill()
    cluster.cli("set", "missed", "by the learner", at=cluster.running)
    eventually(lambda: re.search(rf"{demoted.name} .* unreachable: .*; lag [1-9]", cluster.cli("status")), "its lag grows")
    cluster.start()
    eventually(lambda: etcdctl(cluster, "member", "promote", row.split(",")[0]).returncode == 0, "it is promoted")
    eventually(lambda: all(listed(cluster, "voter").values()), "it votes")


@pytest.mark.parametrize("way", ["initial-cluster", "join", "auto"])
def test_a_demoted_member_stays_a_learner_when_it_restarts(way):
    with Cluster(members=2, flags=["--bootstrap", "auto"] if way == "auto" else []) as cluster:
        member = cluster.newcomer() if way == "join" else cluster.followers()[0]
        cluster.start()
        eventually(lambda: listed(cluster, "voter").get(member.name), "it votes")
        cluster.cli("set-member", member.name, "--learner")
        remaining = voters(cluster)
        # A member that has moved asks the leader to add it again.
        for address in [member.endpoint] + ([] if way == "auto" else [free_address()]):
            member.kill()
            member.endpoint = address
            member.flags += ["--advertise", address]
            cluster.start()
            eventually(lambda address=address: listed(cluster, "address")[member.name] == address, "the leader knows its address")
            cluster.cli("set", "after", "the restart", at=[member])
            assert voters(cluster) == remaining and member.name not in remaining


@pytest.mark.cluster(members=2)
def test_replace_server_passes_the_priority_on(cluster):
    cluster.cli("set-member", "n2", "--priority", "3")
    newcomer = cluster.newcomer()
    newcomer.flags.append("--learner")
    cluster.start().cli("replace-server", "n2", newcomer.endpoint)
    assert listed(cluster, "priority") == {"n1": 0, "n3": 3}


def test_the_planned_move_of_the_manual_there_and_back():
    cluster = Cluster(members=0)
    cluster.members = [Daemon(cluster, f"{site}{n}", cluster.flags) for site in "ab" for n in (1, 2, 3)]
    founders = ",".join(f"{member.name}={member.endpoint}" for member in cluster.members[:3])
    for member in cluster.members:
        member.flags += ["--initial-cluster", founders] if member.name < "b" else ["--join", cluster[0].endpoint, "--learner"]
    with cluster:
        eventually(lambda: cluster.cli("status").count("lag 0.00 s") == 3, "the learners have caught up")
        (cluster.directory / "move.sh").write_text(blocks(page("operate/sites"), "sh")[0])
        env = {"PATH": f"{cluster.binaries}:{os.environ['PATH']}", "SWIFTWATER_ENDPOINTS": ",".join(cluster.endpoints)}
        for old, new in "ab", "ba":
            cluster.cli("set", "site", old)
            cluster.run("sh", "move.sh", old, new, env=env, status=0)
            assert voters(cluster) == [f"{new}1", f"{new}2", f"{new}3"] and cluster.leader().name.startswith(new)
            assert cluster.cli("get", "site", at=[cluster[f"{new}3"]]) == f"{old}\n"
            eventually(lambda: cluster.cli("health").startswith("healthy"), "the cluster is healthy")

"""With users on, a certificate that may serve is not enough to become a member on a shared port."""

import re
import shutil

import pytest
from expect import eventually
from members import Daemon
from tls import SecureCluster

pytestmark = pytest.mark.suite(seconds=20)
AUTO = ["--bootstrap", "auto"]


def enable_users(cluster):
    for words in "set secret v", "user add root --no-password", "user grant root root", "auth enable":
        cluster.cli(*words.split())


def newcomer(cluster, name, *flags):
    cluster.certificates.member(name)
    member = Daemon(cluster, name, [*cluster.flags, *cluster.certificates.flags(name), *flags])
    member.credentials = cluster[0].credentials
    return member


def names(cluster):
    return sorted(member.name for member in cluster.leader().status().members)


def admit(cluster, member):
    """Runs the command that the waiting member logs."""
    command = eventually(lambda: re.search(r"must run: swiftwater (add-server .*?:\d+)", member.log()), "it names the step")[1]
    assert member.name not in names(cluster)
    assert cluster.swiftwater("--endpoints", cluster[0].endpoint, *cluster.certificates.flags(member.name), "get", "secret").returncode
    cluster.cli("--timeout", "60s", *command.split())
    member.wait_until_ready()


@pytest.mark.parametrize("is_automatic", [False, True])
def test_a_deleted_user_and_a_removed_member_need_an_administrator(is_automatic):
    with SecureCluster(1, AUTO if is_automatic else [], client="root") as cluster:
        enable_users(cluster)
        cluster.cli("user", "add", "ann", "--no-password")
        cluster.cli("user", "delete", "ann")
        ann = newcomer(cluster, "ann")
        listed = f"n1={cluster[0].endpoint},ann={ann.endpoint}"
        ann.flags += ["--initial-cluster", listed] if is_automatic else ["--join", cluster[0].endpoint, "--learner"]
        admit(cluster, ann.start())
        assert ("learner" in cluster.cli("members")) != is_automatic
        cluster.cli("remove-server", "ann")
        ann.kill()
        shutil.rmtree(ann.data)
        admit(cluster, ann.start())


def test_a_listed_member_joins_and_replaces_itself():
    with SecureCluster(3, AUTO, client="root", failover=True) as cluster:
        enable_users(cluster)
        lost = cluster.followers()[0]
        for is_removed in False, True:
            lost.kill()
            shutil.rmtree(lost.data)
            if is_removed:
                cluster.cli("--timeout", "60s", "remove-server", lost.name)
            lost.start().wait_until_ready()
            assert cluster.cli("get", "secret", at=[lost]) == "v\n" and names(cluster) == ["n1", "n2", "n3"]


def test_replace_server_admits_the_new_member():
    with SecureCluster(1, client="root") as cluster:
        enable_users(cluster)
        cluster.members.append(heir := newcomer(cluster, "n2", "--join", cluster[0].endpoint).start())
        eventually(lambda: "an administrator must run" in heir.log(), "it waits")
        cluster.cli("--timeout", "60s", "replace-server", "n1", heir.endpoint, at=cluster.members[:1])
        eventually(lambda: [member.name for member in heir.status().members] == ["n2"], "n2 is alone")

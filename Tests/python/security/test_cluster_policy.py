"""Members compare their access settings, and a client's certificate does not make a member."""

import json
import re

import pytest
from etcd_rig import NativeMember
from expect import eventually
from installer_pki import authority, enable_users

pytestmark = pytest.mark.suite(seconds=15)


class Site:
    """Members under their own name, with TLS. Without `peers`, the authority of their peer listeners, they have a shared port."""

    def __init__(self, etcd):
        self.etcd, self.clients, self.peers = etcd, authority(etcd.directory), None
        self.root = self.clients.issue("root")

    def member(self, name, *flags):
        member = NativeMember(self.etcd, name, "https", "https")
        member.arguments = ["--name", name, "--data-dir", member.data, *self.clients.issue(name).for_swiftwater, *flags]
        if self.peers:
            member.arguments += [f"--listen-client={member.client_url}", f"--listen-peer={member.peer_url}"]
            member.arguments += [flag.replace("--", "--peer-", 1) for flag in self.peers.issue(f"{name}-peer", name).for_swiftwater]
        else:
            member.peer_url = member.client_url
            member.arguments += [f"--listen={member.client_url}"]
        member.ctl_flags = self.root.for_etcdctl
        return member

    def cli(self, member, *words, **options):
        return self.etcd.swiftwater("--endpoints", member.endpoint, *self.root.for_swiftwater, "--timeout=60s", *words, **options)

    def wait_for_health(self, member, level, *facts):
        def says():
            report = json.loads(self.cli(member, "--output=json", "health").stdout)
            return report["level"] == level and all(fact in report["reason"] for fact in facts)

        eventually(says, f"health is {level}: {facts}", pause=0.1)

    def admit(self, member, through):
        """Runs the command that the waiting member logs."""
        command = eventually(lambda: re.search(r"must run: swiftwater (add-server .*?:\d+)", member.log()), "it names the step")[1]
        assert member.name not in names(through)
        self.cli(through, *command.split(), status=0)


def names(member):
    return sorted(each["name"] for each in member.json("member", "list")["members"])


def test_health_names_each_setting_that_a_member_lacks_or_that_has_no_effect(etcd):
    site = Site(etcd)
    site.peers = site.clients
    strict = [
        f"--crl={site.clients.revoke('clients')}",
        f"--peer-crl={site.clients.revoke('peers')}",
        "--require-client-cert",
        "--client-allowed-names=root",
        "--peer-allowed-names=n1,n2",
        "--audit-log=audit",
    ]
    first = site.member("n1", *strict).start()
    second = site.member("n2", "--learner", "--join", first.peer_url).start()
    site.wait_for_health(first, "degraded", *(flag.split("=")[0] for flag in strict), "--crl is set on n1, but missing on n2")
    second.stop()
    second.arguments += strict
    second.start()
    site.wait_for_health(first, "healthy")
    for issuer, level, facts in [
        (authority(etcd.directory, "other"), "degraded", ["issued --crl on n1 and n2", "issued --peer-crl"]),
        (site.clients, "healthy", []),
    ]:
        issuer.revoke("clients")
        issuer.revoke("peers")
        site.wait_for_health(first, level, *facts)


@pytest.mark.parametrize("peers", ["shared port", "same authority", "intermediate", "allow list", "own authority"])
def test_a_new_member_needs_an_administrator_where_a_client_could_pose_as_one(etcd, peers):
    site = Site(etcd)
    site.peers = {
        "shared port": None,
        "intermediate": site.clients.issue("middle", is_ca=True),
        "own authority": authority(etcd.directory, "peers"),
    }.get(peers, site.clients)
    flags = ["--election-timeout=3s", *(["--peer-allowed-names=n1,n2,app"] if peers == "allow list" else [])]
    first = site.member("n1", *flags).start()
    enable_users(first)
    # An existing member stays one when a user gets its name.
    first.ctl("user", "add", "n1", "--no-password")
    app, second = (site.member(name, *flags, "--join", first.peer_url).start(wait=False) for name in ("app", "n2"))
    if peers not in ("allow list", "own authority"):
        site.admit(second, through=first)
    assert "42" in second.wait_until_ready().ctl("get", "secret")
    eventually(lambda: ("permission" if site.peers else "names a user") in app.log(), "the user learns why it cannot join")
    if not site.peers:
        assert "is a user" in site.cli(first, "add-server", "app", app.endpoint).stderr
    assert names(first) == ["n1", "n2"]


def test_an_unlisted_name_needs_an_administrator_under_bootstrap_auto(etcd):
    site = Site(etcd)
    site.peers = site.clients
    first, second = (site.member(name, "--bootstrap=auto") for name in ("n1", "n2"))
    first.arguments += [f"--initial-peer-urls=n1={first.peer_url}"]
    second.arguments += [f"--initial-peer-urls=n1={first.peer_url},n2={second.peer_url}"]
    enable_users(first.start())
    site.admit(second.start(wait=False), through=first)
    assert "42" in second.wait_until_ready().ctl("get", "secret")

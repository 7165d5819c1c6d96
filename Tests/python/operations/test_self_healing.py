"""Follows docs/start/cloud.md on isolated hosts, and replaces them as an autoscaling group does."""

import json
import re
import shutil
import sys
from pathlib import Path

import pytest
from expect import eventually
from isolated_hosts import Host
from manual_pages import blocks, page
from python_package import SOURCE

pytestmark = pytest.mark.suite(slow=True, seconds=260, needs_root=True)
SECRETS, FIRST_BOOT, FOUNDER, CONNECT = blocks(page("start/cloud"), "sh")
# The test runs the unit's command itself.
NO_SYSTEMD = "systemctl() { :; }\n"


class Group:
    def __init__(self, etcd):
        self.rig, self.hosts, self.launched = etcd, [], 0
        self.archive = etcd.directory / "archive"
        self.archive.mkdir()
        self.env = {"PATH": f"{etcd.binaries}:/usr/bin:/bin", "XDG_CONFIG_HOME": etcd.directory}
        self.workstation = self.machine("workstation", 250)
        self.workstation.connect(self.workstation)
        self.shell(self.workstation, SECRETS)

    def machine(self, name, number):
        host = Host(self.rig, name, number)
        (host.root / "etc/host.conf").write_text("multi on\n")
        return host

    def shell(self, host, script, status=0):
        prelude = f"cd {self.rig.directory}; hostname {host.name}\n{NO_SYSTEMD}"
        return self.rig.run(*host.prefix, "unshare", "--uts", "bash", "-ec", prelude + script, env=self.env, status=status).stdout

    def cli(self, words):
        return self.shell(self.workstation, f"{CONNECT.splitlines()[0]}\nswiftwater {words}", status=None)

    def publish(self):
        """The group's name lists every host, ready or not."""
        lines = "".join(f"{host.address} {host.name}.ec2.internal {host.name}\n{host.address} db.example.net\n" for host in self.hosts)
        for host in [self.workstation, *self.hosts]:
            (draft := host.root / "etc/hosts.new").write_text(lines)
            draft.rename(host.root / "etc/hosts")

    def launch(self, address=None):
        self.launched += 1
        host = self.machine(f"host{self.launched}", address.rpartition(".")[2] if address else self.launched)
        host.connect(self.workstation)
        self.hosts.append(host)
        self.publish()
        (settings := host.root / "etc/swiftwater").mkdir()
        for name in "ca.crt", "group.crt", "group.key", "peer-secret", "root-password":
            shutil.copy(self.rig.directory / "certs" / name, settings)
        self.shell(host, re.sub(r"^archive=.*", f"archive=file://{self.archive}", FIRST_BOOT))
        host.daemon = self.rig.spawn(
            host.name, *host.prefix, self.rig.binaries / "swiftwaterd", "--config", "/etc/swiftwater/swiftwater.yaml")
        return host

    def terminate(self, host):
        """Its peers get no reset."""
        host.ip("link delete lan")
        host.daemon.kill()
        self.hosts.remove(host)
        self.publish()
        # A cloud network knows at once where an address has gone.
        for other in [self.workstation, *self.hosts]:
            other.ip("neighbour flush all")

    def voters(self):
        listed = json.loads(self.cli("--output json members") or "{}").get("members", [])
        return sorted(member["name"] for member in listed if member["voter"])

    def wait_for_voters(self):
        wanted = sorted(host.name for host in self.hosts)
        eventually(lambda: self.voters() == wanted, f"the voters are {wanted}", seconds=150, pause=1)


def says(host, text):
    return eventually(lambda: host.daemon.assert_running() or re.search(text, host.daemon.log()), f"{host.name} logs '{text}'")


def replace_hosts(group):
    for order in ["same address", "launch first", "same address", "terminate first", "same address", "launch first"]:
        old = group.hosts[0]
        if order == "launch first":
            group.launch()
            group.wait_for_voters()
        group.terminate(old)
        if order != "launch first":
            group.launch(old.address if order == "same address" else None)
        group.wait_for_voters()
        yield


@pytest.mark.timeout(900)
def test_a_group_outlives_its_hosts_and_is_restored_when_all_are_lost(etcd):
    group = Group(etcd)
    founder, second, _ = [group.launch() for _ in range(3)]
    says(second, "It never founds one")
    group.shell(founder, FOUNDER)
    founder.daemon.stop()
    founder.daemon.start()
    for host in group.hosts:
        says(host, "ready to serve")
    assert "healthy" in group.shell(group.workstation, CONNECT).lower()

    progress = etcd.directory / "progress"
    progress.touch()
    clients = etcd.spawn(
        "clients", *group.workstation.prefix, sys.executable, Path(__file__).with_name("group_clients.py"), etcd.directory,
        env={"PYTHONPATH": SOURCE})

    def wait_for_clients():
        seen = len(progress.read_text())
        eventually(lambda: clients.assert_running() or len(set(progress.read_text()[seen:])) == 4, "every client makes progress")

    wait_for_clients()
    for _ in replace_hosts(group):
        wait_for_clients()
    (etcd.directory / "stop").touch()
    assert clients.wait_for_exit() == 0, clients.log()
    assert group.voters() == ["host7", "host8", "host9"]
    assert "healthy" in group.cli("health").lower()

    written = group.cli("keys written/")
    assert len(written.splitlines()) >= json.loads((etcd.directory / "acknowledged").read_text()) > 0
    # A leader that stops uploads the rest of its log.
    for host in group.hosts:
        assert host.daemon.stop() == 0
    for host in list(group.hosts):
        group.terminate(host)
    first, *_ = [group.launch() for _ in range(3)]
    command = says(first, r"run there: (swiftwater restore .*--advertise \S+)")[1]
    first.daemon.stop()
    group.shell(first, command)
    first.daemon.start()
    for host in group.hosts:
        says(host, "ready to serve")
    group.shell(group.workstation, CONNECT)
    group.wait_for_voters()
    assert group.cli("keys written/") == written

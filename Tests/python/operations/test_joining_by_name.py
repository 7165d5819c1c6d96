"""`--join` and `--voters` under `--bootstrap auto`. The simulator's replaced installations test the rules."""

import json
import re

import pytest
from expect import eventually
from installer_pki import authority
from rig import free_address

pytestmark = pytest.mark.suite(slow=True, seconds=40)
AUTO = ["--bootstrap", "auto", "--cluster-token", "production"]


def start(rig, name, address, *flags):
    member = rig.spawn(name, rig.binaries / "swiftwaterd", "--name", name, "--data-dir", name, "--listen", address, *AUTO, *flags)
    member.address = address
    return member


def found(rig, names, *flags):
    addresses = {name: free_address() for name in names}
    listed = ",".join(f"{name}={address}" for name, address in addresses.items())
    return [start(rig, name, address, "--initial-cluster", listed, *flags) for name, address in addresses.items()]


def says(member, text):
    eventually(lambda: member.assert_running() or text in member.log(), f"{member.name} logs '{text}'")


def cli(member, *words):
    return member.rig.swiftwater("--endpoints", member.address, "--timeout", "30s", *words).stdout


def wait_for(member, standing, names):
    def listed():
        members = json.loads(cli(member, "--output", "json", "members") or "{}").get("members", [])
        return sorted(each["name"] for each in members if each["standing"] == standing)
    eventually(lambda: listed() == names, f"each of {names} is a {standing}")


@pytest.mark.parametrize("flags, complaint", [
    (["--voters", "3"], "--voters requires --bootstrap auto"),
    ([*AUTO, "--voters", "2"], "--voters must be between 3"),
    (["--bootstrap", "auto", "--join", "localhost:1"], "requires --cluster-token"),
    (["--bootstrap", "majority", "--join", "localhost:1"], "not both"),
    ([*AUTO, "--join", "localhost:1", "--learner", "--initial-cluster", "n1=localhost:2"], "a founder votes")])
def test_settings_that_cannot_work_are_refused(rig, flags, complaint):
    assert complaint in rig.run(rig.binaries / "swiftwaterd", "--check-config", *flags, status=64).stderr


def test_founders_and_learners_join_the_cluster_at_the_name_unless_its_token_differs(rig):
    (first,) = found(rig, ["n1"])
    says(first, "ready to serve")
    group = ["--join", first.address.replace("127.0.0.1", "localhost")]
    (stranger,) = found(rig, ["other"], *group, "--cluster-token", "staging")
    found(rig, ["n2", "n3"], *group)
    start(rig, "n4", free_address(), *group, "--learner")
    wait_for(first, "voter", ["n1", "n2", "n3"])
    wait_for(first, "learner", ["n4"])
    says(stranger, "'n1' has data, and another --cluster-token")


def test_health_suggests_voters_and_a_removed_founder_joins_strangers(rig):
    founders = found(rig, ["n1", "n2", "n3"])
    members = list(founders)
    for number, old in enumerate(founders, 4):
        wait_for(members[-1], "voter", [member.name for member in members])
        members.append(new := start(rig, f"n{number}", free_address(), "--join", members[-1].address))
        wait_for(new, "voter", [member.name for member in members])
        members.remove(old)
        old.stop()
        advice = eventually(lambda at=new: "With --voters 3" in (text := " ".join(cli(at, "health").split())) and text, "health advises")
        cli(new, *re.search(r"'swiftwater (remove-server \w+)'", advice)[1].split())
    founders[-1].start()
    wait_for(members[0], "voter", ["n3", "n4", "n5", "n6"])


@pytest.mark.parametrize("kind, host", [("DNS", "localhost"), ("IP", "127.0.0.1")])
def test_a_certificate_may_name_the_group_or_the_address(rig, kind, host):
    ca = authority(rig.directory)
    addresses = [free_address(), free_address()]
    group = ["--join", addresses[0].replace("127.0.0.1", "localhost")]
    members = []
    for name, address in zip(["n1", "n2"], addresses, strict=True):
        advertised = address.replace("127.0.0.1", host)
        listed = ["--initial-cluster", f"n1={advertised}"] if name == "n1" else []
        files = ca.issue(name, hosts=f"{kind}:{host}").for_swiftwater
        members.append(start(rig, name, address, "--advertise", advertised, *files, *group, *listed))
    for member in members:
        says(member, "ready to serve")

"""What operators do to a data directory under the name etcd."""

import json
import shutil

from etcd_rig import initial_cluster, output
from expect import eventually
from rig import ROOT

LAX = {"strict-reconfig-check": "false"}
# For tests of failover, and for a lone member, which waits for one election timeout after each restart.
FLAGS = LAX | {"heartbeat-interval": 30, "election-timeout": 300}
# Bitnami's image erases the data directory when it reads one of these.
REMOVED, MISMATCH = "the member has been permanently removed from the cluster", '"error":"cluster ID mismatch"'
ERASING = (REMOVED, MISMATCH, "ignored streaming request; ID mismatch", '"level":"fatal"')


def kill(members):
    for member in members:
        member.kill()


def ask(member, *words):
    """The output of an etcdctl command. The tests cause elections, which may interrupt it."""
    def answer():
        member.assert_running()
        done = member.try_ctl(*words)
        return done.returncode == 0 and done
    return eventually(answer, f"{member.name} answers {words}", pause=0.1).stdout


def put(member, text, key="k"):
    ask(member, "put", key, text)


def value(member):
    return ask(member, "get", "k", "--print-value-only").strip()


def logs(member, text):
    eventually(lambda: text in member.log(), f"{member.name} logs {text!r}")


def refusal(member):
    assert member.start(wait=False).wait_for_exit() == 1
    assert not [line for line in ERASING if line in member.log()]
    return member.log()


def assert_keeps_etcd_out(member):
    assert member.start(real=True, wait=False).wait_for_exit() != 0
    assert "is a directory" in member.log()


def tool(etcd, *words):
    return etcd.swiftwater(*words)


def copy(etcd, source, target):
    output(etcd.run("cp", "-a", source, target))


def switched(etcd, count, flags=LAX):
    """A running cluster in which etcd has set k to `before`."""
    members = etcd.cluster(count, flags, real=True)
    put(members[0], "before")
    kill(members)
    return etcd.start(members)


def released(etcd, kind):
    """A stopped member on a directory that release 6e8dfc39 has `converted` or `founded`, in which k is `after`."""
    member = etcd.member("n1", FLAGS)
    member.data.mkdir()
    output(etcd.run("tar", "-xf", ROOT / "Tests/released/6e8dfc39.tar.xz", "--no-same-owner", "-C", member.data,
                    "--strip-components=1", kind))
    return member


def finalize(member):
    return tool(member.rig, "--endpoints", member.endpoint, "upgrade", "finalize")


def restore(member, snapshot, among):
    """Restores one member with the flags that founded its cluster, so etcdutl gives it the ids that it had."""
    shutil.rmtree(member.data, ignore_errors=True)
    member.rig.utl("snapshot", "restore", snapshot, f"--name={member.name}", f"--data-dir={member.data}",
                   f"--initial-cluster={initial_cluster(among)}", f"--initial-advertise-peer-urls={member.peer_url}")


def listed(member, by):
    members = json.loads(ask(by, "member", "list", "--write-out=json"))["members"]
    return [f"{found['ID']:x}" for found in members if member.peer_url in found["peerURLs"]]


def remove(member, by):
    def is_removed():
        return all(by.try_ctl("member", "remove", number).returncode == 0 for number in listed(member, by))
    eventually(is_removed, f"{member.name} is removed", pause=0.1)


def add_again(member, to):
    """etcd's procedure for a stopped member: remove it, delete `member`, add it, and start it."""
    remove(member, to[0])
    shutil.rmtree(member.data / "member", ignore_errors=True)
    words = ["member", "add", member.name, f"--peer-urls={member.peer_url}"]
    eventually(lambda: to[0].try_ctl(*words).returncode == 0 or listed(member, to[0]), f"{member.name} is added", pause=0.1)
    member.flags |= {"initial-cluster": initial_cluster([*to, member]), "initial-cluster-state": "existing"}
    logs(member.start(), "ready to serve client requests")
    return member

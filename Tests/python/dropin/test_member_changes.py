"""Membership in etcd's order: founding with a majority, then add, start, promote, update and remove."""

import json
import shutil

import pytest
from etcd_rig import ETCD_BIN, PATIENT, http_get, initial_cluster, leader, output
from expect import eventually

pytestmark = pytest.mark.suite(seconds=50)
# The strict check makes every change wait until the members have been connected for some seconds.
LAX = PATIENT | {"strict-reconfig-check": "false"}
REMOVED = "the member has been permanently removed from the cluster"


def listed(via, member):
    return next((entry for entry in via.json("member", "list")["members"] if member.peer_url in entry["peerURLs"]), None)


def id_of(via, member):
    return f"{listed(via, member)['ID']:x}"


def refusal(via, *words):
    done = via.try_ctl("member", *words)
    assert done.returncode != 0, done.stdout
    return done.stderr


def add(via, member, others, *words):
    member.flags |= {"initial-cluster-state": "existing", "initial-cluster": initial_cluster([*others, member])}
    return via.json("member", "add", member.name, f"--peer-urls={member.peer_url}", *words)["member"]


def start(*members):
    for member in members:
        member.start(wait=False)
    eventually(lambda: all("ready to serve client requests" in member.log() for member in members), "the members are ready")
    return members


def wipe(member):
    member.kill()
    shutil.rmtree(member.data)


def write(member):
    eventually(lambda: member.try_ctl("--command-timeout=1s", "put", "k", "v").returncode == 0, f"{member.name} takes a write")


def native(etcd, endpoint, *words):
    return json.loads(output(etcd.run(etcd.binaries / "swiftwater", "--endpoints", endpoint, "--output", "json", *words)))


@pytest.mark.main_path
def test_a_learner_keeps_its_id_and_votes_only_when_promoted(etcd):
    first, = start(etcd.member("default", LAX))
    first.ctl("user", "add", "root:secret")
    first.ctl("auth", "enable")
    second = etcd.member(".".join(["n" * 60] * 4), LAX)
    assert "user name is empty" in refusal(first, "add", "x", f"--peer-urls={second.peer_url}")
    first.ctl_flags = second.ctl_flags = ["--user=root:secret"]
    added = add(first, second, [first], "--learner")
    own = f"{added['ID']:x}"
    assert added == {"ID": added["ID"], "peerURLs": [second.peer_url], "isLearner": True}
    assert "in sync with leader" in refusal(first, "promote", own)
    assert "Peer URLs already exists" in refusal(first, "add", "x", f"--peer-urls={second.peer_url}")
    assert "too many learner members" in refusal(first, "add", "x", "--learner", f"--peer-urls=http://127.0.0.1:{etcd.port()}")

    start(second)
    assert listed(first, second) == added | {"name": second.name, "clientURLs": [second.client_url]}
    assert f'etcd_server_id{{server_id="{own}"}}' in http_get(second.client_url + "/metrics")[1]
    second.kill()
    assert "in sync with leader" in refusal(first, "promote", own)
    start(second)
    second.ctl("member", "promote", own)
    assert "can only promote a learner member" in refusal(second, "promote", own)
    leader([first, second]).ctl("move-leader", own)
    assert second.status()["header"]["member_id"] == first.status()["leader"] == added["ID"]


def test_an_unstarted_voter_does_not_stop_a_cluster_of_one(etcd):
    first, = start(etcd.member("m1", PATIENT))
    second = etcd.member("m2", PATIENT)
    own = f"{add(first, second, [first])['ID']:x}"
    first.ctl("put", "a", "b")
    assert "not enough started members" in refusal(first, "add", "x", f"--peer-urls=http://127.0.0.1:{etcd.port()}")
    assert "not enough started members" in refusal(first, "remove", id_of(first, first))
    # Only the second of its URLs works, and the member spells that differently.
    second.peer_url = second.peer_url.replace("127.0.0.1", "localhost")
    urls = [f"http://127.0.0.1:{etcd.port()}", second.peer_url]
    first.ctl("member", "update", own, "--peer-urls=" + ",".join(urls))
    start(second)
    assert listed(second, second)["peerURLs"] == urls
    assert all(member["voter"] for member in native(etcd, first.endpoint, "members")["members"])
    second.kill()
    assert "unhealthy cluster" in refusal(first, "add", "x", f"--peer-urls=http://127.0.0.1:{etcd.port()}")


def test_a_majority_founds_the_cluster_and_the_last_founder_joins_once(etcd):
    late, *early = etcd.founders(3)
    start(*early)
    early[0].ctl("put", "a", "b")
    reserved = listed(early[0], late)
    assert "clientURLs" not in reserved
    start(late)
    assert listed(late, late) == reserved | {"clientURLs": [late.client_url]}
    early[0].kill()
    write(late)
    assert late.ctl("get", "a") == "a\nb\n"

    # Two empty founders are a majority, but the third shows them that the cluster exists.
    for member in (late, early[0]):
        wipe(member)
        member.start(wait=False)
    for member in (late, early[0]):
        assert member.wait_for_exit() == 1 and "has already been bootstrapped" in member.log()
        member.flags["initial-cluster-token"] = "another"
    start(late, early[0])
    assert late.ctl("get", "a") == ""
    assert early[1].ctl("get", "a", "--consistency=s") == "a\nb\n"


def test_a_stopped_member_moves_and_clients_learn_its_new_address(etcd):
    members = first, second, moved = start(*etcd.founders(3))
    own = id_of(first, moved)
    moved.stop()
    place = etcd.member("renamed", {"data-dir": moved.data})
    moved.peer_url, moved.client_url = place.peer_url, place.client_url
    moved.flags = place.flags | {"initial-cluster": initial_cluster([first])}
    write(first)
    assert "unhealthy cluster" in refusal(first, "add", "x", "--learner", f"--peer-urls=http://127.0.0.1:{etcd.port()}")
    assert "Peer URLs already exists" in refusal(first, "update", own, f"--peer-urls={second.peer_url}")
    second.ctl("member", "update", own, f"--peer-urls={moved.peer_url}")
    start(moved)
    assert listed(first, moved)["clientURLs"] == [moved.client_url]
    assert listed(first, moved)["name"] == "renamed"
    first.ctl("endpoint", "health", "--cluster")
    assert [entry["address"] for entry in native(etcd, first.endpoint, "members")["members"]] == [member.endpoint for member in members]
    # A follower sends this client on to the leader.
    head = leader(members)
    follower = next(member for member in members if member is not head)
    native(etcd, follower.endpoint, "transfer-leadership", follower.flags["name"])
    assert leader(members) is follower


def test_a_removed_member_exits_and_its_name_and_url_return(etcd):
    members = start(*etcd.founders(3, LAX))
    gone = leader(members)
    others = [member for member in members if member is not gone]
    assert len(others[0].json("member", "remove", id_of(gone, gone))["members"]) == 2
    assert gone.wait_for_exit() == 0 and REMOVED in gone.log()
    own = f"{add(others[0], gone, others)['ID']:x}"
    assert gone.start(wait=False).wait_for_exit() == 0 and REMOVED in gone.log()
    wipe(gone)
    start(gone)
    assert id_of(gone, gone) == own

    gone.stop()
    others[1].ctl("member", "remove", own)
    assert "member not found" in refusal(others[1], "remove", own)
    # With the old leader gone, nobody tells it unasked.
    old = leader(others)
    old.stop()
    start(old)
    assert gone.start(wait=False).wait_for_exit() == 0 and REMOVED in gone.log()
    assert "established TCP streaming connection" not in gone.log()


@pytest.mark.parametrize("flags, complaint", [
    ({"initial-cluster": "other={url}"}, "does not name this member"),
    ({"initial-cluster": "m1={url},m2={url}"}, "duplicate URL"),
    ({"initial-cluster": "m1=http://127.0.0.1:{port}"}, "--initial-advertise-peer-urls has"),
    ({"initial-cluster-state": "existing"}, "cannot fetch cluster info"),
])
def test_a_wrong_list_of_members_is_refused(etcd, flags, complaint):
    member = etcd.member()
    member.flags |= {name: value.format(url=member.peer_url, port=etcd.port()) for name, value in flags.items()}
    assert member.start(wait=False).wait_for_exit() == 1 and complaint in member.log()


@pytest.mark.parametrize("flags", ["--join {0}", "--bootstrap existing --initial-cluster n1={0},n2={1}"])
def test_a_native_member_claims_its_place(etcd, flags):
    first, second, unused = (f"127.0.0.1:{etcd.port()}" for _ in range(3))

    def spawn(name, address, *words):
        etcd.spawn(name, etcd.binaries / "swiftwaterd", "--name", name, "--data-dir", name, "--listen", address, "--election-timeout=3s",
                   *words)

    def member(*words):
        return json.loads(output(etcd.run(ETCD_BIN / "etcdctl", f"--endpoints={first}", "-w=json", "member", *words)))

    spawn("n1", first)
    native(etcd, first, "set", "a", "b")
    member("add", "n3", f"--peer-urls=http://{unused}")
    native(etcd, first, "remove-server", native(etcd, first, "members")["unstarted"][0]["name"])
    added = member("add", "n2", "--learner", f"--peer-urls=http://{second}")["member"]
    spawn("n2", second, *flags.format(first, second).split())
    eventually(lambda: http_get(f"http://{second}/readyz")[0] == 200, "n2 is ready")
    assert added | {"name": "n2", "clientURLs": [f"http://{second}"]} in member("list")["members"]
    output(etcd.run(ETCD_BIN / "etcdctl", f"--endpoints={first}", "member", "promote", f"{added['ID']:x}"))
    assert [entry.get("isLearner") for entry in member("list")["members"]] == [None, None]

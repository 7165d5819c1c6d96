"""Swiftwater in kubeadm's static pod, under real kubeadm and kube-apiserver."""

import http.client
import itertools
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

import suites
from etcd_rig import SCALE, wait_for
from kubeadm_nodes import KubeadmCluster
from kubernetes import MAPS, Refused

pytestmark = pytest.mark.timeout(300 * SCALE)
OBJECTS = 300 * SCALE


@pytest.fixture
def plane(etcd):
    if reason := suites.TEST_FILES["test_kubeadm"].skip_reason():
        pytest.skip(reason)
    cluster = KubeadmCluster(etcd)
    with cluster.first.network():
        yield cluster


def state(item):
    return int(item["metadata"]["resourceVersion"]), item["metadata"]["uid"], item["data"]


def objects(plane):
    return {item["metadata"]["name"]: state(item) for item in plane.api()("GET", MAPS)["items"]}


def create(api, name):
    return state(api("POST", MAPS, {"metadata": {"name": name}, "data": {"value": os.urandom(1000).hex()}}))


def stored(node):
    """The objects' keys in one member, with their values, versions and revisions."""
    return node.json("get", "--prefix", "/registry/configmaps/default/", "--command-timeout=60s")["kvs"]


def assert_healthy_voters(plane):
    found = [(member["name"], member["peerURLs"], member["clientURLs"], member.get("isLearner")) for member in plane.members()]
    assert found == [(node.name, [node.peer_url], [node.client_url], None) for node in plane.nodes]
    wait_for(lambda: all(all(node.probes().values()) for node in plane.nodes), "every probe passes")


def test_kubeadm_grows_the_cluster_to_three_members_and_shrinks_it(plane):
    plane.init()
    assert_healthy_voters(plane)
    api = plane.api()
    written = {f"first-{i}": create(api, f"first-{i}") for i in range(OBJECTS)}
    for _ in range(2):
        node = plane.join()
        assert_healthy_voters(plane)
        written[f"with-{node.name}"] = create(plane.api(), f"with-{node.name}")
        assert stored(node) == stored(plane.first)
    # The first member to leave is the leader.
    plane.first.ctl(f"--endpoints={','.join(node.client_url for node in plane.nodes[1:])}", "move-leader", f"{plane.members()[2]['ID']:x}")
    for node in reversed(plane.nodes[1:]):
        plane.reset(node)
        assert node.wait_for_exit() == 0
        plane.first.wait_until_ready()
        assert_healthy_voters(plane)
        written[f"without-{node.name}"] = create(plane.api(), f"without-{node.name}")
    assert objects(plane) == written


def kill_under_load(plane):
    """Kills every member while clients write. Returns each object's acknowledged state: None if it was deleted."""
    acknowledged = {}

    def write(client):
        api = plane.api()
        for i in itertools.count():
            name = f"load-{client}-{i}"
            try:
                latest = create(api, name)
                if i % 5 == 1:
                    latest = state(api("PUT", f"{MAPS}/{name}", {"metadata": {"name": name}, "data": {"value": "updated"}}))
                elif i % 5 == 2:
                    api("DELETE", f"{MAPS}/{name}")
                    latest = None
            except (OSError, http.client.HTTPException, Refused):
                return
            acknowledged[name] = latest

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, client) for client in range(4)]
        try:
            wait_for(lambda: len(acknowledged) >= OBJECTS, "the clients write", 60 * SCALE)
        finally:
            for node in plane.nodes:
                node.process.kill()
            # Its cache would otherwise answer in place of the store.
            plane.kill_api()
    for writer in writers:
        writer.result()
    for node in plane.nodes:
        node.wait_for_exit()
    return acknowledged


def test_a_killed_etcd_cluster_is_taken_over_and_handed_back_with_every_object(plane, etcd):
    plane.init(real=True)
    for _ in range(2):
        plane.join(real=True)
    members = plane.members()
    acknowledged = kill_under_load(plane)

    etcd.start(plane.nodes)
    plane.start_api()
    assert plane.members() == members
    assert_healthy_voters(plane)
    found = objects(plane)
    assert {name: found.get(name) for name in acknowledged} == acknowledged
    added = create(plane.api(), "on-swiftwater")
    assert added[0] > max(revision for revision, *_ in found.values())
    keys = stored(plane.first)
    assert all(stored(node) == keys for node in plane.nodes)

    plane.kill_api()
    plane.nodes[1].ctl("snapshot", "save", etcd.directory / "back.db")
    for node in plane.nodes:
        node.kill()
    etcd.restore("back.db", plane.nodes)
    etcd.start(plane.nodes, real=True)
    plane.start_api()
    assert all(stored(node) == keys for node in plane.nodes)
    assert objects(plane) == found | {"on-swiftwater": added}
    assert create(plane.api(), "on-etcd")[0] > added[0]

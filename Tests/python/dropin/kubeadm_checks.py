"""The `plane` fixture, and the objects that the kubeadm tests write and compare."""

import os

import pytest

import suites
from etcd_rig import SCALE
from expect import eventually
from kubeadm_nodes import KubeadmCluster
from kubernetes import MAPS

OBJECTS = 300 * SCALE


@pytest.fixture(name="plane")
def plane_fixture(etcd):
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
    eventually(lambda: all(all(node.probes().values()) for node in plane.nodes), "every probe passes")

"""The objects that the kubeadm tests write and compare."""

import os

from etcd_rig import SCALE
from expect import eventually
from kubernetes import MAPS

OBJECTS = 300 * SCALE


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

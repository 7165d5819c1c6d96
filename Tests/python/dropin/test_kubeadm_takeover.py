"""From real etcd to Swiftwater and back, with kubeadm's command lines and under kube-apiserver."""

import http.client
import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_rig import SCALE
from expect import eventually
from kubeadm_checks import OBJECTS, assert_healthy_voters, create, objects, state, stored
from kubernetes import MAPS, Refused

pytestmark = [pytest.mark.suite(slow=True, needs=("kubeadm", "kube-apiserver"), needs_root=True, seconds=90, io_threads=2),
              pytest.mark.timeout(300 * SCALE)]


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
            eventually(lambda: len(acknowledged) >= OBJECTS, "the clients write", 60 * SCALE)
        finally:
            for node in plane.nodes:
                node.child.kill()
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

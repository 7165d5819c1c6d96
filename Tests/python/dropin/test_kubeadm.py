"""Swiftwater in kubeadm's static pod, under real kubeadm and kube-apiserver."""

import pytest

from etcd_rig import SCALE
from kubeadm_checks import OBJECTS, assert_healthy_voters, create, objects, stored

pytestmark = [pytest.mark.suite(needs=("kubeadm", "kube-apiserver"), needs_root=True, seconds=60), pytest.mark.timeout(300 * SCALE)]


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
        # kubeadm may delete the data before the member has stored its own removal. That write then fails, and stops it.
        status = node.wait_for_exit()
        assert status == 0 or (status == 1 and "failed: No such file or directory" in node.log().splitlines()[-1])
        plane.first.wait_until_ready()
        assert_healthy_voters(plane)
        written[f"without-{node.name}"] = create(plane.api(), f"without-{node.name}")
    assert objects(plane) == written

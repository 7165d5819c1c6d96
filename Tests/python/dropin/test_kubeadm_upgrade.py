"""A converted cluster under kube-apiserver is upgraded, rolled back, upgraded, finalized and handed back to etcd."""

import json
import os
from pathlib import Path

import pytest
from etcd_rig import SCALE, leader, output
from expect import eventually
from kubeadm_checks import OBJECTS, create, objects, stored
from switch_steps import assert_keeps_etcd_out, kill, tool

OLD = os.environ.get("SWIFTWATER_OLD_BIN_DIR")
pytestmark = [pytest.mark.suite(slow=True, stage="upgrade", needs=("kubeadm", "kube-apiserver"), needs_root=True, seconds=180),
              pytest.mark.timeout(600 * SCALE), pytest.mark.skipif(not OLD, reason="needs the previous release: run scripts/upgrade-test")]


def test_every_object_survives_an_upgrade_a_rollback_and_the_way_back(plane, etcd):
    expected = {}

    def use(programs):
        etcd.link.unlink()
        etcd.link.symlink_to(Path(programs).resolve() / "swiftwaterd")

    def check_and_write(phase):
        plane.kill_api()  # Its cache would otherwise answer in place of the store.
        plane.start_api()
        assert objects(plane) == expected
        api = plane.api()
        expected.update({f"{phase}-{i}": create(api, f"{phase}-{i}") for i in range(OBJECTS // 3)})
        assert all(stored(node) == stored(plane.first) for node in plane.nodes)

    def tell(*words):
        first = plane.first
        return etcd.run(*first.prefix, etcd.binaries / "swiftwater", f"--endpoints={first.client_url}", *first.ctl_flags, *words)

    def supported_level():
        return json.loads(output(tell("--output=json", "status")))["members"][0]["supported_feature_level"]

    def roll(programs, phase):
        use(programs)
        for node in plane.nodes:
            node.stop()
            node.start()
        check_and_write(phase)

    plane.init(real=True)
    for _ in range(2):
        plane.join(real=True)
    check_and_write("etcd")
    kill(plane.nodes)
    use(OLD)
    etcd.start(plane.nodes)
    check_and_write("old")
    old_level = supported_level()
    roll(etcd.binaries, "new")
    plane.join()
    roll(OLD, "old-again")
    roll(etcd.binaries, "new-again")
    has_new_level = supported_level() > old_level
    eventually(lambda: tell("upgrade", "finalize").returncode == 0, "the upgrade is finalized")
    for node in plane.nodes:
        eventually((node.data / "member/snap/db").is_dir, f"{node.name} has its guard")
    check_and_write("finalized")

    last = leader(plane.nodes)
    kill(plane.nodes)
    use(OLD)
    for node in plane.nodes:
        assert_keeps_etcd_out(node)
        assert not has_new_level or node.start(wait=False).wait_for_exit() == 1
    output(tool(etcd, "etcd-snapshot", last.data, "back.db"))
    etcd.restore("back.db", plane.nodes)
    etcd.start(plane.nodes, real=True)
    check_and_write("etcd-again")

"""A real kube-apiserver, whose updates are logged as deltas, through a restart, a new member and a restore from the archive."""

import json
import random

import pytest
from archive_rig import Keys
from expect import equal, eventually
from kubernetes import MAPS, ControlPlane, Refused

pytestmark = pytest.mark.suite(needs=("kube-apiserver", "kube-controller-manager"), seconds=60, slow=True)
NAMES = [f"map-{number}" for number in range(10)]


def data(name, generation):
    dice = random.Random(name)
    return {f"field-{number}": dice.randbytes(50).hex() for number in range(40)} | {"round": str(generation)}


def update_all(plane, generations):
    def update(name, generation):
        try:
            return plane.api()("PUT", f"{MAPS}/{name}", {"metadata": {"name": name}, "data": data(name, generation)})
        except Refused as refusal:
            # kube-apiserver does not repeat a write whose member has gone.
            assert refusal.status >= 500

    for generation in generations:
        for name in NAMES:
            eventually(lambda name=name, generation=generation: update(name, generation), f"{name} is updated", pause=0.2)


def check_all(plane, generation):
    listed = {item["metadata"]["name"]: item["data"] for item in plane.api()("GET", MAPS)["items"]}
    equal({name: listed[name] for name in NAMES}, {name: data(name, generation) for name in NAMES})


def stored_maps(member):
    return {key: facts for key, facts in Keys(member.endpoint).all().items() if b"/map-" in key}


def test_objects_survive_a_restart_a_new_member_and_a_restore(archiving):
    cluster, _ = archiving.cluster("--snapshot-after", "1MiB", members=3)
    plane = ControlPlane(cluster)
    eventually(lambda: plane.api().open("GET", "/api/v1/namespaces/default").status == 200, "the namespace exists", pause=0.2)
    for name in NAMES:
        plane.api()("POST", MAPS, {"metadata": {"name": name}, "data": data(name, 0)})
    update_all(plane, range(1, 20))
    entries = map(json.loads, cluster.cli("--output", "json", "request_log", at=[cluster.leader()]).splitlines())
    assert sum("/map-" in entry.get("delta", {}).get("key", "") for entry in entries) >= 150

    cluster.kill()
    cluster.start()
    update_all(plane, range(20, 25))
    newcomer = cluster.newcomer()
    newcomer.start()
    update_all(plane, range(25, 30))
    cluster.wait_until_ready()
    check_all(plane, 29)
    expected = stored_maps(cluster[0])
    equal([stored_maps(member) for member in cluster.members], [expected] * 4)

    cluster.wait_for_archive()
    plane.api_process.kill()
    cluster.kill()
    with archiving.restored() as restored:
        equal(stored_maps(restored[0]), expected)
        plane = ControlPlane(restored)
        check_all(plane, 29)
        update_all(plane, [30])
        check_all(plane, 30)

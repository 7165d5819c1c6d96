"""Which upgrades the chart refuses. The pods are only objects here, whose status the test sets."""

import itertools

import pytest
from expect import eventually
from helm_release import CHART
from kubernetes import ControlPlane, program
from members import Cluster

pytestmark = pytest.mark.suite(needs=("helm", "kube-apiserver", "kube-controller-manager"), slow=True, seconds=40)
NAMES = (f"db{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def plane():
    with Cluster(1) as store:
        yield ControlPlane(store)


@pytest.mark.parametrize("ready, change, is_refused", [
    ("-++", "image.tag=new", True), ("+-+", "podLabels.a=b", True), ("+-+-+", "image.tag=new", True),
    ("-++", "image.tag=new,allowQuorumLoss=true", False), ("-++", "pdb.create=false", False), ("++-", "image.tag=new", False),
    ("--+", "image.tag=new", False), ("-++++", "image.tag=new", False), ("+", "image.tag=new", False), ("+++", "image.tag=new", False)])
def test_only_a_rollout_that_costs_the_quorum_is_refused(plane, ready, change, is_refused):
    def helm(*words, status):
        return plane.cluster.run(program("helm"), "--kubeconfig=kubeconfig", "upgrade", "--install", name, CHART, "--no-hooks",
                                 f"--set=replicaCount={len(ready)}", *words, env={"HOME": plane.directory}, status=status)
    name = next(NAMES)
    helm(status=0)
    for number, sign in enumerate(ready):
        path = f"/api/v1/namespaces/default/pods/{name}-swiftwater-{number}"
        eventually(lambda path=path: plane.api().open("GET", path).status == 200, "the pod exists", pause=0.2)
        pod = plane.api()("GET", path)
        pod["status"]["conditions"] = [{"type": "Ready", "status": str(sign == "+")}]
        plane.api()("PUT", f"{path}/status", pod)
    done = helm(f"--set={change}", status=int(is_refused))
    assert (f"would restart {name}-swiftwater-{len(ready) - 1}" in done.stderr) == is_refused

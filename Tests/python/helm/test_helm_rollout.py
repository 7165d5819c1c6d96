"""Which upgrades the chart refuses. The pods are only objects here, whose status the test sets."""

import itertools
import shutil

import pytest
import yaml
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


def test_the_claim_template_is_what_kubernetes_reports_and_older_releases_upgrade(plane):
    def helm(*words):
        return plane.cluster.run(program("helm"), "--kubeconfig=kubeconfig", *words, env={"HOME": plane.directory}, status=0).stdout
    name, older = next(NAMES), shutil.copytree(CHART, plane.directory / "older")
    text = (older / "templates/statefulset.yaml").read_text()
    header = "apiVersion: v1\n      kind: PersistentVolumeClaim\n      "
    assert header in text
    (older / "templates/statefulset.yaml").write_text(text.replace(header, ""))
    helm("install", name, older, "--no-hooks")
    helm("upgrade", name, CHART, "--no-hooks")
    [wanted] = [each for each in yaml.safe_load_all(helm("get", "manifest", name)) if each["kind"] == "StatefulSet"]
    live = plane.api()("GET", f"/apis/apps/v1/namespaces/default/statefulsets/{name}-swiftwater")
    [ours], [theirs] = (each["spec"]["volumeClaimTemplates"] for each in (wanted, live))
    assert (ours["apiVersion"], ours["kind"]) == (theirs["apiVersion"], theirs["kind"])
    helm("rollback", name, "1", "--no-hooks")


@pytest.mark.parametrize("count", [2, 3, 4])
def test_only_an_upgrade_that_shrinks_requires_the_member_list(plane, count):
    def helm(*words):
        return plane.cluster.run(program("helm"), "--kubeconfig=kubeconfig", *words, env={"HOME": plane.directory}, status=0).stdout
    name = next(NAMES)
    helm("install", name, CHART, "--no-hooks")
    helm("upgrade", name, CHART, "--no-hooks", f"--set=replicaCount={count}")
    assert helm("get", "hooks", name).count("--require-list") == (count < 3)

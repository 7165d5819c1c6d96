"""Containing a runaway resource, and undoing a deleted namespace, under a real kube-apiserver and its controllers.

SWIFTWATER_SCALE multiplies the number of objects.
"""

import os

import pytest
from expect import equal, eventually
from kubernetes import ControlPlane, Refused
from members import Cluster

pytestmark = pytest.mark.suite(needs=("kube-apiserver", "kube-controller-manager"), seconds=70)
COUNT = 30 * int(os.environ.get("SWIFTWATER_SCALE", 1))
POD = {"containers": [{"name": "c", "image": "none"}]}
REPORT = {"apiVersion": "example.com/v1", "kind": "Report"}
GROUPS = {"deployments": "apis/apps/v1", "replicasets": "apis/apps/v1", "reports": "apis/example.com/v1"}


def path(namespace, resource):
    return f"/{GROUPS.get(resource, 'api/v1')}/namespaces/{namespace}/{resource}"


@pytest.fixture(scope="module")
def plane():
    cluster = Cluster(1)
    cluster[0].flags += ["--archive", (cluster.directory / "archive").as_uri()]
    with cluster:
        plane = ControlPlane(cluster)
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        plane.api()("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": "reports.example.com"}, "spec": {
                "group": "example.com", "scope": "Namespaced", "names": {"plural": "reports", "kind": "Report"},
                "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
        for wanted in (path("default", "reports"), path("default", "serviceaccounts/default")):
            eventually(lambda wanted=wanted: plane.api().open("GET", wanted).status == 200, f"{wanted} exists", seconds=180, pause=0.2)
        yield plane


def test_a_custom_resource_at_its_quota_can_be_deleted_and_stops_no_pod(plane):
    api, reports, prefix, made = plane.api(), path("default", "reports"), "/registry/example.com/reports/", []
    plane.cluster.cli("quota", "set", "/registry/", "--each", "--bytes", COUNT * 10_000)
    with pytest.raises(Refused, match=f"quota of prefix .*{prefix}"):
        for _ in range(COUNT):
            metadata = {"generateName": "r", "finalizers": ["example.com/keep"]}
            made.append(api("POST", reports, REPORT | {"metadata": metadata, "text": "x" * 10_000})["metadata"]["name"])
    assert len(made) > 0.9 * COUNT
    api("POST", path("default", "pods"), {"metadata": {"name": "still-works"}, "spec": POD})
    assert plane.is_ready()
    equal(plane.cluster.json("top", "--sort", "in")["prefixes"][0]["name"], prefix)
    # As an operator does who finds the resource already far too large.
    plane.cluster.cli("quota", "set", prefix, "--bytes", "1KiB", "--keys", "1")
    for report in [api("DELETE", f"{reports}/{name}") for name in made]:
        report["metadata"]["finalizers"] = []
        api("PUT", f"{reports}/{report['metadata']['name']}", report)
    equal(api("GET", reports)["items"], [])
    for rule in (prefix, "/registry/"):
        plane.cluster.cli("quota", "remove", rule)


@pytest.mark.parametrize("name", ["deleted", "half-restored"])
def test_a_namespace_returns_with_its_objects_and_no_extra_pods(plane, name):
    api, cluster, labels = plane.api(), plane.cluster, {"app": "web"}

    def uids(*resources):
        return {one["metadata"]["uid"] for resource in resources for one in api("GET", path(name, resource))["items"]}

    def has_settled():
        owners = [pod["metadata"]["ownerReferences"][0]["uid"] for pod in api("GET", path(name, "pods"))["items"]]
        return owners and owners == 2 * list(uids("replicasets")) and uids("configmaps")
    api("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
    api("POST", path(name, "deployments"), {"metadata": {"name": "web"}, "spec": {
        "replicas": 2, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": POD}}})
    api("POST", path(name, "services"), {"metadata": {"name": "web"}, "spec": {"selector": labels, "ports": [{"port": 80}]}})
    api("POST", path(name, "persistentvolumeclaims"), {"metadata": {"name": "data"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    for _ in range(COUNT):
        api("POST", path(name, "reports"), REPORT | {"metadata": {"generateName": "r"}})
    eventually(lambda: has_settled() and uids("endpoints"), "the pods exist", pause=0.2)
    kinds = [*GROUPS, "services", "endpoints", "persistentvolumeclaims", "serviceaccounts", "configmaps"]
    before, pods, revision = uids(*kinds), uids("pods"), cluster[0].status().revision
    api("DELETE", f"/api/v1/namespaces/{name}")
    eventually(lambda: plane.api().open("GET", f"/api/v1/namespaces/{name}").status == 404, "it is gone", seconds=180, pause=0.5)
    eventually(lambda: cluster[0].status().archive.revision >= revision, "the archive has it")
    revert = ["revert", "--to", revision, "--from", (cluster.directory / "archive").as_uri(), "--yes"]
    if name == "half-restored":
        cluster.cli(*revert, "--exact", f"/registry/namespaces/{name}", f"/registry/deployments/{name}/web")
        eventually(has_settled, "the controllers regenerate the rest", pause=0.2)
    done = cluster.try_cli(*revert, "--kubernetes-namespace", name)
    print(done.stdout)
    # The controller may update the status of the deployment that is already back.
    assert done.returncode == 0 or name == "half-restored" and "1 key changed after the preview" in done.stderr, done.stderr
    eventually(has_settled, "two pods belong to the one replica set", pause=0.2)
    equal(uids(*kinds), before)
    assert name == "half-restored" or uids("pods") == pods

"""Containing a runaway resource, and undoing a deleted namespace, under a real kube-apiserver and its controllers.

SWIFTWATER_SCALE multiplies the number of objects.
"""

import concurrent.futures
import os
import threading
import time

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


def test_a_rate_slows_one_namespace_and_nothing_else(plane):
    api, prefix, is_over = plane.api(), "/registry/configmaps/noisy/", threading.Event()

    def run_away():
        own, made, errors = plane.api(), 0, []
        while not is_over.is_set() or len(errors) < COUNT:
            try:
                made += bool(own("POST", path("noisy", "configmaps"), {"metadata": {"generateName": "c"}}))
            except Refused as error:
                errors.append(str(error))
            assert made <= 2 * (time.monotonic() - began + 2)
        return made, errors
    api("POST", "/api/v1/namespaces", {"metadata": {"name": "noisy"}})
    plane.cluster.cli("quota", "set", prefix, "--requests", "2")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        began = time.monotonic()
        runaway = pool.submit(run_away)
        try:
            for _ in range(3 * COUNT):
                api("POST", path("default", "configmaps"), {"metadata": {"generateName": "c"}})
                assert plane.is_ready()
            assert len(api("GET", "/api/v1/configmaps")["items"]) >= 3 * COUNT
        finally:
            is_over.set()
    made, errors = runaway.result()
    print(f"{made} made and {len(errors)} refused in {time.monotonic() - began:.1f} s: {errors[0]}")
    assert all(prefix in error for error in errors)
    plane.cluster.cli("quota", "remove", prefix)


def test_a_deletion_under_way_is_stopped_and_a_taken_port_is_named(plane):
    api, claims, ports = plane.api(), path("stopping", "persistentvolumeclaims"), [{"port": 80, "nodePort": 30080}]
    api("POST", "/api/v1/namespaces", {"metadata": {"name": "stopping"}})
    claim = api("POST", claims, {"metadata": {"name": "data", "finalizers": ["example.com/in-use"]}, "spec": {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})["metadata"]
    for _ in range(COUNT):
        api("POST", path("stopping", "reports"), REPORT | {"metadata": {"generateName": "r"}})
    api("POST", path("stopping", "services"), {"metadata": {"name": "web"}, "spec": {"type": "NodePort", "ports": ports}})
    revision = plane.cluster[0].status().revision
    api("DELETE", path("stopping", "services/web"))
    api("POST", path("default", "services"), {"metadata": {"name": "heir"}, "spec": {"type": "NodePort", "ports": ports}})
    api("DELETE", "/api/v1/namespaces/stopping")
    eventually(lambda: "deletionTimestamp" in api("GET", f"{claims}/data")["metadata"], "the claim is marked")
    done = plane.cluster.try_cli("revert", "--kubernetes-namespace", "stopping", "--to", revision, "--yes", status=2)
    assert "default/heir has" in done.stderr
    now = api("GET", f"{claims}/data")["metadata"]
    equal((now["uid"], now.get("deletionTimestamp")), (claim["uid"], None))
    equal(api("GET", "/api/v1/namespaces/stopping")["status"]["phase"], "Active")
    equal([len(api("GET", path("stopping", kind))["items"]) for kind in ("reports", "services")], [COUNT, 0])

"""The rules for reverting Kubernetes' objects, on keys written as kube-apiserver does. test_kubernetes_on_call has the real one."""

import json
import time

import pytest
from archive_rig import Keys
from etcd import rpc_pb2 as rpc
from expect import equal
from sized import Sized

pytestmark = pytest.mark.suite(seconds=25)
MARKED = {"deletionTimestamp": "2026-01-01T00:00:00Z"}


class Registry(Sized):
    def put(self, path, uid, owner=None, spec=None, **metadata):
        references = [{"uid": owner, "controller": True}] if owner else []
        body = {"data": {f'"uid\\{n}': "}]," for n in range(100)}, "metadata": {"uid": uid, "ownerReferences": references, **metadata}}
        return self.stores[0].put(f"registry/{path}".encode(), json.dumps(body | {"spec": spec}).encode())

    def objects(self):
        """Their UIDs, in the order of creation."""
        pairs = self.stores[0].kv.Range(rpc.RangeRequest(**self.stores[0].all()), timeout=60).kvs
        return [json.loads(pair.value)["metadata"]["uid"] for pair in sorted(pairs, key=lambda pair: pair.create_revision)]

    def revert(self, revision, *words, **options):
        return self.json("revert", "--kubernetes-namespace", "shop", "--to", revision, "--yes", *words, **options)


@pytest.fixture
def registry():
    with Registry(1) as registry:
        registry.put("namespaces/shop", "ns")
        yield registry


@pytest.mark.main_path
def test_only_the_namespace_returns_claims_and_owners_first(registry):
    for path in ["namespaces/shop2", "pods/shop2/a", "a.io/shop/other/x", "clusterroles/shop", "events/shop/e", "health"]:
        registry.put(path, path)
    registry.put("pods/shop/adopted", "pod", owner="cat")
    registry.put("a.io/cats/shop/tom", "cat")
    registry.put("services/specs/shop/web", "service")
    revision = registry.put("persistentvolumeclaims/shop/data", "claim")
    registry.cli("del", "--prefix", "/registry/")
    assert "contents of volumes" in registry.revert(revision)["warnings"][0]
    equal(registry.objects(), ["claim", "cat", "pod", "service", "ns"])
    equal(registry.revert(revision)["written"], 0)


@pytest.mark.parametrize("is_gone, order", [
    (True, ["db", "set", "web", "replicas", "claim", "pod", "lease", "ns"]),
    (False, ["ns", "db", "set", "claim", "web", "replicas", "pod", "lease"])], ids=["namespace-gone", "namespace-exists"])
def test_the_garbage_collector_gets_time_to_see_an_owner_that_has_an_owner(registry, is_gone, order):
    objects = [("a.io/dbs", "db", None), ("statefulsets", "set", "db"), ("pods", "pod", "set"), ("leases", "lease", "pod"),
               ("persistentvolumeclaims", "claim", "set"), ("deployments", "web", None), ("replicasets", "replicas", "web")]
    revision = max(registry.put(f"{resource}/shop/a", uid, owner) for resource, uid, owner in objects)
    registry.cli("del", "--prefix", "/registry/")
    if not is_gone:
        registry.put("namespaces/shop", "ns")
    began = time.monotonic()
    registry.revert(revision)
    assert time.monotonic() - began >= 6, "it pauses before the pod, and before the pod's lease"
    equal(registry.objects(), order)


def test_events_are_reverted_despite_their_leases_but_an_api_server_keeps_its_registration(registry):
    store = Keys(registry.endpoints[0])
    lease = store.grant(600)
    store.put(b"/registry/events/shop/old", b"event", lease)
    revision = registry.put("pods/shop/a", "pod")
    registry.cli("del", "--prefix", "/registry/")
    for key in b"/registry/events/shop/new", b"/registry/masterleases/10.0.0.1":
        store.put(key, b"new", lease)
    equal(registry.revert(revision)["restore"], ["/registry/pods/shop/a", "/registry/namespaces/shop"])
    report = registry.json("revert", "/registry/", "--to", revision, "--yes", status=2)
    equal([report[name] for name in ("restore", "delete", "lease_live")],
          [["/registry/events/shop/old"], ["/registry/events/shop/new"], ["/registry/masterleases/10.0.0.1"]])


def test_objects_that_own_each_other_return(registry):
    registry.put("configmaps/shop/a", "a", owner="b")
    revision = registry.put("configmaps/shop/b", "b", owner="a")
    registry.cli("del", "--prefix", "/registry/")
    registry.revert(revision)
    equal(sorted(registry.objects()), ["a", "b", "ns"])


def test_objects_under_another_uid_are_replaced_or_left_but_never_overwritten(registry):
    def deploy(mark):
        registry.put("serviceaccounts/shop/default", f"account{mark}")
        registry.put("deployments/shop/web", f"web{mark}")
        registry.put("replicasets/shop/web", f"replicas{mark}", owner=f"web{mark}")
        registry.put("statefulsets/shop/db", f"db{mark}")
        return registry.put("persistentvolumeclaims/shop/data", f"claim{mark}", owner=f"db{mark}")
    revision = deploy(1)
    deploy(2)
    registry.put("configmaps/shop/new", "new")
    report = registry.revert(revision, status=2)
    equal([report[name] for name in ("recreated", "volume_claims")],
          [["/registry/deployments/shop/web"], ["/registry/persistentvolumeclaims/shop/data"]])
    equal(registry.objects(), ["ns", "web2", "replicas2", "db2", "claim2", "new", "account1"])
    registry.cli("revert", "/registry/deployments/", "--to", revision, "--yes", status=2)
    registry.revert(revision, "--replace-recreated")
    equal(registry.objects(), ["ns", "db2", "claim2", "new", "account1", "web1", "replicas1"])


def test_an_encrypted_object_is_told_from_another_by_its_creation(registry):
    store = registry.stores[0]
    revision = store.put_all([b"registry/secrets/shop/changed", b"registry/secrets/shop/recreated"], b"k8s:enc:aescbc:v1:old")
    store.delete(b"registry/secrets/shop/recreated")
    store.put_all([b"registry/secrets/shop/changed", b"registry/secrets/shop/recreated"], b"k8s:enc:aescbc:v1:new")
    report = registry.revert(revision, status=2)
    equal((report["overwrite"], report["recreated"]), (["/registry/secrets/shop/changed"], ["/registry/secrets/shop/recreated"]))


def test_a_namespace_that_would_be_deleted_again_is_refused(registry):
    marked = registry.put("namespaces/shop", "newer", **MARKED)
    for revision, reason in [(1, "did not exist"), (marked, "already being deleted"), (marked - 1, "still deleting")]:
        assert reason in registry.try_cli("revert", "--kubernetes-namespace", "shop", "--to", revision, "--yes", status=2).stderr
    for words in (["--kubernetes-namespace", ""], ["--kubernetes-namespace", "shop", "/a/"], []):
        registry.cli("revert", "--to", 2, *words, status=64)


def test_a_deletion_is_stopped_first_and_a_claim_that_stays_marked_is_a_failure(registry):
    registry.put("configmaps/shop/gone", "gone")
    revision = registry.put("persistentvolumeclaims/shop/data", "claim")
    registry.cli("del", "/registry/configmaps/shop/gone")
    for path, uid in ("persistentvolumeclaims/shop/data", "claim"), ("persistentvolumeclaims/shop/new", "new"), ("namespaces/shop", "ns"):
        registry.put(path, uid, **MARKED)
    equal(registry.revert(revision, status=2)["volume_claims_being_deleted"], ["/registry/persistentvolumeclaims/shop/new"])
    pairs = registry.stores[0].kv.Range(rpc.RangeRequest(**registry.stores[0].all(), sort_target="MOD"), timeout=60).kvs
    equal([(pair.key.split(b"/")[-1], b"deletionT" in pair.value) for pair in pairs],
          [(b"new", True), (b"shop", False), (b"data", False), (b"gone", False)])


@pytest.mark.parametrize("path", ["namespaces/shop", "pods/shop/a"])
@pytest.mark.parametrize("owner, status", [({"uid": "node"}, 0), ({"uid": "node"} | MARKED, 2), ({"uid": "other"}, 2), (None, 2)])
def test_an_object_returns_only_if_its_outside_owner_stays(registry, path, owner, status):
    revision = registry.put(path, "dependent", ownerReferences=[{"uid": "node", "kind": "Node", "name": "worker"}])
    registry.cli("del", "--prefix", "/registry/")
    if owner:
        registry.put("minions/worker", **owner)
    for word in "--dry-run", "--yes":
        done = registry.try_cli("revert", "--kubernetes-namespace", "shop", "--to", revision, word, status=status)
        equal("Node worker" in done.stderr, status == 2)
    equal("dependent" in registry.objects(), status == 0)
    registry.revert(revision, "--skip-cluster-checks")
    assert "dependent" in registry.objects()


@pytest.mark.parametrize("old, other, status", [
    ({"clusterIP": "10.0.0.1"}, {"clusterIP": "10.0.0.1"}, 2), ({"clusterIPs": ["10.0.0.1", "fd::1"]}, {"clusterIP": "fd::1"}, 2),
    ({"ports": [{"nodePort": 30080}]}, {"healthCheckNodePort": 30080}, 2), ({"clusterIP": "None"}, {"clusterIP": "None"}, 0),
    ({"clusterIP": "10.0.0.1", "ports": [{"port": 80}]}, {"clusterIP": "10.0.0.2", "ports": [{"port": 80}]}, 0)])
def test_no_two_services_get_one_address(registry, old, other, status):
    revision = registry.put("services/specs/shop/web", "web", spec=old)
    registry.cli("del", "/registry/services/specs/shop/web")
    registry.put("services/specs/shop/heir", "heir", spec=other)
    registry.revert(revision, status=status)
    equal("web" in registry.objects(), status == 0)
    # A prefix's revert deletes the newer service, which frees the address.
    registry.cli("revert", "/registry/services/", "--to", revision, "--yes")
    equal(registry.objects(), ["ns", "web"])

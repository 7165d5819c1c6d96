"""Kubernetes keeps its cluster's state in Swiftwater: a real kube-apiserver and its controllers, while members are killed.

KILLS sets how many members are killed. AGAINST=etcd runs the same on real etcd, for comparison.
"""

import http.client
import json
import os
import threading
import time

import grpc
import pytest
import yaml
from etcd import rpc_pb2, rpc_pb2_grpc
from etcd_stores import AGAINST_ETCD, Etcd
from expect import equal, eventually, true
from kubernetes import MAPS, ControlPlane, Refused
from members import CHANNEL
from page_kubernetes import check_dashboard
from rig import ROOT
from tls import SecureCluster

pytestmark = pytest.mark.suite(needs=("kube-apiserver", "kube-controller-manager"), seconds=90, io_threads=2)
only_ours = pytest.mark.skipif(AGAINST_ETCD, reason="etcd has no such feature")
KILLS = int(os.environ.get("KILLS", 6))


def members():
    """Ours have TLS, as kube-apiserver is used to; what the checks themselves ask goes without."""
    if AGAINST_ETCD:
        return Etcd(3)
    cluster = SecureCluster(flags=["--insecure"], client="kubernetes")
    for member in cluster.members:
        member.flags += ["--archive", (cluster.directory / "archive").as_uri()]
    return cluster


@pytest.fixture(scope="module")
def plane():
    with members() as cluster:
        yield ControlPlane(cluster)


def test_manifests(plane):
    api = plane.api()
    for manifest in yaml.safe_load_all((ROOT / "packaging/kubernetes/swiftwater.yaml").read_text()):
        group = "api/v1" if manifest["apiVersion"] == "v1" else f"apis/{manifest['apiVersion']}"
        api("POST", f"/{group}/namespaces/default/{manifest['kind'].lower()}s?dryRun=All&fieldValidation=Strict", manifest)


def test_controllers(plane):
    """Each pod goes through several controllers, which all follow watches."""
    api = plane.api()
    labels = {"app": "web"}
    api("POST", "/apis/apps/v1/namespaces/default/deployments", {
        "metadata": {"name": "web"},
        "spec": {"replicas": 20, "selector": {"matchLabels": labels},
                 "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "none"}]}}}})
    pods = "/api/v1/namespaces/default/pods?labelSelector=app%3Dweb"
    eventually(lambda: len(api("GET", pods)["items"]) == 20, "20 pods", seconds=120, pause=0.3)
    api("DELETE", "/apis/apps/v1/namespaces/default/deployments/web")
    eventually(lambda: not api("GET", pods)["items"], "no pods", seconds=120, pause=0.3)


def test_namespaces(plane):
    """A namespace takes with it what is in it."""
    api = plane.api()
    api("POST", "/api/v1/namespaces", {"metadata": {"name": "short"}})
    for i in range(10):
        api("POST", "/api/v1/namespaces/short/configmaps", {"metadata": {"name": f"m{i}"}})
    api("DELETE", "/api/v1/namespaces/short")
    eventually(lambda: "short" not in [item["metadata"]["name"] for item in api("GET", "/api/v1/namespaces")["items"]],
               "the namespace is gone", seconds=120, pause=0.3)


@only_ours
def test_dashboard(plane):
    check_dashboard(plane)


@only_ours
def test_revert(plane):
    """kube-apiserver compacts the history, so the archive serves. The watch is fed from its cache, which follows the store."""
    api, cluster, maps = plane.api(), plane.cluster, "/api/v1/namespaces/undo/configmaps"
    api("POST", "/api/v1/namespaces", {"metadata": {"name": "undo"}})
    made = [api("POST", maps, {"metadata": {"name": f"m{i}", "labels": {"ours": "yes"}}, "data": {"n": str(i)}}) for i in range(30)]
    api("DELETE", f"{maps}?labelSelector=ours")
    emptied = api("GET", f"{maps}?labelSelector=ours")
    equal(emptied["items"], [])
    watch = plane.api().open("GET", f"{maps}?labelSelector=ours&watch=1&resourceVersion={emptied['metadata']['resourceVersion']}")
    command = [cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], "revert", "/registry/configmaps/undo/m", "--yes",
               "--to", made[-1]["metadata"]["resourceVersion"], "--from", (cluster.directory / "archive").as_uri()]
    eventually(lambda: cluster.run(*command).returncode == 0, "the revert finds the revision", pause=0.5)
    equal([json.loads(watch.readline())["type"] for _ in made], ["ADDED"] * len(made))
    found = api("GET", f"{maps}?labelSelector=ours")["items"]
    equal({item["metadata"]["uid"]: item["data"] for item in found}, {item["metadata"]["uid"]: item["data"] for item in made})
    api("PUT", f"{maps}/m0", found[0] | {"data": {"n": "changed"}})


def test_pages(plane):
    """The pages of a list are all of one revision; once that is compacted, kube-apiserver says so."""
    api = plane.api()
    for i in range(30):
        api("POST", MAPS, {"metadata": {"name": f"page-{i:02}"}, "data": {"v": "old"}})
    page = api("GET", f"{MAPS}?limit=10&labelSelector=")
    names, first = [], page["metadata"]["continue"]
    api("DELETE", f"{MAPS}/page-29")
    while True:
        names += [item["metadata"]["name"] for item in page["items"]]
        if not (token := page["metadata"].get("continue")):
            break
        page = api("GET", f"{MAPS}?limit=10&continue={token}")
    true("page-29" in names, "a page shows what was there when the list began")

    def is_expired():
        try:
            api("GET", f"{MAPS}?limit=10&continue={first}")
        except Refused as refusal:
            return refusal.status == 410
    eventually(is_expired, "the list expires at a compaction", seconds=120, pause=0.3)


def test_events_end(plane):
    """Kubernetes' events hang on leases, several on each."""
    api = plane.api()
    events = "/api/v1/namespaces/default/events"
    watch = plane.api().open("GET", f"{events}?watch=1&fieldSelector=reason%3DBrief")
    for i in range(10):
        api("POST", events, {"metadata": {"name": f"e{i}"}, "reason": "Brief", "involvedObject": {"namespace": "default"}})
    equal(sorted(json.loads(watch.readline())["type"] for _ in range(20)), ["ADDED"] * 10 + ["DELETED"] * 10)
    eventually(lambda: not api("GET", events)["items"], "events are gone after their time", seconds=120, pause=0.3)


class Load:
    """Writers, watchers and readers, each of which notes what it was told."""

    def __init__(self, plane):
        self.plane, self.stopped, self.is_over = plane, threading.Event(), threading.Event()
        self.revisions = {}   # what was acknowledged of each config map, in order
        self.deleted = set()  # which ones somebody has begun to delete
        self.told = {}        # what the watch said of each
        self.faults, self.lists, self.writes = [], 0, 0
        self.since = plane.api()("GET", f"{MAPS}?limit=1")["metadata"]["resourceVersion"]

    def write(self, writer):
        api, number = self.plane.api(), 0
        while not self.stopped.is_set():
            name, number = f"w{writer}-{number}", number + 1
            try:
                self.write_one(api, name, number % 3 == 0)
            except Refused as refusal:
                if refusal.status != 500:  # a write whose outcome is unknown
                    self.faults.append(f"{name}: {refusal}")
            except (OSError, http.client.HTTPException):
                api = self.plane.api()

    def write_one(self, api, name, is_deleted):
        made = api("POST", MAPS, {"metadata": {"name": name}, "data": {"v": "0"}})
        self.revisions[name] = [int(made["metadata"]["resourceVersion"])]
        made["data"]["v"] = "1"
        self.revisions[name].append(int(api("PUT", f"{MAPS}/{name}", made)["metadata"]["resourceVersion"]))
        if is_deleted:
            self.deleted.add(name)
            api("DELETE", f"{MAPS}/{name}")
        self.writes += 1

    def watch(self):
        revision = int(self.since)
        while not self.is_over.is_set():
            try:
                answer = self.plane.api(timeout=3).open("GET", f"{MAPS}?watch=1&resourceVersion={revision}")
                while line := answer.readline():
                    event = json.loads(line)
                    if event["type"] == "ERROR":
                        break
                    told = int(event["object"]["metadata"]["resourceVersion"])
                    if told <= revision:
                        self.faults.append(f"the watch told revision {told} after {revision}")
                    revision = told
                    self.told.setdefault(event["object"]["metadata"]["name"], []).append(revision)
            except (OSError, ValueError, http.client.HTTPException):
                pass

    def read(self, who, list_names):
        """Whatever was acknowledged before a list began must be in it."""
        while not self.stopped.is_set():
            expected = set(self.revisions) - self.deleted
            try:
                names = list_names()
            except (Refused, OSError, http.client.HTTPException, grpc.RpcError):
                time.sleep(0.05)
                continue
            if missing := expected - names - self.deleted:
                self.faults.append(f"{time.strftime('%T')} a list by {who} lacks {len(missing)} of {len(expected)}: {sorted(missing)[:3]}")
            self.lists += 1

    def from_api(self):
        return {item["metadata"]["name"] for item in self.plane.api()("GET", MAPS)["items"]}


def reader_of_member(endpoint):
    """Lists the same keys directly from a member."""
    service = rpc_pb2_grpc.KVStub(grpc.insecure_channel(endpoint, CHANNEL))
    prefix = b"/registry/configmaps/default/"

    def list_names():
        answer = service.Range(rpc_pb2.RangeRequest(key=prefix, range_end=prefix[:-1] + b"0", keys_only=True), timeout=10)
        return {kv.key.decode().rsplit("/", 1)[1] for kv in answer.kvs}
    return list_names


def test_members_killed(plane):
    """Nothing that kube-apiserver acknowledged is lost, and each watcher learns of each change once, in order."""
    cluster, load = plane.cluster, Load(plane)
    threads = [threading.Thread(target=load.write, args=(writer,)) for writer in range(6)]
    threads += [threading.Thread(target=load.read, args=("kube-apiserver", load.from_api))]
    threads += [threading.Thread(target=load.read, args=(endpoint, reader_of_member(endpoint))) for endpoint in cluster.endpoints]

    def write_on():
        before = load.writes, load.lists
        eventually(lambda: load.writes > before[0] + 20 and load.lists > before[1] + 10, "writes and lists go on")

    def gaps():
        return [name for name, revisions in load.revisions.items() if not is_part(revisions, load.told.get(name, []))]

    for thread in [*threads, threading.Thread(target=load.watch)]:
        thread.start()
    try:
        for turn in range(KILLS):
            write_on()
            victim = cluster[turn // 2 % 3] if turn % 2 else cluster.leader()
            victim.kill()
            write_on()
            victim.start().wait_until_ready()
        write_on()
        load.stopped.set()
        for thread in threads:
            thread.join()
        eventually(lambda: not gaps(), "the watch has told every acknowledged change")
    finally:
        load.stopped.set()
        load.is_over.set()
    equal(load.faults[:5], [])


def is_part(some, of):
    rest = iter(of)
    return all(item in rest for item in some)


def test_restart(plane):
    """A new kube-apiserver finds what the last one left."""
    plane.api()("POST", MAPS, {"metadata": {"name": "left"}})
    names = {item["metadata"]["name"] for item in plane.api()("GET", MAPS)["items"]}
    # SIGTERM would wait a minute for the controllers' watches.
    plane.api_process.kill()
    plane.start_api()
    equal({item["metadata"]["name"] for item in plane.api()("GET", MAPS)["items"]} ^ names, set())

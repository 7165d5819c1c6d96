"""Kubernetes keeps its cluster's state in Swiftwater: a real kube-apiserver and its controllers, while members are killed.

    kubernetes.py BINARIES [--seconds 20]

`--seconds`: how long clients write while members are killed. `etcd` instead of BINARIES runs the same on real etcd, for comparison.
"""

import argparse
import contextlib
import http.client
import json
import os
import pathlib
import random
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import time

import grpc
import yaml

from cluster import ROOT, free_ports
from etcd_stores import Etcd, etcd_stubs, wait_until_ready
from expect import equal, eventually, true
from page_kubernetes import check_dashboard
from runner import Runner
from tls import Certificates, SecureCluster

HOME = ROOT / ".venv/kubernetes/bin"
MAPS = "/api/v1/namespaces/default/configmaps"


def check_manifests(plane):
    api = plane.api()
    for manifest in yaml.safe_load_all((ROOT / "packaging/kubernetes/swiftwater.yaml").read_text()):
        group = "api/v1" if manifest["apiVersion"] == "v1" else f"apis/{manifest['apiVersion']}"
        api("POST", f"/{group}/namespaces/default/{manifest['kind'].lower()}s?dryRun=All&fieldValidation=Strict", manifest)


def check_controllers(plane):
    """Each pod goes through several controllers, which all follow watches."""
    api = plane.api()
    labels = {"app": "web"}
    api("POST", "/apis/apps/v1/namespaces/default/deployments", {
        "metadata": {"name": "web"},
        "spec": {"replicas": 20, "selector": {"matchLabels": labels},
                 "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "none"}]}}}})
    pods = "/api/v1/namespaces/default/pods?labelSelector=app%3Dweb"
    eventually(lambda: len(api("GET", pods)["items"]) == 20, "20 pods", seconds=60)
    api("DELETE", "/apis/apps/v1/namespaces/default/deployments/web")
    eventually(lambda: not api("GET", pods)["items"], "no pods", seconds=60)


def check_namespaces(plane):
    """A namespace takes with it what is in it."""
    api = plane.api()
    api("POST", "/api/v1/namespaces", {"metadata": {"name": "short"}})
    for i in range(10):
        api("POST", "/api/v1/namespaces/short/configmaps", {"metadata": {"name": f"m{i}"}})
    api("DELETE", "/api/v1/namespaces/short")
    eventually(lambda: "short" not in [item["metadata"]["name"] for item in api("GET", "/api/v1/namespaces")["items"]],
               "the namespace is gone", seconds=60)


def check_revert(plane):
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
    eventually(lambda: subprocess.run(command, capture_output=True).returncode == 0, "the revert finds the revision", 30)
    equal([json.loads(watch.readline())["type"] for _ in made], ["ADDED"] * len(made))
    found = api("GET", f"{maps}?labelSelector=ours")["items"]
    equal({item["metadata"]["uid"]: item["data"] for item in found}, {item["metadata"]["uid"]: item["data"] for item in made})
    api("PUT", f"{maps}/m0", found[0] | {"data": {"n": "changed"}})


def check_pages(plane):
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
    eventually(is_expired, "the list expires at a compaction", seconds=60)


def check_events_end(plane):
    """Kubernetes' events hang on leases, several on each."""
    api = plane.api()
    events = "/api/v1/namespaces/default/events"
    for i in range(10):
        api("POST", events, {"metadata": {"name": f"e{i}"}, "involvedObject": {"namespace": "default"}})
    true(len(api("GET", events)["items"]) >= 10, "events are there")
    eventually(lambda: not api("GET", events)["items"], "events are gone after their time", seconds=60)


class Load:
    """Writers, watchers and readers, each of which notes what it was told."""

    def __init__(self, plane):
        self.plane, self.stopped = plane, threading.Event()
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
        while not self.stopped.is_set():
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


def reader_of_member(endpoint, stubs):
    """Lists the same keys directly from a member."""
    messages, services = stubs
    service = services.KVStub(grpc.insecure_channel(endpoint, options=[("grpc.max_receive_message_length", -1)]))
    prefix = b"/registry/configmaps/default/"

    def list_names():
        answer = service.Range(messages.RangeRequest(key=prefix, range_end=prefix[:-1] + b"0", keys_only=True), timeout=10)
        return {kv.key.decode().rsplit("/", 1)[1] for kv in answer.kvs}
    return list_names


def check_members_killed(plane, seconds):
    """Nothing that kube-apiserver acknowledged is lost, and each watcher learns of each change once, in order."""
    cluster, load, stubs = plane.cluster, Load(plane), etcd_stubs()
    threads = [threading.Thread(target=load.write, args=(writer,)) for writer in range(6)]
    threads += [threading.Thread(target=load.watch), threading.Thread(target=load.read, args=("kube-apiserver", load.from_api))]
    threads += [threading.Thread(target=load.read, args=(endpoint, reader_of_member(endpoint, stubs))) for endpoint in cluster.endpoints]
    for thread in threads:
        thread.start()
    until = time.monotonic() + seconds
    kills = 0
    while time.monotonic() < until:
        time.sleep(random.uniform(1, 3))
        victim = random.randrange(len(cluster.processes))
        cluster.processes[victim].kill()
        cluster.processes[victim].wait()
        kills += 1
        time.sleep(random.uniform(0.2, 2))
        cluster.restart(victim)
        wait_until_ready(cluster.endpoints[victim])
    before = load.writes
    eventually(lambda: load.writes > before + 10, "writes go on")
    load.stopped.set()
    for thread in threads:
        thread.join()
    equal(load.faults[:5], [])
    gaps = [name for name, revisions in load.revisions.items() if not is_part(revisions, load.told.get(name, []))]
    print(f"      {len(load.revisions)} objects, {load.lists} lists, {kills} kills")
    true(len(gaps) <= 6, f"the watch lacks changes of {gaps[:5]}")  # the last one of each writer may come after the watcher's end


def is_part(some, of):
    rest = iter(of)
    return all(item in rest for item in some)


def check_restart(plane):
    """A new kube-apiserver finds what the last one left."""
    names = {item["metadata"]["name"] for item in plane.api()("GET", MAPS)["items"]}
    plane.api_process.terminate()
    plane.api_process.wait()
    plane.start_api()
    equal({item["metadata"]["name"] for item in plane.api()("GET", MAPS)["items"]} ^ names, set())


class ArchivingCluster(SecureCluster):
    def arguments(self, i):
        return super().arguments(i) + ["--archive", (self.directory / "archive").as_uri()]


@contextlib.contextmanager
def members(binaries):
    """Ours have TLS, as kube-apiserver is used to; what the checks themselves ask goes without."""
    if str(binaries) == "etcd":
        with Etcd(3) as cluster:
            yield cluster
        return
    with tempfile.TemporaryDirectory(prefix="swiftwater-certs-") as directory:
        certificates = Certificates(binaries, directory + "/certs")
        certificates.make("client", "kubernetes")
        with ArchivingCluster(binaries, certificates, insecure=(0, 1, 2)) as cluster:
            yield cluster


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", type=pathlib.Path)
    parser.add_argument("--seconds", type=float, default=20)
    options = parser.parse_args()
    runner = Runner()
    with members(options.binaries) as cluster:
        for endpoint in cluster.endpoints:
            wait_until_ready(endpoint)
        plane = ControlPlane(cluster)
        try:
            runner.check("a deployment becomes pods, and takes them with it", check_controllers, plane)
            runner.check("Kubernetes accepts our own manifests", check_manifests, plane)
            runner.check("a namespace takes with it what is in it", check_namespaces, plane)
            runner.check("the pages of a list belong together", check_pages, plane)
            runner.check("events end with their time to live", check_events_end, plane)
            if not isinstance(cluster, Etcd):
                runner.check("the dashboard shows Kubernetes' objects", check_dashboard, plane)
                runner.check("deleted ConfigMaps come back by revert", check_revert, plane)
            runner.check("nothing is lost while members are killed", check_members_killed, plane, options.seconds)
            runner.check("a new kube-apiserver finds everything", check_restart, plane)
        finally:
            plane.stop()
        if runner.failures:
            print(cluster.logs())
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

"""A stand-in for the kubelet, the scheduler, DNS and storage. It runs each pod as a process, in the files of our image.

A pod gets its command, environment, user, volumes and probes, and a new address in a private network. Resource limits, seccomp and
network policies are not applied.
"""

import base64
import io
import itertools
import os
import re
import shlex
import sys
import tarfile
import threading
import time

from etcd_rig import http_get
from isolated_hosts import Host
from kubernetes import Refused
from rig import ROOT, Process


class Pod:
    """Raises Refused or KeyError while a secret or a claim is missing."""

    def __init__(self, kubelet, manifest):
        self.kubelet, self.metadata, self.spec = kubelet, manifest["metadata"], manifest["spec"]
        self.name, (self.container,) = self.metadata["name"], self.spec["containers"]
        self.user = self.spec["securityContext"] | self.container["securityContext"]
        self.volumes = {volume["name"]: self.make_volume(volume) for volume in self.spec.get("volumes", [])}
        number = next(kubelet.numbers)
        self.host = Host(kubelet.rig, f"host{number}", number)
        self.host.connect(kubelet.hub)
        self.process = Process(kubelet.rig, f"{self.metadata['namespace']}-{self.name}")
        self.is_ready, self.is_deleted, self.starts, self.start_at, self.reported = False, False, 0, 0, None

    def get(self, kind, name, optional=False):
        try:
            return self.kubelet.api("GET", f"/api/v1/namespaces/{self.metadata['namespace']}/{kind}/{name}")
        except Refused:
            if not optional:
                raise
            return {}

    def secret(self, name, optional=False):
        return {key: base64.b64decode(value) for key, value in self.get("secrets", name, optional).get("data", {}).items()}

    def make_volume(self, volume):
        claim = volume.get("persistentVolumeClaim")
        name = self.get("persistentvolumeclaims", claim["claimName"])["metadata"]["uid"] if claim else self.metadata["uid"] + volume["name"]
        path = self.kubelet.rig.directory / "volumes" / name
        path.mkdir(parents=True, exist_ok=True)
        if source := volume.get("secret"):
            data = self.secret(source["secretName"], source.get("optional"))
            for item in source.get("items") or [{"key": key, "path": key} for key in data]:
                (path / item["path"]).write_bytes(data[item["key"]])
        else:
            os.chown(path, 0, self.user["fsGroup"])
            path.chmod(0o2770)
        return path

    def environment(self):
        found = {key: value.decode() for source in self.container.get("envFrom", [])
                 for key, value in self.secret(source["secretRef"]["name"]).items()}
        for variable in self.container["env"]:
            match variable.get("valueFrom"):
                case None:
                    value = re.sub(r"\$\((\w+)\)", lambda name: found.get(name[1], name[0]), variable["value"])
                case {"fieldRef": {"fieldPath": "metadata.name"}}:
                    value = self.name
                case {"fieldRef": {"fieldPath": "metadata.namespace"}}:
                    value = self.metadata["namespace"]
                case {"configMapKeyRef": source}:
                    value = self.get("configmaps", source["name"], source.get("optional")).get("data", {source["key"]: ""})[source["key"]]
                case {"secretKeyRef": source}:
                    value = self.secret(source["name"], source.get("optional")).get(source["key"], b"").decode()
                case other:
                    raise AssertionError(f"the stand-in does not know {other}")
            found[variable["name"]] = value
        return found

    def inside(self, *command):
        root = self.kubelet.image
        mounts = [("/proc", root / "proc"), ("/dev", root / "dev")]
        mounts += [(self.volumes[mount["name"]], root / mount["mountPath"][1:]) for mount in self.container.get("volumeMounts", [])]
        for _, target in mounts:
            target.mkdir(parents=True, exist_ok=True)
        script = "".join(shlex.join(["mount", "--rbind", str(source), str(target)]) + "; " for source, target in mounts) + 'exec "$@"'
        return ["nsenter", f"--target={self.host.holder}", "--net", "unshare", "--mount", "sh", "-ec", script, "-",
                "env", "-i", "PATH=/usr/bin", *(f"{name}={value}" for name, value in self.variables.items()),
                "unshare", f"--root={root}", f"--setuid={self.user['runAsUser']}", f"--setgid={self.user['runAsGroup']}", *command]

    def exec(self, *command, status=0):
        return self.kubelet.rig.run(*self.inside(*command), status=status)

    def start(self):
        self.variables = self.environment()
        self.process.arguments = self.inside(*self.container["command"], *self.container.get("args", []))
        self.process.start()
        self.starts, self.start_at = self.starts + 1, time.monotonic() + 2
        self.has_started, self.failures, self.probe_at = "startupProbe" not in self.container, {}, {}

    def probe(self, kind):
        """True after a success, False after enough failures, and None otherwise."""
        if not (probe := self.container.get(kind)):
            return True
        if time.monotonic() < self.probe_at.get(kind, 0):
            return None
        self.probe_at[kind] = time.monotonic() + probe["periodSeconds"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == probe["httpGet"]["port"])
        with self.kubelet.hub.network():
            status, _ = http_get(f"http://{self.host.address}:{port}{probe['httpGet']['path']}", timeout=probe["timeoutSeconds"])
        self.failures[kind] = 0 if status == 200 else self.failures.get(kind, 0) + 1
        return True if status == 200 else False if self.failures[kind] >= probe["failureThreshold"] else None

    def tend(self):
        if not self.process.is_running:
            self.is_ready = False
            if self.starts and self.spec["restartPolicy"] == "Never":
                return self.report("Failed" if self.process.child.returncode else "Succeeded")
            if time.monotonic() >= self.start_at:
                self.start()
            return self.report("Running")
        is_alive = self.probe("livenessProbe" if self.has_started else "startupProbe")
        self.has_started |= bool(is_alive)
        if is_alive is False:
            self.process.kill()
        elif self.has_started and (is_ready := self.probe("readinessProbe")) is not None:
            self.is_ready = is_ready
        return self.report("Running")

    def report(self, phase):
        if self.reported == (phase, self.is_ready):
            return
        condition = {"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
        manifest = self.get("pods", self.name)
        manifest["metadata"]["uid"] = self.metadata["uid"]
        manifest["status"] |= {"phase": phase, "conditions": [condition], "podIP": self.host.address}
        self.kubelet.api("PUT", f"/api/v1/namespaces/{self.metadata['namespace']}/pods/{self.name}/status", manifest)
        self.reported = (phase, self.is_ready)


class Kubelet(threading.Thread):
    def __init__(self, rig, api):
        super().__init__()
        self.rig, self.api, self.pods, self.numbers, self.ends = rig, api, {}, itertools.count(2), threading.Event()
        self.hub = Host(rig, "hub", 1)
        self.hub.connect(self.hub)
        self.image = rig.directory / "image"
        sys.path.append(str(ROOT / "packaging/tools"))
        from image import root_filesystem
        with tarfile.open(fileobj=io.BytesIO(root_filesystem(rig.binaries, [], "0"))) as files:
            files.extractall(self.image)
        (self.image / "etc/nsswitch.conf").write_text("hosts: files\n")
        self.start()
        rig.callback(self.join)
        rig.callback(self.ends.set)

    def run(self):
        while not self.ends.wait(0.2):
            wanted = {(pod["metadata"]["namespace"], pod["metadata"]["name"]): pod for pod in self.api("GET", "/api/v1/pods")["items"]}
            for key, pod in list(self.pods.items()):
                if key not in wanted or wanted[key]["metadata"]["uid"] != pod.metadata["uid"]:
                    self.end(key, pod)
            for key, manifest in wanted.items():
                try:
                    if key not in self.pods:
                        self.pods[key] = Pod(self, manifest)
                    elif not self.pods[key].is_deleted:
                        self.pods[key].tend()
                except (Refused, KeyError) as error:
                    print(f"{key} waits: {error!r}")
            self.publish_names()

    def end(self, key, pod):
        if not pod.process.is_running:
            os.kill(pod.host.holder, 9)
            del self.pods[key]
        elif not pod.is_deleted:
            pod.process.child.terminate()
        pod.is_deleted, pod.is_ready = True, False

    def publish_names(self):
        lines = []
        for service in self.api("GET", "/api/v1/services")["items"]:
            name, namespace, spec = service["metadata"]["name"], service["metadata"]["namespace"], service["spec"]
            for pod in self.pods.values():
                is_selected = "selector" in spec and spec["selector"].items() <= pod.metadata["labels"].items()
                if pod.metadata["namespace"] == namespace and is_selected and (pod.is_ready or spec.get("publishNotReadyAddresses")):
                    own = f"{pod.spec['hostname']}." if pod.spec.get("subdomain") == name else ""
                    lines.append(f"{pod.host.address} {own}{name}.{namespace}.svc.cluster.local\n")
        (self.image / "etc/hosts.new").write_text("".join(lines))
        (self.image / "etc/hosts.new").rename(self.image / "etc/hosts")

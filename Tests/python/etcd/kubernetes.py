"""Kubernetes' own servers, and a client of its API."""

import http.client
import json
import os
import shutil
import ssl

from expect import eventually
from rig import PATIENCE, ROOT, Process, free_ports

HOME = ROOT / ".venv/kubernetes/bin"
MAPS = "/api/v1/namespaces/default/configmaps"


def program(name):
    path = shutil.which(name, path=f"{HOME}:{os.environ['PATH']}")
    assert path, f"there is no {name}: `scripts/setup kubernetes` installs it where there is micromamba, mamba or conda"
    return path


class API:
    """One connection with kube-apiserver, as its administrator."""

    def __init__(self, port, timeout=PATIENCE):
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, context=ssl._create_unverified_context(), timeout=timeout)

    def open(self, method, path, body=None):
        headers = {"Authorization": "Bearer secret", "Content-Type": "application/json"}
        self.connection.request(method, path, json.dumps(body) if body is not None else None, headers)
        return self.connection.getresponse()

    def __call__(self, method, path, body=None):
        answer = self.open(method, path, body)
        content = json.loads(answer.read())
        if answer.status not in (200, 201, 202):
            raise Refused(answer.status, content.get("message"))
        return content


class Refused(Exception):
    @property
    def status(self):
        return self.args[0]


class ControlPlane:
    """kube-apiserver and kube-controller-manager on the members of a cluster."""

    def __init__(self, cluster, api_flags=(), manager_flags=()):
        self.cluster, self.directory = cluster, cluster.directory
        (self.port,) = free_ports(1)
        cluster.run("openssl", "genrsa", "-out", "accounts.key", "2048", status=0)
        (self.directory / "tokens").write_text("secret,admin,admin,system:masters\n")
        server = f"https://127.0.0.1:{self.port}"
        (self.directory / "kubeconfig").write_text(json.dumps({
            "clusters": [{"name": "c", "cluster": {"server": server, "insecure-skip-tls-verify": True}}],
            "users": [{"name": "u", "user": {"token": "secret"}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}], "current-context": "c"}))
        certificates = getattr(self.cluster, "certificates", None)
        files = certificates and {"cafile": "ca.crt", "certfile": "kubernetes.crt", "keyfile": "kubernetes.key"} or {}
        servers = ",".join(f"{'https' if files else 'http'}://{endpoint}" for endpoint in self.cluster.endpoints)
        self.api_process = Process(
            cluster, "kube-apiserver", program("kube-apiserver"),
            f"--etcd-servers={servers}", f"--secure-port={self.port}", "--bind-address=127.0.0.1",
            "--cert-dir=certificates", "--token-auth-file=tokens", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.0.0.0/16",
            "--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key",
            "--service-account-issuer=https://kubernetes.default.svc", "--endpoint-reconciler-type=none", "--event-ttl=5s",
            "--etcd-compaction-interval=10s", *(f"--etcd-{flag}={certificates.file(file)}" for flag, file in files.items()),
            *api_flags)
        self.start_api()
        cluster.spawn("kube-controller-manager", program("kube-controller-manager"), "--kubeconfig=kubeconfig",
                      "--service-account-private-key-file=accounts.key", "--use-service-account-credentials", "--secure-port=0",
                      "--leader-elect=false", *manager_flags)

    def start_api(self):
        self.api_process.start()
        eventually(self.is_ready, "kube-apiserver is ready", seconds=180, pause=0.2)

    def is_ready(self):
        self.api_process.assert_running()
        try:
            return self.api().open("GET", "/readyz").status == 200
        except OSError:
            return False

    def api(self, **options):
        return API(self.port, **options)

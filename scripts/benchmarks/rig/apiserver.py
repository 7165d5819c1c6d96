"""A real kube-apiserver on a cluster of either store."""

import http.client
import json
import os
import shutil
import subprocess
import ssl
from typing import Any

from .base import ROOT, RequestFailure, require, wait_for
from .cluster import Cluster


def find_program() -> str:
    subprocess.run([ROOT / "scripts/setup", "kubernetes"], check=True)
    path = shutil.which("kube-apiserver", path=f"{ROOT / '.venv/kubernetes/bin'}:{os.environ['PATH']}")
    require(path, "there is no kube-apiserver: put it on PATH, or install micromamba, mamba or conda")
    return str(path)


class Connection:
    """One connection, as the administrator."""

    def __init__(self, address: str) -> None:
        context = ssl.create_default_context()
        # The server makes its own certificate.
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.http = http.client.HTTPSConnection(address, context=context, timeout=30)

    def send(self, method: str, path: str, body: object = None) -> bytes:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": "Bearer secret", "Content-Type": kind}
        try:
            self.http.request(method, path, None if body is None else json.dumps(body), headers)
            response = self.http.getresponse()
            content = response.read()
        except (OSError, http.client.HTTPException) as error:
            self.http.close()
            raise RequestFailure(f"{method} {path}: {error}") from None
        if response.status >= 300:
            raise RequestFailure(f"{method} {path}: status {response.status}: {content[:300]!r}")
        return content

    def get(self, path: str) -> Any:
        return json.loads(self.send("GET", path))


class APIServer:
    """It runs for the length of a `with` block. The cluster must have mutual TLS."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.address = cluster, cluster.rig.free_address()

    def __enter__(self) -> "APIServer":
        rig, directory = self.cluster.rig, self.cluster.directory
        key, tokens = directory / "accounts.key", directory / "tokens"
        rig.spawn("openssl", ["openssl", "genrsa", "-out", key, "2048"]).result()
        tokens.write_text("secret,admin,admin,system:masters\n")
        files = zip(("cafile", "certfile", "keyfile"), rig.credentials(), strict=True)
        self.process = rig.spawn("kube-apiserver", [
            find_program(), "--etcd-servers=" + ",".join(member.url for member in self.cluster.members),
            *(f"--etcd-{flag}={path}" for flag, path in files), "--bind-address=127.0.0.1", f"--secure-port={self.address.split(':')[1]}",
            f"--cert-dir={directory}/certificates", f"--token-auth-file={tokens}", "--service-cluster-ip-range=10.0.0.0/16",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}", "--endpoint-reconciler-type=none",
            "--service-account-issuer=https://kubernetes.default.svc", "--disable-admission-plugins=ServiceAccount"])
        connection = self.connect()

        def is_ready() -> bytes:
            self.process.require_running()
            return connection.send("GET", "/readyz")

        wait_for("kube-apiserver", is_ready, 180, 0.2)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()

    def connect(self) -> Connection:
        return Connection(self.address)

"""A member as an HTTP client sees it."""

import base64
import itertools
import socket
import time

import httpx
from expect import equal, eventually, true
from members import Cluster
from rig import PATIENCE, free_address

MIB = 1024 * 1024
VALUE_LIMIT = MIB + MIB // 2
_count = itertools.count()


class HTTPCluster(Cluster):
    """`clients` speak HTTP to the members: at the one port of each, but for the last, which has a second port for it."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.http = [*self.endpoints[:-1], free_address()]
        self[-1].flags += ["--http", self.http[-1]]
        self.clients = [Member(address) for address in self.http]
        for client in self.clients:
            self.callback(client.client.close)


class Member:
    def __init__(self, address):
        self.address = address
        self.client = httpx.Client(base_url=f"http://{address}", timeout=PATIENCE)

    def key(self, hint="k"):
        """A key that nothing else has used."""
        return f"{hint}-{time.time_ns()}-{next(_count)}"

    def get(self, path, **more):
        return self.client.get(path, **more)

    def post(self, path, body, **more):
        return self.client.post(path, json=body, **more)

    def v1(self, name, body=None):
        return self.post(f"/v1/{name}", {} if body is None else body)

    def raw(self, method, path, body=b"", headers=()):
        """The path as it stands: httpx would tidy it. On a connection of its own."""
        return Raw(self.address, method, path, body, headers)

    @staticmethod
    def bytes(content):
        """Bytes as the API writes them."""
        try:
            return content.decode()
        except UnicodeDecodeError:
            return {"base64": base64.b64encode(content).decode()}


class Raw:
    def __init__(self, address, method, path, body, headers, own_host=True):
        host, port = address.rsplit(":", 1)
        with socket.create_connection((host, int(port)), timeout=PATIENCE) as connection:
            lines = [f"{method} {path} HTTP/1.1", *([f"Host: {address}"] if own_host else []), f"Content-Length: {len(body)}",
                     "Connection: close", *headers]
            try:
                connection.sendall("\r\n".join(lines).encode() + b"\r\n\r\n" + body)
            except (BrokenPipeError, ConnectionResetError):
                pass  # It has seen enough of the body to answer.
            received = b""
            try:
                while chunk := connection.recv(1 << 16):
                    received += chunk
            except ConnectionResetError:
                pass
        head, _, self.content = received.partition(b"\r\n\r\n")
        first, *rest = head.decode().split("\r\n")
        self.status_code = int(first.split(" ")[1]) if first else None
        self.headers = {name.lower(): value.strip() for name, value in (line.split(":", 1) for line in rest)}
        self.text = self.content.decode(errors="replace")


def wait_until_ready(members):
    def ready():
        try:
            return all(member.get("/readyz").status_code == 200 for member in members)
        except httpx.TransportError:
            return False
    eventually(ready, "all members are ready")


def refused(answer, status, code, not_applied=True):
    equal((answer.status_code, answer.json()["code"], answer.json()["not_applied"]), (status, code, not_applied))
    true(answer.json()["message"], "a refusal says why")


def leader_of(members):
    """The place of the member that leads."""
    def leaders():
        found = [i for i, member in enumerate(members) if member.get("/v1/cluster/status").json()["role"] == "LEADER"]
        return len(found) == 1 and found
    return eventually(leaders, "one member leads")[0]

"""gRPC and HTTP requests to one member, with messages compiled from proto/ on import."""

import contextlib
import http.client
import ssl
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import grpc

from .base import ROOT, RequestFailure

sys.path.append(str(ROOT / "proto"))
etcd_pb, kv_pb, lease_pb = map(grpc.protos, ("etcd/rpc.proto", "swiftwater/v1/kv.proto", "swiftwater/v1/lease.proto"))

# Without a short backoff, the time of a restart would be that of the client's next attempt.
CHANNEL_OPTIONS = [
    ("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 100), ("grpc.use_local_subchannel_pool", 1),
    ("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0),
]


class Request(NamedTuple):
    path: str
    body: bytes


def etcd_request(method: str, **fields: object) -> Request:
    """`method` is like "KV/Range"."""
    return Request(f"/etcdserverpb.{method}", getattr(etcd_pb, method.split("/")[1] + "Request")(**fields).SerializeToString())


def native_request(method: str, **fields: object) -> Request:
    return Request(f"/swiftwater.v1.KV/{method}", getattr(kv_pb, method + "Request")(**fields).SerializeToString())


class Client:
    def __init__(self, address: str, credentials: tuple[Path, Path, Path] | None) -> None:
        self.address, self.url = address, f"{'https' if credentials else 'http'}://{address}"
        self.tls: ssl.SSLContext | None = None
        if credentials:
            authority, certificate, key = credentials
            self.tls = ssl.create_default_context(cafile=authority)
            self.tls.load_cert_chain(certificate, key)
            secrets = grpc.ssl_channel_credentials(authority.read_bytes(), key.read_bytes(), certificate.read_bytes())
            self.channel: Any = grpc.secure_channel(address, secrets, CHANNEL_OPTIONS)
        else:
            self.channel = grpc.insecure_channel(address, CHANNEL_OPTIONS)

    @contextlib.contextmanager
    def calling(self, path: str) -> Iterator[None]:
        try:
            yield
        except grpc.RpcError as error:
            raise RequestFailure(f"{self.url}{path}: {error.code().name}: {error.details()}") from None
        except (OSError, http.client.HTTPException) as error:
            raise RequestFailure(f"{self.url}{path}: {error}") from None

    def send(self, request: Request, timeout: float = 30) -> bytes:
        with self.calling(request.path):
            return bytes(self.channel.unary_unary(request.path)(request.body, timeout=timeout))

    @contextlib.contextmanager
    def stream(self, *requests: Request) -> Iterator[Iterator[bytes]]:
        with self.calling(requests[0].path):
            responses = self.channel.stream_stream(requests[0].path)((request.body for request in requests), timeout=3600)
            try:
                yield responses
            finally:
                responses.cancel()

    def etcd(self, method: str, timeout: float = 30, **fields: object) -> Any:
        return getattr(etcd_pb, method.split("/")[1] + "Response").FromString(self.send(etcd_request(method, **fields), timeout))

    def status(self) -> Any:
        return self.etcd("Maintenance/Status")

    def revision(self) -> int:
        """By a linearizable read, which a member serves only once it has caught up."""
        return int(self.etcd("KV/Range", key=b"probe").header.revision)

    def get(self, path: str, timeout: float = 5) -> str:
        connection = (http.client.HTTPSConnection(self.address, timeout=timeout, context=self.tls) if self.tls
                      else http.client.HTTPConnection(self.address, timeout=timeout))
        with self.calling(path), contextlib.closing(connection):
            connection.request("GET", path)
            response = connection.getresponse()
            if response.status != 200:
                raise RequestFailure(f"{self.url}{path}: status {response.status}")
            return response.read().decode()

    def metrics(self) -> dict[str, float]:
        samples = (line.rsplit(" ", 1) for line in self.get("/metrics", 30).splitlines() if line and not line.startswith("#"))
        return {name.removeprefix("swiftwater_"): float(value) for name, value in samples}

    def turns(self, since: dict[float, int] | None = None) -> dict[float, int]:
        """How many turns of the event loop took longer than each number of seconds."""
        buckets = {name.split('"')[1]: int(count) for name, count in self.metrics().items() if name.startswith("loop_turn_seconds_bucket")}
        total = buckets.pop("+Inf")
        return {float(bound): total - count - (since or {}).get(float(bound), 0) for bound, count in ({"0": 0} | buckets).items()}

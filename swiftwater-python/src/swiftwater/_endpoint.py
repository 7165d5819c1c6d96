"""The connection to one member, and streams that notice when it freezes."""

from __future__ import annotations

import math
import re
import threading
from functools import cached_property
from time import monotonic, sleep
from typing import Any

import grpc

from .v1 import auth_pb2, cluster_pb2, kv_pb2, lease_pb2

Metadata = tuple[tuple[str, str], ...]

SCHEMAS: dict[str, Any] = {"Auth": auth_pb2, "Cluster": cluster_pb2, "KV": kv_pb2, "Lease": lease_pb2}
OPTIONS = [
    # Refusing a large response would hide that a write was applied.
    ("grpc.max_receive_message_length", -1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
    ("grpc.dns_min_time_between_resolutions_ms", 1000),
    # Pings only discard dead connections. A short limit would break a slow link, so failover does not rely on them.
    ("grpc.keepalive_time_ms", 30_000),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_http_proxy", 0),
]
PROBE_SECONDS = 1
# A member reports progress on a watch every ten seconds.
SILENCE_SECONDS = 30


class Endpoint:
    def __init__(self, address: str, credentials: grpc.ChannelCredentials | None) -> None:
        found = re.fullmatch(r"(?:https?://)?((?:\[[^\]]+\]|[^\s:/]+):(\d+))/?", address)
        if not found or not 0 < int(found[2]) < 65536:
            raise ValueError(f"an endpoint must be HOST:PORT, not {address!r}")
        self.address = found[1]
        self.heard_at = -math.inf
        self._credentials = credentials
        self._methods: dict[str, Any] = {}
        self._probe: Any = None
        self._probed_at = -math.inf
        self._mutex = threading.Lock()

    @cached_property
    def _channel(self) -> grpc.Channel:
        target = f"dns:///{self.address}"
        return grpc.secure_channel(target, self._credentials, OPTIONS) if self._credentials else grpc.insecure_channel(target, OPTIONS)

    def method(self, name: str) -> Any:
        """The callable for a name such as "KV/Get". A bidirectional method is called with one request, for one response."""
        if name not in self._methods:
            service, call = name.split("/")
            schema = SCHEMAS[service]
            described = schema.DESCRIPTOR.services_by_name[service].methods_by_name[call]
            with self._mutex:
                make: Any = self._channel.unary_stream if call in ("Keys", "Range", "Watch") else self._channel.unary_unary
            self._methods[name] = make(f"/swiftwater.v1.{name}", getattr(schema, described.input_type.name).SerializeToString,
                                       getattr(schema, described.output_type.name).FromString)
        return self._methods[name]

    def probe(self) -> None:
        """Keeps `heard_at` current, without blocking. Health checks need no user, and count against no rate limit."""
        if self._probe and self._probe.done():
            if self._probe.code() != grpc.StatusCode.DEADLINE_EXCEEDED:
                self.heard_at = monotonic()
            self._probe = None
        if not self._probe and monotonic() >= self._probed_at + PROBE_SECONDS:
            self._probed_at = monotonic()
            check: Any = self._channel.unary_unary("/grpc.health.v1.Health/Check")
            self._probe = check.future(b"", timeout=SILENCE_SECONDS)

    def close(self) -> None:
        with self._mutex:
            self._channel.close()


class Stream:
    """A call without a deadline. It is cancelled once its member has been silent for `patience` while somebody reads."""

    def __init__(self, call: Any, endpoint: Endpoint, patience: float, watchdog: Watchdog) -> None:
        self.call = call
        self.endpoint = endpoint
        self._patience = patience
        self._watchdog = watchdog
        self._since = 0.0
        self._until = math.inf

    def read(self, until: float = math.inf) -> Any:
        """Returns the next message, or None at the end."""
        self._since = monotonic()
        self._until = min(until, self._since + SILENCE_SECONDS + self._patience)
        self._watchdog.add(self)
        try:
            return next(self.call, None)
        finally:
            self._watchdog.remove(self)

    def review(self) -> None:
        if monotonic() > self._since + PROBE_SECONDS:
            self.endpoint.probe()
        if monotonic() > min(self._until, max(self._since, self.endpoint.heard_at) + PROBE_SECONDS + self._patience):
            self.call.cancel()


class Watchdog:
    """Reviews the streams that are being read. Its thread runs only while there are any."""

    def __init__(self) -> None:
        self._streams: set[Stream] = set()
        self._mutex = threading.Lock()
        self._is_running = False

    def add(self, stream: Stream) -> None:
        with self._mutex:
            self._streams.add(stream)
            if not self._is_running:
                threading.Thread(target=self._run, name="swiftwater-watchdog", daemon=True).start()
                self._is_running = True

    def remove(self, stream: Stream) -> None:
        with self._mutex:
            self._streams.discard(stream)

    def _run(self) -> None:
        while True:
            sleep(0.1)
            with self._mutex:
                self._is_running = bool(self._streams)
                if not self._is_running:
                    return
                for stream in self._streams:
                    try:
                        stream.review()
                    except ValueError:
                        # The client has closed the channel.
                        stream.call.cancel()

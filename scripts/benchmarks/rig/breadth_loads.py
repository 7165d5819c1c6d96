"""The loads of `scripts/bench breadth`. Each function runs related rows on one new cluster, through etcd's API."""

import gzip
import http.client
import socket
import ssl
import time
from collections.abc import Callable
from typing import Any

from .base import require
from .client import etcd_pb, etcd_request
from .cluster import Cluster
from .crowd import Crowd, Fields
from .report import Figures


class Loads:
    def __init__(self, cluster: Cluster, scale: float) -> None:
        self.cluster, self.scale = cluster, scale
        self.member = cluster.follower() if len(cluster.members) > 1 else cluster.members[0]
        self.rows: dict[str, Figures] = {}

    def size(self, full: int) -> int:
        return max(1, round(full * self.scale))

    def measure(self, name: str, times: int, step: Callable[[int], object], each: float = 1) -> None:
        """Runs `step` so many times in turn. Each step counts as `each` operations."""
        cpu, slowest = self.cluster.cpu_seconds(), 0.0
        for number in range(times):
            began = time.perf_counter()
            step(number)
            slowest = max(slowest, time.perf_counter() - began)
        # An idle member may not run at all, and the ratios divide by this.
        used = max(self.cluster.cpu_seconds() - cpu, 1e-6)
        self.rows[name] = {"cpu_us": used / times / each * 1e6, "slowest_ms": slowest * 1e3}

    def put(self, key: bytes, size: int = 256) -> None:
        self.member.etcd("KV/Put", key=key, value=bytes(size))

    def fill(self, folder: str, changes: int, keys: int, size: int = 64) -> None:
        for first in range(0, changes, 100):
            numbers = {number % keys for number in range(first, min(changes, first + 100))}
            self.member.etcd("KV/Txn", success=[{"request_put": {"key": key(folder, number), "value": bytes(size)}} for number in numbers])

    def crowd(self, streams: int) -> Crowd:
        return Crowd([self.member.address], streams)


def key(folder: str, number: int) -> bytes:
    return f"/app/{folder}/{number:08}".encode()


def span(folder: str, first: int, end: int) -> dict[str, Any]:
    return {"key": key(folder, first), "range_end": key(folder, end)}


def resume(loads: Loads) -> None:
    count, changes = loads.size(1000), loads.size(50_000)
    loads.fill("busy", changes, 10_000)
    loads.fill("quiet", count, count)

    def catch_up(name: str, fields: Fields, watches: int = count, events: int = count, at_once: int = count) -> None:
        def step(_: int) -> None:
            with loads.crowd(min(at_once, watches, 100)) as crowd:
                while crowd.created < watches:
                    crowd.watch(min(at_once, watches), lambda n: fields(crowd.created + n) | {"start_revision": 2})
                crowd.wait_for_events(events)

        loads.measure(name, 3, step)

    catch_up("1,000 keys resume", lambda n: {"key": key("quiet", n)})
    catch_up("1,000 ranges resume", lambda n: span("quiet", n, n + 1))
    catch_up("1,000 ranges resume in turn", lambda n: span("quiet", n, n + 1), at_once=1)
    catch_up("1,000 watches of one range resume", lambda _: span("quiet", 0, 1))
    catch_up("One watch reads 50,000 changes", lambda _: span("busy", 0, 10_000), watches=1, events=changes)


def idle_watches(loads: Loads) -> None:
    count, seconds = loads.size(99_000), 10 * loads.scale
    loads.put(b"first")
    loads.cluster.wait_until_quiet(1)
    loads.measure("Idle second", 1, lambda _: time.sleep(seconds), seconds)
    with loads.crowd(10) as crowd:
        loads.measure("Open a key's watch", 1, lambda _: crowd.watch(count, lambda n: {"key": key("keys", n)}), count)

        def close(_: int) -> None:
            crowd.close()
            time.sleep(seconds / 5)

        loads.measure("Close a watch", 1, close, count)
    with loads.crowd(10) as crowd:
        def put_and_hear(number: int) -> None:
            loads.put(key("ranges", number * 7919 % count))
            crowd.wait_for_events(number + 1)

        def ask_progress(number: int) -> None:
            crowd.streams[0].ask([etcd_pb.WatchRequest(progress_request={})])
            crowd.wait(lambda: crowd.reports > number)

        loads.measure("Open a range's watch", 1, lambda _: crowd.watch(count, lambda n: span("ranges", n, n + 1)), count)
        loads.cluster.wait_until_quiet(1)
        loads.measure("Idle second beside 99,000 watches", 1, lambda _: time.sleep(seconds), seconds)
        loads.measure("Event beside 99,000 watches", loads.size(3000), put_and_hear)
        loads.measure("Progress of 9,900 watches", loads.size(200), ask_progress)


def fan_out(loads: Loads) -> None:
    def row(name: str, streams: int, watches: int, size: int) -> None:
        count = loads.size(watches)
        with loads.crowd(min(streams, count)) as crowd:
            def step(number: int) -> None:
                loads.put(name.encode(), size)
                crowd.wait_for_events((number + 1) * count)

            crowd.watch(count, lambda _: {"key": name.encode()})
            loads.measure(name, 20, step, count)

    row("Fan-out to 10,000 watches", 100, 10_000, 256)
    row("Fan-out to 900 connections", 900, 900, 256)
    row("Fan-out of 4 KiB on one stream", 1, 1000, 4 << 10)
    row("Fan-out of 100 KiB", 200, 200, 100 << 10)


def ranges(loads: Loads) -> None:
    count = loads.size(100_000)
    loads.fill("r", count, count, 256)
    loads.cluster.wait_until_quiet(1)

    def row(name: str, times: int, limit: int, **order: Any) -> None:
        def step(_: int) -> None:
            found = loads.member.etcd("KV/Range", **span("r", 0, count), limit=limit, **order)
            require(len(found.kvs) == min(limit, count) and found.count == count, f"{name}: the response is wrong")

        loads.measure(name, times, step)

    row("Page of 500 keys", 50, 500)
    row("Last of 100,000 keys", 10, 1, sort_order="DESCEND")
    row("Newest 10 of 100,000 keys", 10, 10, sort_order="DESCEND", sort_target="MOD")


def three_members(loads: Loads) -> None:
    def open_watch(number: int) -> None:
        with loads.member.stream(etcd_request("Watch/Watch", create_request=span("once", number, number + 1))) as responses:
            require(etcd_pb.WatchResponse.FromString(next(responses)).created, "a watch was not created")

    def time_to_live(_: int) -> None:
        require(loads.member.etcd("Lease/LeaseTimeToLive", ID=lease, keys=True).keys == [b"leased"], "a lease's keys are wrong")

    lease = loads.member.etcd("Lease/LeaseGrant", TTL=900).ID
    loads.member.etcd("KV/Put", key=b"leased", lease=lease)
    times = loads.size(1000)
    loads.measure("Put at a follower", times, lambda number: loads.put(key("k", number)))
    loads.measure("Get at a follower", times, lambda number: loads.member.etcd("KV/Range", key=key("k", number)))
    loads.measure("Watch stream at a follower", times, open_watch)
    loads.measure("Lease's keys at a follower", times, time_to_live)


def operations(loads: Loads) -> None:
    def scrape(_: int) -> None:
        connection.request("GET", "/metrics", headers={"Accept-Encoding": "gzip"})
        require(b"etcd_server_has_leader 1" in gzip.decompress(connection.getresponse().read()), "the metrics are wrong")

    loads.put(b"first")
    connection = http.client.HTTPConnection(loads.member.address, timeout=30)
    loads.measure("Metrics scrape", loads.size(200), scrape)
    connection.close()
    restart = loads.cluster.restart(loads.member)
    loads.rows["Restart"] = {"cpu_us": loads.cluster.cpu_seconds() * 1e6, "slowest_ms": restart * 1e3}


def handshakes(loads: Loads) -> None:
    tls = loads.member.tls or ssl.create_default_context()
    # Hosts differ in the curve that their OpenSSL prefers.
    tls.set_ecdh_curve("prime256v1")

    def connect(_: int) -> None:
        host, port = loads.member.address.split(":")
        with tls.wrap_socket(socket.create_connection((host, int(port)), 30), server_hostname=host) as link:
            link.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            require(link.recv(4096).startswith(b"HTTP/1.1 200"), "/version failed")

    loads.measure("Mutual TLS handshake", loads.size(300), connect)

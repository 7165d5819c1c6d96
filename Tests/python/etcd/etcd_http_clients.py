"""Clients that speak to etcd's JSON gateway, at their work: see test_etcd_clients.py."""

import threading
import time

import etcd3gw
from etcd_clients import host_and_port
from expect import equal, eventually, true
from rig import PATIENCE
from tooz import coordination


class Etcd3gw:
    """etcd3gw: what OpenStack's programs use."""

    def __init__(self, endpoint):
        self.client = etcd3gw.client(**host_and_port(endpoint), timeout=PATIENCE)

    def put(self, key, value):
        self.client.put(key, value)

    def get(self, key):
        return self.client.get(key)[0].decode()

    def use(self, space):
        client, told = self.client, []
        # The client does not say when its watch has begun.
        events, cancel = client.watch_prefix(f"{space}/", start_revision=int(client.status()["header"]["revision"]) + 1)
        listener = threading.Thread(target=lambda: told.extend(event for _, event in zip(range(4), events, strict=False)), daemon=True)
        listener.start()
        equal(client.create(f"{space}/a", "1"), True)
        equal(client.create(f"{space}/a", "2"), False)
        equal(client.replace(f"{space}/a", "1", "3"), True)
        equal(client.replace(f"{space}/a", "1", "4"), False)
        lease = client.lease(100)
        client.put(f"{space}/b", "5", lease=lease)
        equal(lease.refresh(), 100)
        equal(lease.keys(), [f"{space}/b".encode()])
        equal([(value, about["key"]) for value, about in client.get_prefix(f"{space}/", sort_order="descend")],
              [(b"5", f"{space}/b".encode()), (b"3", f"{space}/a".encode())])
        lease.revoke()
        listener.join(PATIENCE)
        cancel()
        equal([(event.get("type", "PUT"), event["kv"]["key"]) for event in told],
              [("PUT", f"{space}/a".encode())] * 2 + [("PUT", f"{space}/b".encode()), ("DELETE", f"{space}/b".encode())])
        lock, other = client.lock(f"{space}-lock", ttl=60), client.lock(f"{space}-lock", ttl=60)
        with lock:
            equal((lock.is_acquired(), other.acquire()), (True, False))
        equal(other.acquire(), True)
        equal(other.release(), True)
        equal(len(client.members()), 3)
        true(client.status()["version"].startswith("3.6."), "the status tells a version")
        equal(client.delete_prefix(f"{space}/"), True)


class Tooz(Etcd3gw):
    """OpenStack's tooz, which uses etcd3gw: groups whose members have to live, and locks."""

    def __init__(self, endpoint):
        super().__init__(endpoint)
        self.endpoint = endpoint

    def coordinator(self, name, ttl):
        url = f"etcd3+http://{self.endpoint}?membership_timeout={ttl}&lock_timeout={ttl}&timeout={PATIENCE}"
        coordinator = coordination.get_coordinator(url, name)
        coordinator.start()
        return coordinator

    def use(self, space):
        group = space.encode()
        one = self.coordinator(b"one", 600)
        one.create_group(group).get()
        true(group in one.get_groups().get(), "the group is there")
        one.join_group(group, {"role": "writer"}).get()
        other = self.coordinator(b"other", 5)
        other.join_group(group).get()
        equal(one.get_members(group).get(), {b"one", b"other"})
        equal(other.get_member_capabilities(group, b"one").get(), {"role": "writer"})
        lock = one.get_lock(group)
        equal(lock.acquire(), True)
        equal(other.get_lock(group).acquire(blocking=False), False)
        # `other` says nothing more, and is taken out; `one` goes on, and keeps its lock.
        eventually(lambda: one.get_members(group).get() == {b"one"}, "who is silent is no member any more", pause=0.2)
        began = time.monotonic()
        one.heartbeat()
        leases = {about["lease"] for _, about in self.client.get_all() if group in about["key"] and "lease" in about}
        left = [etcd3gw.Lease(int(lease), self.client).ttl() for lease in leases]
        true(len(left) == 2 and min(left) >= 599 - (time.monotonic() - began), f"the heartbeat renews membership and lock: {left}")
        equal(other.get_lock(group).acquire(blocking=False), False)
        equal(lock.release(), True)
        one.leave_group(group).get()
        one.delete_group(group).get()
        one.stop()

"""Random users, roles and requests against three members, beside a small plain model of what is allowed.

The model knows no ranges: it asks about every key of a small world in turn. That world has a key on each bound and one between any two.
"""

import collections
import random

import grpc
from etcd import rpc_pb2
from expect import equal, true
from swiftwater.v1 import kv_pb2

KEYS = sorted(first + second for first in (b"a", b"b", b"c") for second in (b"", b"a", b"b", b"c"))
WORLD = [b"\0", b"ad", b"bd", b"cd", b"d", *KEYS, *(key + b"\0" for key in KEYS)]
EVERYTHING = (b"\0", b"\0")
READ, WRITE, BOTH = 0, 1, 2


def inside(key, end=b""):
    return {each for each in WORLD if (each == key if not end else key <= each and (end == b"\0" or each < end))}


def prefix(key):
    return key, key[:-1] + bytes([key[-1] + 1])


def needs(kind, key, end=b""):
    return {(kind, each) for each in inside(key, end)}


class Play:
    """Each request comes with the set of rights that it needs; a user is the set of rights that it has."""

    def __init__(self, world, seed):
        self.world, self.random, self.pb, self.kv = world, random.Random(seed), rpc_pb2, kv_pb2
        self.root, self.seen = world.root, collections.Counter()

    def range(self):
        first, second = sorted(self.random.sample(KEYS, 2))
        return self.random.choice([(first, b""), (second, b""), (first, second), prefix(first), (second, b"\0"), EVERYTHING])

    def role(self, name):
        self.root.change("ADD_ROLE", role=name)
        granted = {}
        for _ in range(self.random.randint(0, 5)):
            (key, end), kind = self.range(), self.random.choice([READ, WRITE, BOTH])
            self.root.change("GRANT_PERMISSION", role=name, permission={"kind": kind, "key": key, "range_end": end})
            granted[key, end] = kind
        if granted and self.random.random() < 0.3:
            (key, end), _ = granted.popitem()
            self.root.change("REVOKE_PERMISSION", role=name, permission={"key": key, "range_end": end})
        rights = {right for keys, kind in granted.items() for way in (READ, WRITE) if kind in (way, BOTH) for right in needs(way, *keys)}
        if self.random.random() < 0.25:
            self.root.change("GRANT_ADMINISTER", role=name)
            rights.add("administer")
        return rights

    def transaction(self, free, depth=0):
        """etcd refuses one that writes a key twice: each write takes a key out of `free`."""
        request, needed = self.pb.TxnRequest(), set()
        if self.random.random() < 0.5:
            key, end = self.range()
            request.compare.add(key=key, range_end=end, version=0)
            needed |= needs(READ, key, end)
        for branch in (request.success, request.failure):
            kind = self.random.choice(["none", "range", "put", "delete"] + ["nested"] * 2 * (depth < 2))
            if kind == "range":
                key, end = self.range()
                branch.add(request_range={"key": key, "range_end": end})
                needed |= needs(READ, key, end)
            elif kind == "nested":
                inner, more = self.transaction(free, depth + 1)
                branch.add(request_txn=inner)
                needed |= more
            elif kind != "none":
                key, before = free.pop(), self.random.random() < 0.3
                branch.add(**{"request_put" if kind == "put" else "request_delete_range": {"key": key, "prev_kv": before}})
                needed |= needs(WRITE, key) | (needs(READ, key) if before else set())
        return request, needed

    def request(self, user):
        """Its name, what makes it, and what it needs."""
        pb, kv, key, (start, end), before = self.pb, self.kv, self.random.choice(KEYS), self.range(), self.random.random() < 0.5
        if self.random.random() < 0.15:
            return self.lease_request(user, key)
        transaction, needed = self.transaction(self.random.sample(KEYS, len(KEYS)))
        both, inspect = needs(READ, key) | needs(WRITE, key), needs(READ, *EVERYTHING) | {"administer"}
        nested = kv.TransactRequest(operations=[{"transact": {"compare": [{"key": b"a", "version": 0}],
                                                              "otherwise": [{"delete": {"key": key}}]}}])
        return self.random.choice([("Txn", lambda: user.etcd.Txn(transaction), needed)] * 6 + [
            ("Range", lambda: user.etcd.Range(pb.RangeRequest(key=start, range_end=end, count_only=before)), needs(READ, start, end)),
            ("RangeStream", lambda: list(user.etcd.RangeStream(pb.RangeRequest(key=start, range_end=end))), needs(READ, start, end)),
            ("Put", lambda: user.etcd.Put(pb.PutRequest(key=key, prev_kv=before)), both if before else needs(WRITE, key)),
            ("DeleteRange", lambda: user.etcd.DeleteRange(pb.DeleteRangeRequest(key=start, range_end=end, prev_kv=before)),
             needs(WRITE, start, end) | (needs(READ, start, end) if before else set())),
            ("etcd's Watch", lambda: user.watch(start, end).cancel(), needs(READ, start, end)),
            ("Watch", lambda: next(user.kv.Watch(kv.WatchRequest(prefix=key))), needs(READ, *prefix(key))),
            ("Get", lambda: user.kv.Get(kv.GetRequest(key=key)), needs(READ, key)),
            ("Keys", lambda: list(user.kv.Keys(kv.KeysRequest(prefix=key))), needs(READ, *prefix(key))),
            ("Append", lambda: user.kv.Append(kv.AppendRequest(key=key, suffix=b"x")), both),
            ("Transact", lambda: user.kv.Transact(nested), both | needs(READ, b"a")),
            ("Backup", lambda: user.raw("/swiftwater.v1.Cluster/Backup"), inspect),
            ("Snapshot", lambda: user.raw("/etcdserverpb.Maintenance/Snapshot"), inspect),
            ("RequestLog", lambda: (user.raw("/etcdserverpb.Lease/LeaseLeases"),
                                    user.raw("/swiftwater.v1.Cluster/RequestLog", b"\x10\x01")), inspect),
            ("Compact", lambda: user.kv.Compact(kv.CompactRequest(revision=1)), {"administer"})])

    def lease_request(self, user, key):
        pb, attached = self.pb, self.random.sample(KEYS, self.random.randint(0, 3))
        lease = self.root.leases.LeaseGrant(pb.LeaseGrantRequest(TTL=600)).ID
        for each in attached:
            self.root.etcd.Put(pb.PutRequest(key=each, lease=lease))
        deleted = {(WRITE, each) for each in attached}
        return self.random.choice([
            ("LeaseRevoke", lambda: user.leases.LeaseRevoke(pb.LeaseRevokeRequest(ID=lease)), deleted),
            ("LeaseKeepAlive", lambda: list(user.leases.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=lease)]))), deleted),
            ("leased Put", lambda: user.etcd.Put(pb.PutRequest(key=key, lease=lease)), deleted | needs(WRITE, key)),
            ("LeaseTimeToLive", lambda: user.leases.LeaseTimeToLive(pb.LeaseTimeToLiveRequest(ID=lease, keys=True)),
             {(READ, each) for each in attached})])

    def run(self, users, requests):
        """Each user is made anew under the name of one certificate, and asks any member right after its last role was granted."""
        roles = {f"role-{number}": self.role(f"role-{number}") for number in range(max(30, users // 10))}
        callers = [self.world.caller(place, certificate="model") for place in range(3)]
        for _ in range(users):
            self.root.change("ADD_USER", user="model")
            own = self.random.sample(sorted(roles), self.random.randint(1, 3))
            for role in own:
                self.root.change("GRANT_ROLE", user="model", role=role)
            for _ in range(requests):
                self.ask(self.random.choice(callers), set().union(*(roles[role] for role in own)))
            self.root.change("DELETE_USER", user="model")
        true(all(self.seen[name, not allowed] for name, allowed in list(self.seen)), f"each kind is both allowed and refused: {self.seen}")

    def ask(self, user, rights):
        name, call, needed = self.request(user)
        try:
            call()
            allowed = True
        except PermissionError:
            allowed = False
        except grpc.RpcError as error:
            true(error.code() == grpc.StatusCode.PERMISSION_DENIED, f"{name}: {error}")
            allowed = False
        equal((name, allowed, needed - rights), (name, needed <= rights, needed - rights))
        self.seen[name, allowed] += 1

"""Random requests of every kind that etcd logs, many of which fail, and a dump of all that they leave behind."""

import bisect
import collections
import contextlib
import random

import grpc
from etcd import rpc_pb2 as pb
from etcd import rpc_pb2_grpc as services

ALL = {"key": b"\0", "range_end": b"\0"}


class Session:
    def __init__(self, member):
        options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1)]
        self.channel = grpc.insecure_channel(member.endpoint, options)
        stubs = [services.KVStub, services.LeaseStub, services.AuthStub, services.ClusterStub, services.MaintenanceStub, services.WatchStub]
        self.methods = {name: method for stub in stubs for name, method in vars(stub(self.channel)).items()}
        self.metadata = []

    def __call__(self, method, **fields):
        return self.begin(method, 60, **fields).result()

    def begin(self, method, timeout=0.3, **fields):
        name = {"Compact": "Compaction"}.get(method, "Auth" + method if method.startswith(("User", "Role")) else method)
        return self.methods[method].future(getattr(pb, name + "Request")(**fields), metadata=self.metadata, timeout=timeout)

    def sign_in(self, name):
        self.metadata = []
        self.metadata = [("token", self("Authenticate", name=name, password=name).token)]
        return self

    def history(self, first, last):
        """The events of these revisions."""
        events = []
        request = pb.WatchRequest(create_request=ALL | {"start_revision": first})
        with contextlib.ExitStack() as stack:
            responses = self.methods["Watch"](iter([request]), metadata=self.metadata, timeout=60)
            stack.callback(responses.cancel)
            while first <= last and (not events or events[-1].kv.mod_revision < last):
                response = next(responses)
                assert not response.canceled, response
                events += response.events
        return events

    def is_readable(self, revision):
        return self.begin("Range", 60, key=b"k", revision=revision).exception() is None

    def dump(self):
        current = self("Range", **ALL)
        oldest = bisect.bisect_left(range(current.header.revision), True, lo=1, key=self.is_readable)
        leases = [self("LeaseTimeToLive", ID=lease.ID, keys=True) for lease in self("LeaseLeases").leases]
        members = [(m.ID, m.name, list(m.peerURLs), list(m.clientURLs), m.isLearner) for m in self("MemberList").members]
        return {
            "ids": (current.header.cluster_id, current.header.member_id), "revision": current.header.revision, "keys": list(current.kvs),
            "oldest": list(self("Range", revision=oldest, **ALL).kvs), "history": self.history(oldest + 1, current.header.revision),
            "members": sorted(members),
            "leases": {lease.ID: (lease.grantedTTL, sorted(lease.keys)) for lease in leases},
            "users": {name: list(self("UserGet", name=name).roles) for name in self("UserList").users},
            "roles": {name: list(self("RoleGet", role=name).perm) for name in self("RoleList").roles if name != "root"}}


class MixedLoad:
    """`flushes` allows the requests after which etcd may commit its database."""

    def __init__(self, member, seed):
        self.random, self.outcomes, self.revision = random.Random(seed), collections.Counter(), 1
        self.root = root = Session(member)
        for name in b"root", b"guest":
            root("UserAdd", name=name, password=name)
            root("RoleAdd", name=name)
            root("UserGrantRole", user=name, role=name)
        root("RoleGrantPermission", name=b"guest", perm={"permType": 2, "key": b"k", "range_end": b"k08"})
        root("AuthEnable")
        root.sign_in(b"root")
        self.guest = Session(member).sign_in(b"guest")

    def run(self, count, flushes):
        for _ in range(count):
            session, method, fields = self.request(flushes)
            try:
                self.revision = max(self.revision, session(method, **fields).header.revision)
                self.outcomes["OK"] += 1
            except grpc.RpcError as error:
                self.outcomes[error.code().name] += 1

    def request(self, flushes):
        pick, root = self.random.choice, self.root
        anyone, name, role = pick([root, self.guest]), pick([b"a", b"b", b"c"]), pick([b"a", b"b", b"guest"])
        common = [
            (anyone, "Put", self.put()), (root, "Put", self.put()), (anyone, "DeleteRange", self.keys() | {"prev_kv": pick([False, True])}),
            (root, "Txn", self.transaction(2)), (root, "Txn", self.transaction(2)),
            (anyone, "Txn", {"compare": [self.comparison() | {"range_end": b""}], "success": [{"request_put": {"key": self.key()}}]})]
        grant = (anyone, "LeaseGrant", {"ID": self.lease(), "TTL": pick([600, 9000, 10**10])})
        flushing = [
            (anyone, "RoleAdd", {"name": name}),
            (anyone, "UserAdd", {"name": name, "password": name}), (anyone, "UserGrantRole", {"user": name, "role": role}),
            (anyone, "UserRevokeRole", {"name": name, "role": role}), (root, "RoleRevokePermission", {"role": role, "key": self.key()}),
            (root, "RoleGrantPermission", {"name": role, "perm": {"permType": pick(range(3)), "key": self.key()}}),
            (anyone, "LeaseRevoke", {"ID": self.lease()}), (anyone, "UserDelete", {"name": name}), (root, "RoleDelete", {"role": name}),
            (root, "Compact", {"revision": pick([max(3, self.revision // 2), self.revision + 5])})]
        return pick(pick([common, [*common, grant], flushing if flushes else common]))

    def key(self):
        return b"k%02d" % self.random.randrange(16)

    def lease(self):
        return self.random.choice([-5, 1, 2, 3, 4, 2**62])

    def keys(self):
        return {"key": self.key(), "range_end": self.random.choice([b""] * 10 + [self.key(), self.key(), b"\0"])}

    def put(self):
        pick = self.random.choice
        value = pick([{"value": pick([b"", b"a", b"b", bytes(700)])}] * 5 + [{"ignore_value": True}])
        lease = pick([{}, {}, {}, {"lease": self.lease()}, {"ignore_lease": True}])
        return {"key": self.key(), "prev_kv": pick([False, True])} | value | lease

    def comparison(self):
        pick = self.random.choice
        recent = pick([0, self.revision - pick(range(20))])
        targets = [
            {"version": pick(range(3))}, {"create_revision": recent}, {"mod_revision": recent}, {"value": b"a"}, {"lease": self.lease()}]
        target = pick(range(5))
        return self.keys() | targets[target] | {"target": target, "result": pick(range(4))}

    def transaction(self, depth):
        pick = self.random.choice

        def operation():
            if depth and pick(range(4)) == 0:
                return {"request_txn": self.transaction(depth - 1)}
            # An outermost read that fails makes etcd's own recovery differ from what it had answered.
            read = self.keys() | {"revision": 0 if depth == 2 else pick([0, 2, 10**9])}
            return pick([{"request_put": self.put()}, {"request_put": self.put()}, {"request_range": read}])

        def branch():
            deletion = [{"request_delete_range": {"key": self.key()}}] if depth == 2 and pick([False, True]) else []
            return deletion + [operation() for _ in range(pick(range(4)))]
        return {"compare": [self.comparison() for _ in range(pick(range(3)))], "success": branch(), "failure": branch()}

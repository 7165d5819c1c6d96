"""A client of etcd's gRPC services, for real etcd and for Swiftwater."""

import itertools
import queue
import threading

import grpc
from etcd import election_pb2_grpc, lock_pb2_grpc
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs
from expect import equal
from members import CHANNEL
from rig import PATIENCE

SECONDS = PATIENCE
names = (f"check{number}/".encode() for number in itertools.count())


class Store:
    """One member, and keys that no other check has."""

    def __init__(self, endpoint, is_etcd=False):
        self.prefix, self.is_etcd = next(names), is_etcd
        self.channel = grpc.insecure_channel(endpoint, CHANNEL)
        self.kv, self.leases, self.watches = (getattr(stubs, f"{name}Stub")(self.channel) for name in ("KV", "Lease", "Watch"))
        self.maintenance, self.cluster = stubs.MaintenanceStub(self.channel), stubs.ClusterStub(self.channel)
        self.locks, self.elections = lock_pb2_grpc.LockStub(self.channel), election_pb2_grpc.ElectionStub(self.channel)

    def put(self, name, value=b"v", **more):
        return self.kv.Put(rpc.PutRequest(key=self.prefix + name, value=value, **more), timeout=SECONDS).header.revision

    def delete(self, name):
        return self.kv.DeleteRange(rpc.DeleteRangeRequest(key=self.prefix + name), timeout=SECONDS).header.revision

    def put_all(self, names, value=b"v"):
        """In one revision."""
        puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=self.prefix + name, value=value)) for name in names]
        return self.kv.Txn(rpc.TxnRequest(success=puts), timeout=SECONDS).header.revision

    def keys(self, name=b""):
        return [kv.key for kv in self.kv.Range(rpc.RangeRequest(**self.all(name)), timeout=SECONDS).kvs]

    def all(self, name=b""):
        """A prefix."""
        start = self.prefix + name
        return {"key": start, "range_end": start[:-1] + bytes([start[-1] + 1])}

    def grant(self, ttl=600, number=0):
        return self.leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=ttl, ID=number), timeout=SECONDS)


class Watches:
    """A stream of Watch."""

    def __init__(self, store, metadata=()):
        self.requests = queue.SimpleQueue()
        self.stream = store.watches.Watch(iter(self.requests.get, None), metadata=metadata)

    def create(self, **request):
        self.requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(**request)))
        return self

    def cancel(self, number):
        self.requests.put(rpc.WatchRequest(cancel_request=rpc.WatchCancelRequest(watch_id=number)))

    def progress(self):
        self.requests.put(rpc.WatchRequest(progress_request=rpc.WatchProgressRequest()))

    def next(self):
        timer = threading.Timer(SECONDS, self.stream.cancel)
        timer.start()
        try:
            return next(self.stream)
        finally:
            timer.cancel()

    def events(self, count):
        """Of the next answers, which are of one watch."""
        events = []
        while len(events) < count:
            events.extend(self.next().events)
        return events

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.requests.put(None)
        self.stream.cancel()


def fails(code, details, call, request):
    try:
        answer = call(request, timeout=SECONDS)
    except grpc.RpcError as error:
        return equal((error.code().name, error.details()), (code, details))
    raise AssertionError(f"it answers {answer}")

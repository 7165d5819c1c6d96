"""No stream tells anything that happened after the password changed with which it was opened."""

import base64

import grpc
import httpx
import pytest
from etcd import election_pb2, lock_pb2
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs
from etcd_services import SECONDS, Store, Watches
from expect import eventually
from members import Cluster
from swiftwater.v1 import kv_pb2, kv_pb2_grpc

pytestmark = pytest.mark.suite(seconds=10, io_threads=2)


class Users:
    """Root, and a user with a token."""

    def __init__(self, cluster):
        self.endpoint, self.store = cluster.endpoints[0], Store(cluster.endpoints[0])
        self.auth = stubs.AuthStub(self.store.channel)
        for name in "root", "ann":
            self.auth.UserAdd(rpc.AuthUserAddRequest(name=name, password="old"), timeout=SECONDS)
            self.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=name, role="root"), timeout=SECONDS)
        self.auth.AuthEnable(rpc.AuthEnableRequest(), timeout=SECONDS)
        self.root, self.ann = self.sign_in("root"), self.sign_in("ann")

    def sign_in(self, name):
        token = self.auth.Authenticate(rpc.AuthenticateRequest(name=name, password="old"), timeout=SECONDS).token
        return {"metadata": [("authorization", token)], "timeout": SECONDS}

    def set_password(self, password):
        self.auth.UserChangePassword(rpc.AuthUserChangePasswordRequest(name="ann", password=password), **self.root)

    def put(self, value):
        self.store.kv.Put(rpc.PutRequest(key=b"db/k", value=value), **self.root)

    def http(self, path, body=None):
        """The lines of a response that does not end by itself."""
        with httpx.stream("POST" if body else "GET", f"http://{self.endpoint}{path}", json=body, headers=self.ann["metadata"],
                          timeout=SECONDS) as response:
            assert response.status_code == 200
            yield from response.iter_lines()


def encoded(data):
    return base64.b64encode(data).decode()


def rest_of(stream):
    """Returns when the member has ended the stream."""
    messages = []
    try:
        messages.extend(stream)
    except grpc.RpcError as error:
        assert error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.UNAUTHENTICATED), error
    return str(messages)


@pytest.fixture
def users():
    with Cluster(1) as cluster:
        yield Users(cluster)


@pytest.mark.main_path
def test_every_stream_ends_with_the_password(users):
    store, ann = users.store, users.ann
    users.put(b"before")
    watch = rpc.WatchRequest(create_request={"key": b"db/k"})
    streams = {
        "etcd's watch": store.watches.Watch(iter([watch]), **ann),
        "etcd's observer": store.elections.Observe(election_pb2.LeaderRequest(name=b"db"), **ann),
        "native watch": kv_pb2_grpc.KVStub(store.channel).Watch(kv_pb2.WatchRequest(key=b"db/k"), **ann),
        "etcd's watch in JSON": users.http("/v3/watch", {"create_request": {"key": encoded(b"db/k")}}),
        "etcd's observer in JSON": users.http("/v3/election/observe", {"name": encoded(b"db")}),
        "native watch in JSON": users.http("/v1/kv/watch?key=db/k"),
        "events": users.http("/v1/events")}
    for stream in streams.values():
        next(stream)
    waiters = [store.locks.Lock.future(lock_pb2.LockRequest(name=b"db"), **ann),
               store.elections.Campaign.future(election_pb2.CampaignRequest(name=b"db"), **ann)]

    def queue_length():
        return store.kv.Range(rpc.RangeRequest(key=b"db/", range_end=b"db0"), **users.root).count
    eventually(lambda: queue_length() == 3, "both wait")
    users.set_password("new")
    users.put(b"secret")
    for name, stream in streams.items():
        rest = rest_of(stream)
        assert "secret" not in rest and encoded(b"secret") not in rest, name
    for waiter in waiters:
        assert waiter.code() not in (grpc.StatusCode.OK, grpc.StatusCode.DEADLINE_EXCEEDED)
    eventually(lambda: queue_length() == 1, "the waiters leave the queue")


@pytest.mark.cluster(members=1, flags=["--password-hash", "bcrypt"])
def test_the_same_password_and_the_end_of_a_token_end_no_watch_of_etcds(cluster):
    users = Users(cluster)
    with Watches(users.store, users.ann["metadata"]).create(key=b"db/k") as watches:
        watches.next()
        users.set_password("old")
        with pytest.raises(grpc.RpcError, match="invalid auth token"):
            users.store.kv.Range(rpc.RangeRequest(key=b"db/k"), **users.ann)
        users.put(b"v")
        assert len(watches.next().events) == 1

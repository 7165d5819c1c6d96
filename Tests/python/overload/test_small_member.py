"""A member with 256 MiB beside more clients than it has memory for."""

import concurrent.futures
import contextlib
import http.client
import json
import threading

import grpc
import httpx
import latency
import pytest
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc
from expect import eventually
from http2 import DATA, END_HEADERS, HEADERS, WATCH, frame, framed, greet, request_headers
from process_memory import peak_mib
from rig import PATIENCE
from sized import Sized, fill, puts
from swiftwater.v1 import auth_pb2, auth_pb2_grpc, kv_pb2
from work import gauge

pytestmark = pytest.mark.suite(seconds=45, heavy=True)

MEBIBYTES = 256
VALUE = "v" * 400
TRANSACTION = [{"set": {"key": f"item/{number}", "value": {"data": VALUE}}} for number in range(10_000)]
PASSWORD = "a password for root"


def connect_watchers(stack, member, count, *headers):
    """Each has its own connection and one quiet watch. The member may refuse either."""
    opening = frame(HEADERS, END_HEADERS, 1, request_headers(WATCH, *headers))
    for number in range(count):
        watch = framed(rpc.WatchRequest(create_request={"key": b"quiet/%d" % number}))
        with contextlib.suppress(ConnectionError):
            connection = stack.enter_context(greet(member, opening + frame(DATA, 0, 1, watch)))
            # Keeps the listener's backlog short.
            if number % 200 == 199:
                connection.recv(1)


class Clients:
    """Each method makes one request on a new connection. It returns whether the request was served, and fails unless it was refused."""

    def __init__(self, member):
        self.member, self.token = member, ""
        operations = [{"set": {"key": each["set"]["key"].encode(), "value": {"data": VALUE.encode()}}} for each in TRANSACTION]
        self.message = kv_pb2.TransactRequest(operations=operations).SerializeToString()
        self.body = json.dumps({"operations": TRANSACTION})

    def call(self, request):
        with self.member.channel() as channel:
            try:
                return request(channel)
            except grpc.RpcError as error:
                assert error.code() in (grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.UNAVAILABLE), error
                return None

    def sign_in(self, user="root"):
        request = auth_pb2.SignInRequest(user=user, password=PASSWORD)
        return self.call(lambda channel: auth_pb2_grpc.AuthStub(channel).SignIn(request, timeout=PATIENCE))

    def transact_in_grpc(self):
        metadata = [("authorization", self.token)]
        return self.call(lambda channel: channel.unary_unary("/swiftwater.v1.KV/Transact")(self.message, PATIENCE, metadata))

    def transact_in_json(self):
        with contextlib.closing(http.client.HTTPConnection(self.member.endpoint, timeout=PATIENCE)) as connection:
            try:
                connection.request("POST", "/v1/kv/transact", self.body, {"Authorization": f"Bearer {self.token}"})
                status = connection.getresponse().status
            except ConnectionError:
                return False
        assert status in (200, 429, 503)
        return status == 200


@pytest.mark.parametrize("store_mib", [5, 100])
def test_connections_large_transactions_and_sign_ins_together_stay_within_the_budget(store_mib):
    users = [f"user{number}" for number in range(12)]
    with Sized(1, ["--memory", f"{MEBIBYTES}MiB"]) as cluster, contextlib.ExitStack() as stack:
        member, store, clients = cluster[0], cluster.stores[0], Clients(cluster[0])
        fill(store, b"k/", (store_mib << 20) // 4_300, 4_100)
        auth = rpc_pb2_grpc.AuthStub(store.channel)
        for user in "root", *users:
            auth.UserAdd(rpc.AuthUserAddRequest(name=user, password=PASSWORD), timeout=PATIENCE)
        auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"), timeout=PATIENCE)
        auth.AuthEnable(rpc.AuthEnableRequest(), timeout=PATIENCE)
        clients.token = clients.sign_in().token
        is_crowded = threading.Event()

        def persist(request, times):
            """Tries while the crowd arrives, and must then be served."""
            while not is_crowded.wait(0.2):
                request()
            for _ in range(times):
                eventually(request, "the request is served", pause=0.1)

        def sign_in_all():
            # A member remembers a correct password for a minute, so each user's first sign-in is the one that takes a hash.
            for user in users:
                is_crowded.wait(0.5)
                eventually(lambda user=user: clients.sign_in(user), "the user is signed in", pause=0.1)

        with concurrent.futures.ThreadPoolExecutor(9) as pool:
            work = [pool.submit(persist, request, 3) for request in [clients.transact_in_grpc, clients.transact_in_json] * 4]
            work.append(pool.submit(sign_in_all))
            try:
                connect_watchers(stack, member, 8_000, (b"authorization", clients.token.encode()))
            finally:
                is_crowded.set()
            for each in work:
                each.result()
        assert httpx.get(f"http://{member.endpoint}/readyz", timeout=PATIENCE).status_code == 200
        print(f"{peak_mib(member)} MiB")
        assert peak_mib(member) <= MEBIBYTES
        assert "raise --memory" in member.log()


def test_a_store_that_grows_takes_the_memory_of_idle_clients():
    with Sized(1, ["--memory", f"{MEBIBYTES}MiB"]) as cluster, contextlib.ExitStack() as stack:
        member, store = cluster[0], cluster.stores[0]
        connect_watchers(stack, member, 4_000)
        eventually(lambda: gauge(member, "watchers") == 4_000, "an empty member admits them all")
        for part in range(24):
            # The writer's connection may be closed while it is idle.
            eventually(lambda part=part: fill(store, b"%d/" % part, 1_200, 4_100), "the keys are written", ignoring=grpc.RpcError)
        print(f"{gauge(member, 'watchers')} watches, {peak_mib(member)} MiB")
        assert peak_mib(member) <= MEBIBYTES
        assert 1_000 <= gauge(member, "watchers") < 4_000


def test_a_member_of_a_gibibyte_serves_ten_thousand_clients():
    with Sized(1, ["--memory", "1GiB"]) as cluster, contextlib.ExitStack() as stack:
        connect_watchers(stack, cluster[0], 10_000)
        eventually(lambda: gauge(cluster[0], "watchers") == 10_000, "all watch")
        cluster.cli("set", "k", "v")
        assert peak_mib(cluster[0]) <= 1_024


@pytest.mark.latency
def test_idle_clients_do_not_slow_the_writer_of_a_nearly_full_store():
    with Sized(1, ["--memory", f"{MEBIBYTES}MiB"]) as cluster, contextlib.ExitStack() as stack:
        member, store = cluster[0], cluster.stores[0]
        fill(store, b"k/", 26_000, 4_100)
        connect_watchers(stack, member, 1_000)
        eventually(lambda: gauge(member, "watchers") == 1_000, "all watch")
        # A writer that is paced takes about 50 s.
        with latency.timed("300 transactions of 400 KB beside 1,000 idle clients", 10):
            for first in list(range(0, 1_000, 100)) * 30:
                store.kv.Txn(puts(b"k/", range(first, first + 100), 4_100), timeout=PATIENCE)
        assert peak_mib(member) <= MEBIBYTES

"""Clients that give up a third of their calls: is every acknowledged Append applied exactly once?

Each client keeps 20 Appends and 10 Gets under way over one channel. The Gets are cancelled, or have a deadline of 4 ms. No Append
carries a request id, so whatever is sent twice is applied twice.
"""

import collections
import concurrent.futures
import contextlib
import socket
import threading

import grpc
import pytest
from expect import equal, eventually
from http2 import DATA, HEADERS, PING, PREFACE, SETTINGS, WINDOW, frame, request_headers
from members import CHANNEL
from swiftwater.v1 import kv_pb2, kv_pb2_grpc

pytestmark = pytest.mark.suite(seconds=30, io_threads=2)
TOKENS_PER_KEY = 20_000


def key_of(client, number):
    return f"cancelling/{client}/{number // TOKENS_PER_KEY}".encode()


class Client:
    """Notes which tokens were acknowledged, and how many calls had which outcome."""

    def __init__(self, name):
        self.name, self.sent, self.acknowledged, self.failures, self.given_up = name, 0, [], collections.Counter(), 0

    def run(self, endpoints, way, stopping):
        with grpc.insecure_channel("ipv4:" + ",".join(endpoints), CHANNEL) as channel:
            kv = kv_pb2_grpc.KVStub(channel)
            while not stopping.is_set():
                self.send_a_round(kv, way)

    def send_a_round(self, kv, way):
        appends = {number: kv.Append.future(kv_pb2.AppendRequest(key=key_of(self.name, number), suffix=b"%d," % number), timeout=60)
                   for number in range(self.sent, self.sent + 20)}
        self.sent += 20
        get = kv_pb2.GetRequest(key=key_of(self.name, self.sent))
        gets = [kv.Get.future(get, timeout=0.004 if way == "deadline" else 60) for _ in range(10)]
        if way == "cancel":
            for call in gets:
                call.cancel()
        for number, call in appends.items():
            if call.exception() is None:
                self.acknowledged.append(number)
            else:
                self.failures[f"{call.code().name}: {call.details()}"] += 1
        self.given_up += sum(1 for call in gets if call.cancelled() or call.exception() is not None)


@contextlib.contextmanager
def appending(cluster, way, name):
    """Runs two clients. Afterwards each acknowledged token is in the store once, and none twice."""
    clients, stopping = [Client(f"{name}{i}") for i in range(2)], threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        running = [pool.submit(client.run, cluster.endpoints, way, stopping) for client in clients]
        try:
            yield clients
        finally:
            stopping.set()
    for client, run in zip(clients, running, strict=True):
        run.result()
        values = [cluster.cli("get", "--raw", key_of(client.name, first)) for first in range(0, client.acknowledged[-1], TOKENS_PER_KEY)]
        counts = collections.Counter(int(token) for token in "".join(values).split(",")[:-1])
        equal([token for token, count in counts.items() if count > 1], [])
        equal([token for token in client.acknowledged if token not in counts], [])


def wait_for_more(clients, acknowledged, given_up):
    goals = {client: (len(client.acknowledged) + acknowledged, client.given_up + given_up) for client in clients}
    eventually(lambda: all(len(client.acknowledged) >= goal[0] and client.given_up >= goal[1] for client, goal in goals.items()),
               "every client gets on", seconds=240, pause=0.1)


# Well beyond the 1,000 resets that nghttp2 allows by default.
@pytest.mark.parametrize("way, given_up", [("cancel", 3_000), ("deadline", 10)])
def test_appends_beside_calls_that_are_given_up_are_applied_once(shared, way, given_up):
    with appending(shared, way, way) as clients:
        wait_for_more(clients, 2_000, given_up)
    equal([client.failures for client in clients], [{}] * 2)


def test_appends_are_applied_once_through_graceful_restarts(shared):
    with appending(shared, "cancel", "restarts") as clients:
        for member in shared.members:
            wait_for_more(clients, 500, 250)
            member.stop()
            shared.start()
        wait_for_more(clients, 500, 250)


def test_a_client_that_answers_each_data_frame_with_a_ping_is_never_dropped(shared):
    """Calls KV.Ping in a loop, 100 at a time, and answers every DATA frame with a PING, as grpc-go does."""
    host, port = shared[0].endpoint.split(":")
    connection = socket.create_connection((host, int(port)), timeout=60)
    # The largest window there is, for the connection and for its streams.
    connection.sendall(PREFACE + frame(SETTINGS, 0, 0, b"\0\4\x7f\xff\xff\xff") + frame(WINDOW, 0, 0, b"\x7f\0\0\0"))
    call = request_headers(b"/swiftwater.v1.KV/Ping")
    def begin(stream):
        return frame(HEADERS, 4, stream, call) + frame(DATA, 1, stream, b"\0\0\0\0\0")
    connection.sendall(b"".join(begin(stream) for stream in range(1, 200, 2)))
    stream, answered, buffer = 201, 0, b""
    while answered < 100_000:
        got = connection.recv(1 << 20)
        if not got:
            raise AssertionError(f"dropped after {answered} answers")
        buffer += got
        out, at = [], 0
        while len(buffer) - at >= 9:
            length, kind, flags = int.from_bytes(buffer[at:at + 3]), buffer[at + 3], buffer[at + 4]
            if len(buffer) - at < 9 + length:
                break
            if kind == 7:
                raise AssertionError(f"GOAWAY {buffer[at + 9:at + 9 + length]!r} after {answered} answers")
            if kind == DATA and length:
                out.append(frame(PING, 0, 0, b"12345678"))
            if kind == HEADERS and flags & 1:
                answered += 1
                out.append(begin(stream))
                stream += 2
            at += 9 + length
        buffer = buffer[at:]
        connection.sendall(b"".join(out))
    connection.close()

"""What three members tell about themselves: metrics, logs in JSON, and spans, which OpenTelemetry's own messages decode."""

import http.server
import json
import re
import secrets
import socket
import threading
import time

import grpc
import httpx
import pytest
from expect import equal, eventually, true
from member import MIB, Member, fails
from members import Cluster
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest


def attributes(of):
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in of.attributes}


class Collector(http.server.BaseHTTPRequestHandler):
    spans, status, is_open = [], 200, threading.Event()

    def do_POST(self):
        equal((self.path, self.headers["Content-Type"]), ("/v1/traces", "application/x-protobuf"))
        request = ExportTraceServiceRequest.FromString(self.rfile.read(int(self.headers["Content-Length"])))
        self.is_open.wait()
        for group in request.resource_spans:
            self.spans.extend((attributes(group.resource)["service.instance.id"], span) for span in group.scope_spans[0].spans)
        self.send_response_only(self.status)
        self.end_headers()


class Trace:
    def __init__(self, form="00-{}-{}-01"):
        self.id, self.parent = secrets.token_bytes(16), secrets.token_bytes(8)
        self.headers = [("traceparent", form.format(self.id.hex(), self.parent.hex()))]

    def spans(self, count):
        """By member."""
        def found():
            return [(member, span) for member, span in Collector.spans if span.trace_id == self.id]
        eventually(lambda: len(found()) >= count, f"{count} spans arrive")
        equal(len(found()), count)
        return dict(found())


class World(Cluster):
    """n1 leads. n3 traces every request."""

    def __init__(self):
        collector = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector)
        threading.Thread(target=collector.serve_forever, args=[0.05], daemon=True).start()
        Collector.is_open.set()
        super().__init__(flags=["--log-format", "json", "--trace-endpoint", f"http://127.0.0.1:{collector.server_port}"])
        self.enter_context(collector)
        self.callback(collector.shutdown)
        self.http = self.enter_context(httpx.Client(timeout=30))
        for member in self.members:
            member.flags += ["--trace-sample", int(member.name == "n3")]

    def start(self):
        super().start().cli("--timeout", "60s", "transfer-leadership", "n1")
        eventually(lambda: all(member.status().leader == "n1" for member in self.members), "n1 leads")
        self.clients = [Member(endpoint) for endpoint in self.endpoints]
        return self

    def post(self, i, path, body, headers=()):
        return self.http.post(f"http://{self.endpoints[i]}{path}", json=body, headers=list(headers))

    def metrics(self, i):
        return self.http.get(f"http://{self.endpoints[i]}/metrics").text

    def metric(self, i, series):
        found = re.search(rf"^swiftwater_{re.escape(series)} (\S+)$", self.metrics(i), re.M)
        return float(found[1]) if found else 0

    def lines(self, i, words=""):
        lines = map(json.loads, self[i].log().split("\n")[:-1])
        return [line for line in lines if words in line["message"]]

    def ping(self, i, trace):
        self.clients[i].channel.unary_unary("/swiftwater.v1.KV/Ping")(b"", metadata=trace.headers, timeout=30)


@pytest.fixture(scope="module")
def world():
    with World() as world:
        yield world


@pytest.fixture
def own_world():
    with World() as world:
        yield world


@pytest.mark.main_path
def test_requests_are_counted_and_timed_by_method_and_code(world):
    began = time.monotonic()
    for _ in range(20):
        world.clients[1].set(b"secret", b"v")
    took = time.monotonic() - began
    fails(lambda: world.clients[1].set(b"secret", bytes(2 * MIB)), grpc.StatusCode.RESOURCE_EXHAUSTED)
    sets = '{code="OK",method="/swiftwater.v1.KV/Set"}'
    equal([world.metric(i, f"request_duration_seconds_count{sets}") for i in range(3)], [0, 20, 0])
    true(20 * 20e-6 < world.metric(1, f"request_duration_seconds_sum{sets}") < took, "the member's time lies within the client's")
    equal(world.metric(1, f"request_duration_seconds_count{sets}".replace("OK", "RESOURCE_EXHAUSTED")), 1)
    equal(world.metric(1, 'requests_refused_total{reason="limit"}'), 1)
    for name, least in [("commit", 20), ("apply", 20), ("fsync", 2)]:
        true(world.metric(0, f"{name}_duration_seconds_count") >= least and world.metric(0, f"{name}_duration_seconds_sum") > 0, name)


def test_labels_hold_nothing_that_a_client_made_up(world):
    fails(lambda: world.clients[1].raw("/secret.KV/Set", b""), grpc.StatusCode.UNIMPLEMENTED)
    world.post(1, "/secret", {})
    world.post(1, "/keys/secret", {"type": "PUT", "value": []})
    eventually(lambda: world.metric(1, 'request_duration_seconds_count{code="OK",method="/keys/{key}"}') == 1, "the route is counted")
    true("secret" not in world.metrics(1), "no key and no unknown path")


def test_a_watch_is_no_slow_request(world):
    watch = world.clients[1].channel.unary_stream("/swiftwater.v1.KV/Watch")(b"\x0a\x01k", timeout=60)
    next(watch)
    watch.cancel()
    eventually(lambda: "KV/Watch" in world.metrics(1), "it is counted")
    equal(set(re.findall(r"^swiftwater_(\w+)_duration.*KV/Watch", world.metrics(1), re.M)), {"stream"})


def test_each_gathered_call_has_a_span_in_its_own_trace(world):
    n2 = world.clients[1]
    writing, reading, posting = Trace(), Trace(), Trace()
    calls = [{"set": {"key": b"k", "value": n2.data(b"v")}, "traceparent": writing.headers[0][1]},
             {"get": {"key": b"k"}, "traceparent": reading.headers[0][1]}]
    n2.kv.Gather(n2.pb.GatherRequest(calls=calls), timeout=30)
    world.post(1, "/v1/kv/gather", {"calls": [{"get": {"key": "k"}, "traceparent": posting.headers[0][1]}]})
    for trace, count, name in (writing, 2, "swiftwater.v1.KV/Set"), (reading, 1, "swiftwater.v1.KV/Get"), (posting, 1, "POST /v1/kv/get"):
        span = trace.spans(count)["n2"]
        equal((span.name, span.parent_span_id), (name, trace.parent))
    equal(writing.spans(2)["n1"].parent_span_id, writing.spans(2)["n2"].span_id)


@pytest.mark.main_path
def test_a_write_through_a_follower_has_a_span_there_and_one_at_the_leader(world):
    n2 = world.clients[1]
    has_io_threads = '"io_threads":0' not in world[0].log()
    request = n2.pb.SetRequest(key=b"secret", value=n2.data(b"secret"))
    writes = {"swiftwater.v1.KV/Set": lambda headers: n2.kv.Set(request, metadata=headers),
              "POST /keys/{key}": lambda headers: world.post(1, "/keys/secret", {"type": "PUT", "value": []}, headers),
              "POST /v3/kv/put": lambda headers: world.post(1, "/v3/kv/put", {"key": "aw=="}, headers)}
    for name, write in writes.items():
        trace, began = Trace(), time.time_ns()
        write(trace.headers)
        ended, spans = time.time_ns(), trace.spans(2)
        outer, inner = spans["n2"], spans["n1"]
        equal((outer.name, outer.parent_span_id, outer.kind, outer.status.code), (name, trace.parent, outer.SPAN_KIND_SERVER, 0))
        equal((inner.name, inner.parent_span_id), ("swiftwater.v1.Raft/Propose", outer.span_id))
        ends = [inner.end_time_unix_nano, outer.end_time_unix_nano, ended]
        true(began < outer.start_time_unix_nano < inner.start_time_unix_nano < min(ends) and max(ends) < time.time_ns(), spans)
        # An I/O thread reports a response after sending it, so the receiver may finish first.
        true(has_io_threads or ends[0] < ends[1] < ends[2], spans)
        equal(attributes(outer)["swiftwater.leader"], "n1")
        true(b"secret" not in outer.SerializeToString(), outer)


def test_the_caller_decides_what_is_traced_and_else_the_sample(world):
    unsampled, later = Trace("00-{}-{}-00"), Trace("01-{}-{}-01-more")
    broken = [Trace(form) for form in ("ff-{}-{}-01", "00-{}-0000000000000000-01", "00-{}-{}-01-more", "00-{}-{}-+1", "00-{}")]
    for count, i in enumerate((1, 2), 1):
        for trace in [unsampled, *broken, later]:
            world.ping(i, trace)
        later.spans(count)
    unsampled.spans(0)
    equal([member for member, span in Collector.spans if span.name.endswith("Ping") and not span.parent_span_id], ["n3"] * len(broken))


def test_a_collector_that_hangs_or_refuses_costs_only_spans(world):
    eventually(lambda: world.metric(2, "spans_exported_total") == sum(member == "n3" for member, _ in Collector.spans),
               "no export is open")
    Collector.is_open.clear()
    Collector.status = 503
    try:
        call = world.clients[2].channel.unary_unary("/swiftwater.v1.KV/Ping")
        for _ in range(50):
            for answer in [call.future(b"", timeout=30) for _ in range(100)]:
                answer.result()
        true(world.metric(2, "spans_dropped_total") > 0, "the queue has a limit")
    finally:
        Collector.is_open.set()
    eventually(lambda: world.metric(2, "spans_dropped_total") == 5000, "each lost span is counted")
    eventually(lambda: len(world.lines(2, "status 503")) > 0, "the log says why")
    Collector.status = 200
    world.ping(2, trace := Trace())
    trace.spans(1)


def test_a_repeated_warning_is_said_once_and_a_member_that_stops_tells_the_rest(own_world):
    world = own_world
    host, port = world.endpoints[1].split(":")
    for _ in range(50):
        with socket.create_connection((host, port), timeout=30) as client:
            client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\xff" * 9)
            client.makefile("rb").read()
    world.ping(1, trace := Trace())
    world.stop()
    trace.spans(1)
    # Other connections of this busy cluster may have been dropped, for reasons of their own.
    message = max(world.lines(1, "a connection was dropped"), key=lambda line: line.get("repeated", 0))["message"]
    first, *counts = [line for line in world.lines(1) if line["message"] == message]
    equal((first["level"], first["member"], sum(line["repeated"] for line in counts)), ("warning", "n2", 49))
    true(all(re.fullmatch(r"[-\d]{10}T[:\d]{8}\.\d{3}Z", line["time"]) for line in world.lines(1)), "times have milliseconds")
    true(world.lines(0, "became leader")[0]["term"] >= 1, "a term is a number")

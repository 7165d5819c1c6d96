"""Clients that give up a third of their calls: is every acknowledged Append applied exactly once?

    cancelling.py .build/release [--seconds 5] [--clients 3] [--restarts 3]

Each client keeps 20 Appends and 10 Gets under way over one channel. The Gets are cancelled, or have a deadline of 4 ms. Meanwhile
the members are restarted with SIGTERM, one after the other. No Append carries a request id, so whatever is sent twice is applied
twice. Then a client answers each DATA frame that it receives with a PING, as grpc-go does, and must never be dropped.
"""

import argparse
import json
import pathlib
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

import cluster as clusters  # noqa: E402
from hostile import DATA, HEADERS, PING, PREFACE, SETTINGS, WINDOW, frame, request_headers  # noqa: E402
from runner import Runner  # noqa: E402

TOKENS_PER_KEY = 20_000


def key_of(client, number):
    return f"cancelling/{client}/{number // TOKENS_PER_KEY}".encode()


def run_client(client, endpoints, seconds, way):
    """One client's process: prints which tokens were acknowledged, and how many calls had which outcome."""
    import grpc
    from swiftwater.v1 import kv_pb2, kv_pb2_grpc
    channel = grpc.insecure_channel("ipv4:" + endpoints)
    kv = kv_pb2_grpc.KVStub(channel)
    sent, acknowledged, failures, given_up = 0, [], {}, 0
    until = time.monotonic() + seconds
    # A slow machine takes longer to get well beyond the 1,000 resets that nghttp2 allows by default.
    while time.monotonic() < until or way == "cancel" and given_up < 3_000:
        appends = []
        for _ in range(20):
            request = kv_pb2.AppendRequest(key=key_of(client, sent), suffix=f"{sent},".encode())
            appends.append((sent, kv.Append.future(request, timeout=20)))
            sent += 1
        get = kv_pb2.GetRequest(key=key_of(client, sent))
        gets = [kv.Get.future(get, timeout=0.004 if way == "deadline" else 20) for _ in range(10)]
        if way == "cancel":
            for call in gets:
                call.cancel()
        for number, call in appends:
            if call.exception() is None:
                acknowledged.append(number)
            else:
                text = f"{call.code().name}: {call.details()}"
                failures[text] = failures.get(text, 0) + 1
        given_up += sum(1 for call in gets if call.cancelled() or call.exception() is not None)
    json.dump({"sent": sent, "acknowledged": acknowledged, "failures": failures, "given_up": given_up}, sys.stdout)


def run_clients(cluster, arguments, way, name, meanwhile=lambda _: None):
    endpoints = ",".join(cluster.endpoints)
    command = [sys.executable, __file__, str(arguments.binaries), "--seconds", str(arguments.seconds), "--as", endpoints, way]
    processes = [subprocess.Popen([*command, f"{name}{i}"], stdout=subprocess.PIPE) for i in range(arguments.clients)]
    stopping = threading.Event()
    thread = threading.Thread(target=meanwhile, args=(stopping,))
    thread.start()
    reports = [json.loads(process.communicate()[0]) for process in processes]
    stopping.set()
    thread.join()
    return reports


def judge(cluster, name, reports, may_fail=False):
    """Each acknowledged token stands there once, and none twice."""
    from member import Member
    member = Member(cluster.endpoints[0])
    total = 0
    for i, report in enumerate(reports):
        if report["failures"] and not may_fail:
            raise AssertionError(f"Appends failed: {report['failures']}")
        if not report["given_up"]:
            raise AssertionError("no call was given up: nothing was tried")
        counts = {}
        for first in range(0, report["sent"], TOKENS_PER_KEY):
            for token in member.get(key_of(f"{name}{i}", first)).value.data.split(b",")[:-1]:
                counts[int(token)] = counts.get(int(token), 0) + 1
        twice = [token for token, count in counts.items() if count > 1]
        lost = [token for token in report["acknowledged"] if token not in counts]
        if twice or lost:
            raise AssertionError(f"of {len(report['acknowledged'])} acknowledged Appends {len(lost)} are lost, {len(twice)} applied twice")
        total += len(report["acknowledged"])
    print(f"     {total} Appends acknowledged, {sum(report['given_up'] for report in reports)} calls given up", flush=True)


def restart_each(cluster, times):
    """Restarts the members in turn with SIGTERM, `times` in all."""
    def run(stopping):
        for number in range(times):
            if stopping.is_set():
                return
            i = number % len(cluster.processes)
            cluster.processes[i].terminate()
            cluster.processes[i].wait(20)
            cluster.restart(i)
            time.sleep(0.5)
    return run


def ping_each_data_frame(endpoint, seconds):
    """Calls KV.Ping in a loop, 100 at a time, and answers every DATA frame with a PING. How many calls were answered."""
    host, port = endpoint.split(":")
    connection = socket.create_connection((host, int(port)), timeout=10)
    # The largest window there is, for the connection and for its streams.
    connection.sendall(PREFACE + frame(SETTINGS, 0, 0, b"\0\4\x7f\xff\xff\xff") + frame(WINDOW, 0, 0, b"\x7f\0\0\0"))
    call = request_headers(b"/swiftwater.v1.KV/Ping")
    def begin(stream):
        return frame(HEADERS, 4, stream, call) + frame(DATA, 1, stream, b"\0\0\0\0\0")
    connection.sendall(b"".join(begin(stream) for stream in range(1, 200, 2)))
    stream, answered, buffer = 201, 0, b""
    until = time.monotonic() + seconds
    while time.monotonic() < until:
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
    return answered


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", type=pathlib.Path)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--clients", type=int, default=3)
    parser.add_argument("--restarts", type=int, default=3)
    parser.add_argument("--as", nargs=3, metavar=("ENDPOINTS", "WAY", "NAME"), help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    stubs = clusters.generate_stubs()
    if arguments.__dict__["as"]:
        endpoints, way, name = arguments.__dict__["as"]
        run_client(name, endpoints, arguments.seconds, way)
        return 0
    runner = Runner()
    with clusters.Cluster(arguments.binaries) as cluster:
        from every_command import wait_until_ready
        from member import Member
        wait_until_ready([Member(endpoint) for endpoint in cluster.endpoints], 30)
        for way in ("cancel", "deadline"):
            runner.check(f"Appends beside calls given up by {way}: each applied once", lambda way=way: judge(
                cluster, way, run_clients(cluster, arguments, way, way)))
        restarts = restart_each(cluster, arguments.restarts)
        runner.check("the same through graceful restarts", lambda: judge(
            cluster, "restarts", run_clients(cluster, arguments, "cancel", "restarts", restarts), may_fail=True))
        runner.check("a client that answers each DATA frame with a PING is never dropped", lambda: print(
            f"     {ping_each_data_frame(cluster.endpoints[0], arguments.seconds)} calls answered", flush=True))
    del stubs
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

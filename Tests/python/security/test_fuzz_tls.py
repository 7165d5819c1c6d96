"""Real handshakes and requests whose bytes are cut, delayed and garbled, against one member: it must live, serve, and stop in order.

CONNECTIONS and SEED set the length and the course of the run.
It finds more in a member that was built with AddressSanitizer, where C++'s `new` must not be jemalloc's:

    swift build --sanitize address --scratch-path .build-address
    ASAN_OPTIONS=detect_leaks=0 LD_PRELOAD=libstdc++.so.6 SWIFTWATER_BIN_DIR=.build-address/debug CONNECTIONS=50000 \\
        .venv/bin/pytest --timeout 0 Tests/python/security/test_fuzz_tls.py
"""

import collections
import concurrent.futures
import contextlib
import os
import random
import socket
import ssl
import struct
import time

import hpack
from expect import equal, true
from http2 import PREFACE, frame
from rig import PATIENCE
from tls import SecureCluster, curl

CONNECTIONS, SEED = int(os.environ.get("CONNECTIONS", 1200)), int(os.environ.get("SEED", 1))


def call(path, message, *more):
    head = hpack.Encoder().encode([(":method", "POST"), (":scheme", "https"), (":path", path), (":authority", "localhost"), *more])
    return PREFACE + frame(4, 0, 0) + frame(1, 4, 1, head) + frame(0, 1, 1, struct.pack(">BI", 0, len(message)) + message)


GRPC = ("content-type", "application/grpc")
REQUESTS = [b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n", call("/v1/kv/get", b"{}"),
            call("/etcdserverpb.KV/Put", b"\x0a\x01k\x12\x01v", GRPC),
            call("/etcdserverpb.Watch/Watch", b"\x0a\x03\x0a\x01k", GRPC, ("token", "guess")),
            call("/swiftwater.v1.Auth/SignIn", b"\x0a\x01a", GRPC)]


def garbled(data, chance):
    at = chance.randrange(min(len(data), chance.choice([10, 100, 100_000])))
    return chance.choice([
        data[:at] + bytes([data[at] ^ 1 << chance.randrange(8)]) + data[at + 1:],
        data[:at] + chance.choice([b"\0\0", b"\xff\xff"]) + data[at + 2:],
        data[:at], data[at:], data + data, data[:at] + chance.randbytes(chance.choice([1, 50, 70_000])) + data[at:]])


def visit(address, context, sessions, chance):
    """One connection; how far it came."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing, server_hostname="localhost", session=chance.choice([None, sessions.get(context)]))
    stage, request = "in the handshake", chance.choice(REQUESTS)
    with socket.create_connection(address, PATIENCE) as wire, contextlib.suppress(OSError):
        wire.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        wire.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", chance.random() < 0.7, 0))
        wire.settimeout(0.2)
        for _ in range(chance.randint(1, 8)):
            with contextlib.suppress(ssl.SSLWantReadError):
                tls.do_handshake()
                if stage == "in the handshake":
                    stage = "after the request"
                    tls.write(garbled(request, chance) if chance.random() < 0.3 else request)
                if tls.read():
                    stage, sessions[context] = "answered, resumed" if tls.session_reused else "answered", tls.session
                    if chance.random() < 0.3:
                        tls.unwrap()
            data = outgoing.read()
            data = garbled(data, chance) if data and chance.random() < 0.25 else data
            while data:
                data = data[wire.send(data[:chance.choice([1, 5, 100, 1 << 20])]):]
                time.sleep(chance.choice([0, 0, 0.005]))
            incoming.write(wire.recv(1 << 16))
    return stage


def contexts_of(certificates):
    contexts = []
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        for has_certificate in (True, False):
            contexts.append(ssl.create_default_context(cafile=certificates.file("ca.crt")))
            contexts[-1].maximum_version = version
            contexts[-1].set_alpn_protocols(["x", "h2", "http/1.1"])
            if has_certificate:
                contexts[-1].load_cert_chain(certificates.file("ann.crt"), certificates.file("ann.key"))
    return contexts


def test_garbled_handshakes_and_records_harm_nobody_else():
    stages = [collections.Counter() for _ in range(12)]

    def run(number):
        chance, sessions = random.Random(SEED * 100 + number), {}
        # A slow member gets fewer connections to the later stages, so the run goes on until each stage was reached.
        while stages[number].total() < CONNECTIONS // 12 or len(set().union(*stages)) < 4 and stages[number].total() < CONNECTIONS:
            stages[number][visit(tuple(cluster.endpoints[0].split(":")), chance.choice(contexts), sessions, chance)] += 1

    with SecureCluster(1) as cluster, concurrent.futures.ThreadPoolExecutor(12) as pool:
        contexts = contexts_of(cluster.certificates)
        list(pool.map(run, range(12)))
        true(len(set().union(*stages)) == 4, f"some stage was never reached: {stages}")
        equal(curl(cluster.certificates, f"https://{cluster.endpoints[0]}/readyz")[0], "ok\n")
        equal(cluster.stop(), [0])

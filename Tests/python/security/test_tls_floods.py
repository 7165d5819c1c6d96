"""Handshakes that are costly, endless or many harm no other client of a member."""

import contextlib
import os
import resource
import socket
import ssl
import struct
import subprocess

import grpc
import hpack
import pytest
from expect import equal, eventually, true
from http2 import HEADERS, PREFACE, SETTINGS, connect, frame, until_closed
from rig import PATIENCE, free_ports
from tls import SecureCluster, curl, get_key, kv_of, livez, refusal, set_key, wait_for_log

SO_TIMESTAMPNS = 35


@pytest.fixture(autouse=True)
def many_descriptors():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def descriptors(member):
    return len(os.listdir(f"/proc/{member.pid}/fd"))


def arrival(connection):
    """The first unread byte, and when the kernel received it. That time does not depend on when this process gets to run.

    The kernel moves it forward when the member closes the connection, which it does 5 s after answering a hello.
    """
    with socket.socket(fileno=os.dup(connection.fileno())) as wire:
        wire.settimeout(PATIENCE)
        byte, [(_, _, stamp)], _, _ = wire.recvmsg(1, 64, socket.MSG_PEEK)
    return byte, struct.unpack("ll", stamp)


def test_costly_chains(shared, certificates):
    """OpenSSL decodes the keys of a stranger's chain before it verifies any. 97 KB of keys on chosen curves held a member for 52 s."""
    directory = certificates.directory
    certificates.openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:explicit -nodes -subj /CN=curve"
                         " -keyout curve.key -out curve.crt")
    (directory / "relative.cnf").write_text(
        "[req]\ndistinguished_name=name\n[name]\n[v3]\ncrlDistributionPoints=point\n[point]\nrelativename=rdn\n[rdn]\nCN=x\n")
    certificates.openssl("req -x509 -key ann.key -subj /CN=relative -config relative.cnf -extensions v3 -out relative.crt")

    def is_served(version, others):
        (directory / "chain.crt").write_text("".join((directory / f"{name}.crt").read_text() for name in ["ann", *others]))
        context = ssl.create_default_context(cafile=directory / "ca.crt")
        context.maximum_version = version
        context.load_cert_chain(directory / "chain.crt", directory / "ann.key")
        try:
            with context.wrap_socket(connect(shared[0]), server_hostname="localhost") as wire:
                wire.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
                return wire.recv(12) == b"HTTP/1.1 200"
        except (ssl.SSLError, ConnectionError):
            return False

    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        equal([is_served(version, others) for others in (["ca"] * 9, ["ca"] * 10, ["curve"], ["relative"])], [True, False, False, False])
    wait_for_log(shared[0], "too many certificates")


def hello_with(algorithms):
    """A ClientHello of TLS 1.2 that offers ECDSA with SHA-256 so many times, in its record."""
    def vector(data, width=2):
        return len(data).to_bytes(width, "big") + data
    extensions = b"\0\x0a" + vector(vector(b"\0\x17")) + b"\0\x0d" + vector(vector(b"\4\3" * algorithms))
    return b"\x16\3\1" + vector(b"\1" + vector(b"\3\3" + bytes(32) + b"\0" + vector(b"\xc0\x2b") + b"\1\0" + vector(extensions), 3))


def test_costly_hellos(shared):
    """A hello with long lists gets an alert. Of many that stay unfinished the oldest are closed, and one in pieces is answered."""
    handshake, alert = b"\x16", b"\x15"
    with contextlib.ExitStack() as stack:
        def say(data):
            connection = stack.enter_context(connect(shared[0]))
            connection.sendall(data)
            return connection

        equal([say(hello_with(count)).recv(1) for count in (255, 256)], [handshake, alert])
        hello = hello_with(1)
        for _ in range(1100):
            say(hello[:20])
        metrics = lambda: curl(shared.certificates, f"https://{shared.endpoints[0]}/metrics")[0]  # noqa: E731
        eventually(lambda: 'reason="crowded"' in metrics(), "some are closed")
        honest = say(hello[:20])
        metrics()
        honest.sendall(hello[20:])
        equal(honest.recv(1), handshake)


def test_wrong_protocol(shared, certificates):
    """Plain text to a port with TLS, and a greeting that never ends: those connections alone pay."""
    with grpc.insecure_channel(shared.endpoints[0]) as channel:
        equal(refusal(lambda: get_key(kv_of(channel), b"a")), grpc.StatusCode.UNAVAILABLE)
    with connect(shared[0]) as plain:
        plain.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
        true(b"200" not in plain.recv(1000), "an answer without TLS")
    with connect(shared[0]) as slow:
        slow.sendall(b"\x16\x03\x01")
        until_closed(slow)
    wait_for_log(shared[0], "it does not speak TLS")
    with certificates.channel(shared.endpoints[0], "ann") as channel:
        set_key(kv_of(channel), b"still", b"there")


def test_renegotiation(shared):
    """OpenSSL alone would decline each of a flood of hellos, and go on: 100 strangers kept a leader from answering anybody."""
    client = shared.spawn("openssl", "openssl", "s_client", "-tls1_2", "-connect", shared.endpoints[0], stdin=subprocess.PIPE).child
    with client.stdin:
        client.stdin.write(b"R\n")
        client.stdin.flush()
        wait_for_log(shared[0], "it attempted to renegotiate")
    equal(livez(shared), "ok\n")


def test_squatters(shared, certificates):
    """Strangers take all the memory for unfinished requests, each a little: a client's large write makes them pay, and not itself."""
    context, encoder = ssl.create_default_context(cafile=certificates.file("ca.crt")), hpack.Encoder()
    head = [(":method", "POST"), (":scheme", "https"), (":path", "/grpc.health.v1.Health/Check"), (":authority", "x"),
            ("content-type", "application/grpc")]
    calls = b"".join(frame(HEADERS, 4, 2 * n + 1, encoder.encode(head + [("x", "x" * 3000)] * 5)) for n in range(80))
    with contextlib.ExitStack() as stack, certificates.channel(shared.endpoints[0], "ann") as channel:
        for _ in range(230):
            wire = context.wrap_socket(connect(shared[0]), server_hostname="localhost")
            stack.enter_context(wire).sendall(PREFACE + frame(SETTINGS, 0, 0) + calls)
        wait_for_log(shared[0], "unfinished requests")
        set_key(kv_of(channel), b"large", bytes(1_500_000))


def test_many_handshakes(shared, certificates):
    """A thousand at once at the leader: no election, and neither a client that is connected nor the newest one waits for them."""
    context = ssl.create_default_context(cafile=certificates.file("ca.crt"))
    wire = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), wire, server_hostname="localhost").do_handshake()
    hello, leader, probe = wire.read(), shared.leader(), b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
    before = leader.status().term
    with contextlib.ExitStack() as stack, leader.channel() as channel:
        set_key(kv_of(channel), b"before")
        connected = stack.enter_context(context.wrap_socket(connect(leader), server_hostname="localhost"))
        connected.sendall(probe)
        while not connected.recv(4096).endswith(b"ok\n"):
            pass
        connections = [stack.enter_context(connect(leader)) for _ in range(1000)]
        for connection in connected, *connections:
            connection.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        # It accepts in order, so it then has all connections. It finds all hellos at once, and the probe behind them.
        leader.status()
        leader.pause()
        for connection in connections:
            connection.sendall(hello)
        connected.sendall(probe)
        leader.resume()
        # Newest first, as the member answers: it may close the newest connection before it gets to the oldest.
        (_, newest), (_, probed) = arrival(connections[-1]), arrival(connected)
        set_key(kv_of(channel), b"meanwhile")
        answers = [arrival(connection) for connection in reversed(connections)]
        equal({byte for byte, _ in answers}, {bytes([22])})
        late = sorted(moment for _, moment in answers)[-100]
        true(probed < late, "the connected client waited for the handshakes")
        true(newest < late, "the newest client waited for the handshakes")
        equal(connected.recv(12), b"HTTP/1.1 200")
    equal(leader.status().term, before)


def narrow(members, flags=()):
    cluster = SecureCluster(members, flags)
    for member in cluster.members:
        member.prefix = ["prlimit", "--nofile=512"]
    return cluster


def test_greetings_at_the_http_port():
    """They never end. They leave the member the descriptors that its disk needs, and another host its place."""
    port = free_ports(1)[0]
    with narrow(1, ["--http", f"127.0.0.1:{port}"]) as cluster, contextlib.ExitStack() as stack:
        early = stack.enter_context(socket.create_connection(("127.0.0.1", port), PATIENCE, ("127.0.0.2", 0)))
        for _ in range(700):
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        equal(curl(cluster.certificates, f"https://127.0.0.1:{port}/readyz")[0], "ok\n")
        true(descriptors(cluster[0]) < 400, "no descriptors are left for the disk")
        # It is older than the flood, so no timeout has made room for curl.
        early.sendall(hello_with(1))
        equal(early.recv(1), b"\x16")


def test_unfinished_handshakes():
    """Each member gets more of them than it has descriptors. It keeps its peers, and serves a new client."""
    def write(member):
        with member.channel() as channel:
            return set_key(kv_of(channel), b"a")

    def count(text):
        return sum(member.log().count(text) for member in cluster.members)

    with narrow(3) as cluster:
        eventually(lambda: count("connected to n") == 6, "all members are connected")
        for member in cluster.members:
            with contextlib.ExitStack() as stack:
                for _ in range(700):
                    stack.enter_context(connect(member)).sendall(b"\x16\x03\x01")
                # A full member may refuse a connection that arrives in the same turn as many others.
                eventually(lambda member=member: write(member), "a new client is served", ignoring=grpc.RpcError)
                true(descriptors(member) < 450, "no descriptors are left for the disk")
        equal((count("lost the connection"), count("open files")), (0, 0))

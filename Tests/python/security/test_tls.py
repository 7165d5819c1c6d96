"""Three members with TLS, and everybody who may come to their doors.

    tls.py BINARIES

Clients of grpcio, curl, openssl and Chromium's kind are served when they show a certificate. Who has none, another authority's, one that has
ended or a client's gets nothing that is not theirs, by any method that reflection names and any route of the gateway. All certificates and the
authority are exchanged under load without a failed request, and a cluster without TLS gets it member by member.
"""

import contextlib
import copy
import json
import os
import pathlib
import re
import resource
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time

import grpc
import hpack

from cluster import ROOT, Cluster, free_ports, generate_stubs
from etcd_stores import ETCDCTL, Etcd
from expect import equal, true
from http2 import HEADERS, PREFACE, SETTINGS, frame
from runner import Runner


def patiently(call, seconds):
    """Tries again until nothing is wrong any more."""
    until = time.monotonic() + seconds
    while True:
        try:
            return call()
        except (AssertionError, grpc.RpcError, subprocess.CalledProcessError):
            if time.monotonic() > until:
                raise
            time.sleep(0.05)


def check_clients(cluster, certificates):
    """A certificate of a client's opens every member, over gRPC and both versions of HTTP."""
    for place, endpoint in enumerate(cluster.endpoints):
        key = f"client-{place}".encode()
        with certificates.channel(endpoint, "ann") as channel:
            set_key(kv_of(channel), key, b"x" * 300_000)
            equal(get_key(kv_of(channel), key), b"x" * 300_000)
        for version in ("--http1.1", "--http2"):
            body, _ = curl(certificates, f"https://{endpoint}/admin/status", version, "-w", "\n%{http_version} %{http_code}")
            status, _, line = body.rpartition("\n")
            equal(line, "1.1 200" if version == "--http1.1" else "2 200")
            true(json.loads(status), "a status")
            body, _ = curl(certificates, f"https://{endpoint}/keys/list-{place}", version, "-w", "%{http_code}", "-d",
                           json.dumps({"type": "PUT", "value": ["cat", "dog" * 20_000]}))
            equal(body, "204")
            body, _ = curl(certificates, f"https://{endpoint}/keys/list-{place}", version)
            equal(json.loads(body), ["cat", "dog" * 20_000])


def check_page(cluster, certificates):
    """The dashboard, with a certificate of the browser's: it hears all members."""
    from chromium_tab import launch
    from playwright.sync_api import sync_playwright
    own = [{"origin": f"https://{endpoint}", "certPath": certificates.file("ann.crt"), "keyPath": certificates.file("ann.key")}
           for endpoint in cluster.endpoints]
    with sync_playwright() as playwright:
        browser = launch(playwright)
        page = browser.new_context(client_certificates=own, ignore_https_errors=True).new_page()
        page.goto(f"https://{cluster.endpoints[0]}/")
        roles = page.locator("#members tbody tr td:nth-child(2)")
        patiently(lambda: equal(sorted(roles.all_text_contents()), ["follower", "follower", "★ leader"]), 20)
        browser.close()


def etcdctl(certificates, endpoint, *words):
    files = ["--cacert", certificates.file("ca.crt"), "--cert", certificates.file("ann.crt"), "--key", certificates.file("ann.key")]
    return subprocess.run([ETCDCTL, "--endpoints", f"https://{endpoint}", *files, *words], capture_output=True, text=True, check=True,
                          env=os.environ | {"ETCDCTL_API": "3"}).stdout


class SecureEtcd(Etcd):
    """As kubeadm starts it: nobody gets in without a certificate."""

    def __init__(self, certificates):
        self.certificates = certificates
        certificates.make("member", "etcd", "127.0.0.1")
        super().__init__()

    def arguments(self, i):
        own = self.endpoints[i]
        files = ["--cert-file", self.certificates.file("etcd.crt"), "--key-file", self.certificates.file("etcd.key"),
                 "--trusted-ca-file", self.certificates.file("ca.crt"), "--client-cert-auth"]
        return [word.replace(f"http://{own}", f"https://{own}") for word in super().arguments(i)] + files


def check_etcd(cluster, certificates):
    """etcdctl is served over TLS, and a store comes here from an etcd that has TLS itself."""
    equal(etcdctl(certificates, cluster.endpoints[1], "put", "a", "b"), "OK\n")
    equal(etcdctl(certificates, cluster.endpoints[2], "get", "a"), "a\nb\n")
    with SecureEtcd(certificates) as etcd:
        patiently(lambda: etcdctl(certificates, etcd.endpoints[0], "put", "moved", "here"), 20)
        directory = cluster.directory / "imported"
        command = [str(cluster.binaries / "swiftwater"), "import", "--follow", "--from-etcd", f"https://{etcd.endpoints[0]}", "--data-dir", directory]
        refused = subprocess.run(command, capture_output=True, text=True, check=False)
        true(refused.returncode == 64 and "--etcd-ca" in refused.stderr, refused)
        files = [word.replace("--", "--etcd-") for word in certificates.flags("ann")]
        report = subprocess.run([*command, *files, "--output", "json"], capture_output=True, check=True).stdout
        equal(json.loads(report)["etcd"]["keys"], 1)


def check_command_line(cluster, certificates):
    program = [str(cluster.binaries / "swiftwater"), "--endpoints", ",".join(cluster.endpoints), *certificates.flags("ann")]
    equal(subprocess.run([*program, "set", "a", "b"], capture_output=True, text=True, check=True).stdout, "OK\n")
    report = subprocess.run([*program, "--output", "json", "bench", "--seconds", "2"], capture_output=True, text=True, check=True).stdout
    true(json.loads(report)["writes"]["count"] > 100, report)
    done = subprocess.run([*program[:3], "--timeout", "2s", "get", "a"], capture_output=True, text=True, check=False)
    true(done.returncode != 0 and done.stdout == "" and "it may need TLS" in done.stderr, done)


def check_strangers(cluster, certificates):
    """No method answers who has no certificate, but for the health probe; nor does a route, but for the probes."""
    known = methods(certificates, cluster.endpoints[0])
    true(len(known) > 60, known)
    with certificates.channel(cluster.endpoints[0]) as channel:
        for method in known:
            call = lambda method=method: list(channel.stream_stream(method)(iter([b""]), timeout=5))  # noqa: E731
            if method.startswith("/grpc.health"):
                if method.endswith("Check"):
                    true(call(), method)
                continue
            is_sign_in = method.endswith(("/SignIn", "/Authenticate"))
            equal((method, refusal(call)), (method, grpc.StatusCode.FAILED_PRECONDITION if is_sign_in else grpc.StatusCode.UNAUTHENTICATED))
    for method, path in routes(certificates, cluster.endpoints[0]):
        for version in ("--http1.1", "--http2"):
            code, _ = curl(certificates, f"https://{cluster.endpoints[0]}{path}", version, "-o", "/dev/null", "-w", "%{http_code}",
                           *(["-d", "{}"] if method == "POST" else []), name=None)
            is_sign_in = path.endswith(("/sign-in", "/authenticate"))
            equal((path, code), (path, "200" if path in ("/livez", "/readyz", "/health", "/version") else "400" if is_sign_in else "401"))


def check_members_alone_speak_raft(cluster, certificates):
    raft = [method for method in methods(certificates, cluster.endpoints[0]) if method.startswith("/swiftwater.v1.Raft/")]
    true(len(raft) >= 6, raft)
    with certificates.channel(cluster.endpoints[0], "ann") as channel:
        for method in raft:
            call = lambda method=method: list(channel.stream_stream(method)(iter([b""]), timeout=5))  # noqa: E731
            equal((method, refusal(call)), (method, grpc.StatusCode.PERMISSION_DENIED))
    # n2's certificate does not speak for n3.
    from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc, raft_pb2, raft_pb2_grpc
    with certificates.channel(cluster.endpoints[0], "n2") as channel:
        hello = raft_pb2_grpc.RaftStub(channel).Hello(raft_pb2.HelloRequest(), timeout=5)
        members = {member.name: member for member in cluster_pb2_grpc.ClusterStub(channel).Status(cluster_pb2.StatusRequest()).members}
        request = raft_pb2.RequestVoteRequest(cluster=hello.cluster, to=hello.from_ if hasattr(hello, "from_") else getattr(hello, "from"), term=1)
        setattr(request, "from", members["n3"].id)
        equal(refusal(lambda: raft_pb2_grpc.RaftStub(channel).RequestVote(request, timeout=5)), grpc.StatusCode.FAILED_PRECONDITION)


def check_outsiders_who_may_serve(cluster, certificates):
    """The authority has signed for n9, which is no member, and for the n2 of another cluster."""
    from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc, raft_pb2, raft_pb2_grpc
    certificates.member("n9")
    with certificates.channel(cluster.endpoints[0], "n9") as channel:
        raft = raft_pb2_grpc.RaftStub(channel)
        hello = raft.Hello(raft_pb2.HelloRequest(), timeout=5)
        head = {"cluster": hello.cluster, "to": getattr(hello, "from"), "from": 9, "term": 1000}
        fetch = raft_pb2.FetchRequest(**head, first_entry={"index": 1, "term": 1}, last_index=9)
        equal(refusal(lambda: raft.Fetch(fetch, timeout=5)), grpc.StatusCode.PERMISSION_DENIED)
        equal(refusal(lambda: raft.Propose(raft_pb2.ProposeRequest(**head), timeout=5)), grpc.StatusCode.FAILED_PRECONDITION)
        entries = raft.AppendEntries(iter([raft_pb2.AppendEntriesRequest(**head)]), timeout=5)
        equal(refusal(lambda: list(entries)), grpc.StatusCode.FAILED_PRECONDITION)
    # Nor can it move a member to another address.
    leader = json.loads(curl(certificates, f"https://{cluster.endpoints[0]}/v1/cluster/status")[0])["leader"]
    with certificates.channel(cluster.endpoints[int(leader[1]) - 1], "n9") as channel:
        move = cluster_pb2.AddServerRequest(name="n2", address="127.0.0.1:9")
        equal(refusal(lambda: cluster_pb2_grpc.ClusterStub(channel).AddServer(move, timeout=5)), grpc.StatusCode.PERMISSION_DENIED)
    elsewhere = cluster.directory / "elsewhere"
    shutil.copytree(certificates.directory, elsewhere)
    other = copy.copy(certificates)
    other.directory = elsewhere
    other.make("member", "n2", "127.0.0.1", cluster="other")
    with other.channel(cluster.endpoints[0], "n2") as channel:
        equal(refusal(lambda: channel.unary_unary("/swiftwater.v1.Raft/Hello")(b"")), grpc.StatusCode.UNAVAILABLE)
    patiently(lambda: true("is for another cluster" in (cluster.directory / "n1.log").read_text(), "the log says why"), 5)


def check_others_certificates(cluster, certificates):
    """Another authority's, and one that has ended: every method and every route stays shut."""
    other = Certificates(cluster.binaries, cluster.directory / "other")
    other.make("client", "eve")
    shutil.copy(certificates.file("ca.crt"), other.file("ca.crt"))
    certificates.forge("ended", "extendedKeyUsage=clientAuth", ends=-30)
    known, paths = methods(certificates, cluster.endpoints[0]), routes(certificates, cluster.endpoints[0])
    for own, name in [(other, "eve"), (certificates, "ended")]:
        with own.channel(cluster.endpoints[0], name) as channel:
            for method in known:
                equal((method, refusal(lambda: list(channel.stream_stream(method)(iter([b""]), timeout=5)))), (method, grpc.StatusCode.UNAVAILABLE))
        for method, words in [("GET", []), ("POST", ["-d", "{}"])]:
            *urls, last = [f"https://{cluster.endpoints[0]}{path}" for kind, path in paths if kind == method]
            equal(curl(own, last, *words, *urls, "-w", "%{http_code}", name=name)[0], "000" * (len(urls) + 1))


def check_members_bound_to_a_cluster(binaries, directory):
    """Certificates that name the cluster make one. Their authority ends before they do, and the members warn of that."""
    class Bound(Certificates):
        def member(self, name):
            self.make("member", name, "127.0.0.1", cluster="other" if name == "n3" and not self.is_right else "own")

    certificates = Bound(binaries, directory, days=20)
    certificates.is_right = False
    certificates.make("client", "ann")
    with SecureCluster(binaries, certificates) as cluster, certificates.channel(cluster.endpoints[0], "ann") as channel:
        log = cluster.directory / "n1.log"
        patiently(lambda: true("is not for a member of this cluster" in log.read_text(), log.read_text()), 20)
        certificates.is_right = True
        certificates.member("n3")
        patiently(lambda: set_key(kv_of(channel), b"a"), 20)
        patiently(lambda: true("certificate expires in 19 days" in log.read_text(), log.read_text()), 20)


def check_dates_and_revocation(cluster, certificates):
    """Each has its sentence in the log and its counter. A revoked certificate loses the connections that it has."""
    certificates.forge("late", "extendedKeyUsage=clientAuth", ends=-30)
    certificates.forge("early", "extendedKeyUsage=clientAuth", begins=600)
    certificates.make("client", "fired")
    with certificates.channel(cluster.endpoints[0], "fired") as channel:
        next(watch := channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=8))
        # The connection has the certificate from before this renewal.
        certificates.make("client", "fired")
        certificates.make("revoke", "fired")
        equal(watch.code(), grpc.StatusCode.UNAVAILABLE)
        patiently(lambda: refusal(lambda: get_key(kv_of(channel), b"a")), 15)
    for name, reason in [("late", "has expired"), ("early", "is not yet valid"), ("fired", "is revoked")]:
        equal(curl(certificates, f"https://{cluster.endpoints[0]}/livez", name=name)[0], "")
        true(f'tls_failures_total{{reason="certificate {reason}"}}' in curl(certificates, f"https://{cluster.endpoints[0]}/metrics")[0], reason)
        patiently(lambda reason=reason: true(reason in (cluster.directory / "n1.log").read_text(), reason), 5)


def check_spiffe(cluster, certificates):
    """A workload's certificate may serve, too: it names a user by its URI, and is no member's."""
    certificates.forge("workload", "extendedKeyUsage=clientAuth,serverAuth\nsubjectAltName=URI:spiffe://example.org/billing")
    program = [cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], *certificates.flags("workload"), "--output", "json"]
    subprocess.run([*program, "user", "add", "spiffe://example.org/billing", "--no-password"], capture_output=True, check=True)
    equal(json.loads(subprocess.check_output([*program, "whoami"]))["users"][0]["name"], "spiffe://example.org/billing")
    with certificates.channel(cluster.endpoints[0], "workload") as channel:
        equal(refusal(lambda: channel.unary_unary("/swiftwater.v1.Raft/Hello")(b"")), grpc.StatusCode.PERMISSION_DENIED)


def check_ended_member(cluster, certificates):
    program = [cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], *certificates.flags("ann"), "status"]
    status = lambda: subprocess.run(program, capture_output=True, text=True, check=False).stdout  # noqa: E731
    extensions = "extendedKeyUsage=clientAuth,serverAuth\nsubjectAltName=IP:127.0.0.1"
    certificates.forge("n3", extensions, ends=86_400 * 10 + 600)
    patiently(lambda: true("certificate expires in 10 days" in status(), status()), 15)
    certificates.forge("n3", extensions, ends=2)
    patiently(lambda: true("certificate has expired" in (cluster.directory / "n3.log").read_text(), "the log says so"), 15)
    true("expired" in status(), status())
    certificates.member("n3")
    patiently(lambda: true("certificate" not in status(), status()), 15)


def check_many_handshakes(cluster, certificates):
    """A thousand at once at the leader: no election, and a client that is connected does not wait for them."""
    status = lambda: json.loads(curl(certificates, f"https://{cluster.endpoints[0]}/v1/cluster/status")[0])  # noqa: E731
    context = ssl.create_default_context(cafile=certificates.file("ca.crt"))
    wire = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), wire, server_hostname="localhost").do_handshake()
    hello, before = wire.read(), status()["term"]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    endpoint = cluster.endpoints[int(status()["leader"][1]) - 1]
    with contextlib.ExitStack() as stack, certificates.channel(endpoint, "ann") as channel:
        set_key(kv_of(channel), b"before")
        connections = [stack.enter_context(socket.create_connection(tuple(endpoint.split(":")), 60)) for _ in range(1000)]
        for connection in connections:
            connection.sendall(hello)
        set_key(kv_of(channel), b"meanwhile", timeout=2)
        equal(curl(certificates, f"https://{endpoint}/livez", "--max-time", "3")[0], "ok\n")
        equal({connection.recv(1) for connection in connections}, {bytes([22])})
    equal(status()["term"], before)


def check_costly_chains(cluster, certificates):
    """OpenSSL decodes the keys of a stranger's chain before it verifies any. 97 KB of keys on chosen curves held a member for 52 s."""
    directory = pathlib.Path(certificates.file("ca.crt")).parent
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:explicit -nodes -subj /CN=curve"
                   " -keyout curve.key -out curve.crt".split(), cwd=directory, capture_output=True, check=True)
    (directory / "relative.cnf").write_text("[req]\ndistinguished_name=name\n[name]\n[v3]\ncrlDistributionPoints=point\n[point]\nrelativename=rdn\n[rdn]\nCN=x\n")
    subprocess.run("openssl req -x509 -key ann.key -subj /CN=relative -config relative.cnf -extensions v3 -out relative.crt".split(),
                   cwd=directory, capture_output=True, check=True)

    def is_served(version, others):
        (directory / "chain.crt").write_text("".join((directory / f"{name}.crt").read_text() for name in ["ann", *others]))
        context = ssl.create_default_context(cafile=directory / "ca.crt")
        context.maximum_version = version
        context.load_cert_chain(directory / "chain.crt", directory / "ann.key")
        try:
            with context.wrap_socket(socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20), server_hostname="localhost") as wire:
                wire.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
                return wire.recv(12) == b"HTTP/1.1 200"
        except (ssl.SSLError, ConnectionError):
            return False

    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        equal([is_served(version, others) for others in (["ca"] * 9, ["ca"] * 10, ["curve"], ["relative"])], [True, False, False, False])
    patiently(lambda: true("too many certificates" in (cluster.directory / "n1.log").read_text(), "the log says why"), 10)


def hello_with(algorithms):
    """A ClientHello of TLS 1.2 that offers ECDSA with SHA-256 so many times, in its record."""
    def vector(data, width=2):
        return len(data).to_bytes(width, "big") + data
    extensions = b"\0\x0a" + vector(vector(b"\0\x17")) + b"\0\x0d" + vector(vector(b"\4\3" * algorithms))
    return b"\x16\3\1" + vector(b"\1" + vector(b"\3\3" + bytes(32) + b"\0" + vector(b"\xc0\x2b") + b"\1\0" + vector(extensions), 3))


def check_costly_hellos(cluster, _):
    """A hello with long lists gets an alert. Of many that stay unfinished the oldest are closed, and one that comes in pieces is answered."""
    handshake, alert = b"\x16", b"\x15"
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        def say(data):
            connection = stack.enter_context(socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20))
            connection.sendall(data)
            return connection

        equal([say(hello_with(count)).recv(1) for count in (255, 256)], [handshake, alert])
        hello = hello_with(1)
        for _ in range(1100):
            say(hello[:20])
        metrics = lambda: curl(cluster.certificates, f"https://{cluster.endpoints[0]}/metrics")[0]  # noqa: E731
        patiently(lambda: true('reason="crowded"' in metrics(), "some are closed"), 10)
        honest = say(hello[:20])
        metrics()
        honest.sendall(hello[20:])
        equal(honest.recv(1), handshake)


def check_renegotiation(cluster, certificates):
    """OpenSSL alone would decline each of a flood of hellos, and go on: 100 strangers kept a leader from answering anybody."""
    with subprocess.Popen(["openssl", "s_client", "-tls1_2", "-connect", cluster.endpoints[0]], stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as client:
        client.stdin.write(b"R\n")
        client.stdin.flush()
        patiently(lambda: true("it attempted to renegotiate" in (cluster.directory / "n1.log").read_text(), "the log says why"), 10)
    equal(curl(certificates, f"https://{cluster.endpoints[0]}/livez")[0], "ok\n")


def check_squatters(cluster, certificates):
    """Strangers take all the memory for unfinished requests, each a little: a client's large write makes them pay, and not itself."""
    context, encoder = ssl.create_default_context(cafile=certificates.file("ca.crt")), hpack.Encoder()
    head = [(":method", "POST"), (":scheme", "https"), (":path", "/grpc.health.v1.Health/Check"), (":authority", "x"), ("content-type", "application/grpc")]
    calls = b"".join(frame(HEADERS, 4, 2 * n + 1, encoder.encode(head + [("x", "x" * 3000)] * 5)) for n in range(80))
    with contextlib.ExitStack() as stack, certificates.channel(cluster.endpoints[0], "ann") as channel:
        for _ in range(230):
            wire = context.wrap_socket(socket.create_connection(tuple(cluster.endpoints[0].split(":"))), server_hostname="localhost")
            stack.enter_context(wire).sendall(PREFACE + frame(SETTINGS, 0, 0) + calls)
        patiently(lambda: true("unfinished requests" in (cluster.directory / "n1.log").read_text(), "the memory is taken"), 20)
        set_key(kv_of(channel), b"large", bytes(1_500_000))


def check_versions_and_ciphers(cluster, _):
    host, port = cluster.endpoints[0].split(":")
    for word in ("-tls1", "-tls1_1"):
        done = subprocess.run(["openssl", "s_client", word, "-cipher", "ALL:@SECLEVEL=0", "-connect", f"{host}:{port}"],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        true("Cipher is (NONE)" in done.stdout or done.returncode, done.stdout)
    # All that this OpenSSL knows, but for those with forward secrecy and authenticated encryption.
    for cipher in ("ALL:COMPLEMENTOFALL:!AESGCM:!CHACHA20", "ALL:COMPLEMENTOFALL:!ECDHE"):
        done = subprocess.run(["openssl", "s_client", "-tls1_2", "-cipher", f"{cipher}:@SECLEVEL=0", "-connect", f"{host}:{port}"],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        true("Cipher is (NONE)" in done.stdout or done.returncode, f"{cipher}: {done.stdout}")
    done = subprocess.run(["openssl", "s_client", "-connect", f"{host}:{port}"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    true("TLSv1.3" in done.stdout and "Compression: NONE" in done.stdout, done.stdout)


def check_wrong_protocol(cluster, certificates):
    """Plain text to a port with TLS, and a greeting that never ends: those connections alone pay."""
    host, port = cluster.endpoints[0].split(":")
    with grpc.insecure_channel(cluster.endpoints[0]) as channel:
        equal(refusal(lambda: get_key(kv_of(channel), b"a", timeout=3)), grpc.StatusCode.UNAVAILABLE)
    with socket.create_connection((host, int(port))) as plain:
        plain.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
        plain.settimeout(10)
        true(b"200" not in plain.recv(1000), "an answer without TLS")
    slow = socket.create_connection((host, int(port)))
    slow.sendall(b"\x16\x03\x01")
    slow.settimeout(20)
    patiently(lambda: equal(slow.recv(1000), b""), 20)
    true("it does not speak TLS" in (cluster.directory / "n1.log").read_text(), "the log says why")
    with certificates.channel(cluster.endpoints[0], "ann") as channel:
        set_key(kv_of(channel), b"still", b"there")


class Load:
    """Clients that begin a new connection with each write, by the certificates as they are then. A failure is remembered."""

    def __init__(self, cluster, client, count=6):
        self.cluster, self.client, self.failures, self.writes, self.isOver = cluster, client, [], 0, False
        self.rounds = [0] * count
        self.threads = [threading.Thread(target=self.run, args=(place,)) for place in range(count)]

    def run(self, place):
        # Half of the clients keep their connection.
        kept = self.client(self.cluster.endpoints[place % 3]) if place % 2 else None
        while not self.isOver:
            channel = kept or self.client(self.cluster.endpoints[self.writes % 3])
            try:
                set_key(kv_of(channel), f"load-{place}".encode(), timeout=20)
                self.writes += 1
            except grpc.RpcError as error:
                self.failures.append(f"{error.code()}: {error.details()}")
            if channel is not kept:
                channel.close()
            self.rounds[place] += 1
            time.sleep(0.002 * len(self.threads))

    def wait_for_round(self):
        """Until no client is still connecting by the files as they were."""
        before = list(self.rounds)
        patiently(lambda: true(all(now > then for now, then in zip(self.rounds, before)), "a client stands still"), 30)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.isOver = True
        for thread in self.threads:
            thread.join()


def replace(certificates, target, *files):
    """As an operator does it: the file is there or not, and never half."""
    for file in files:
        draft = pathlib.Path(target) / f".{file}"
        shutil.copy(certificates.file(file), draft)
        draft.rename(pathlib.Path(target) / file)


@contextlib.contextmanager
def read_anew(cluster):
    """Waits in the end until every member has taken new files."""
    counts = lambda: [(cluster.directory / f"n{i}.log").read_text().count("new certificates") for i in (1, 2, 3)]  # noqa: E731
    before = counts()
    yield
    patiently(lambda: true(all(now > then for now, then in zip(counts(), before)), "a member has not read its files"), 15)


def check_exchange(cluster, certificates):
    """Every certificate and the authority itself are new in the end, and nobody has noticed."""
    new = Certificates(cluster.binaries, cluster.directory / "new")
    for name in ("n1", "n2", "n3"):
        new.member(name)
    new.make("client", "ann")
    # A client reads its key and its certificate one after the other: the new pair has another name.
    client = ["ann"]
    new.make("client", "anna")
    with Load(cluster, lambda endpoint: certificates.channel(endpoint, client[0]), count=100) as load:
        patiently(lambda: true(load.writes > 50, load.failures), 20)
        both = pathlib.Path(certificates.file("ca.crt")).read_text() + pathlib.Path(new.file("ca.crt")).read_text()
        pathlib.Path(certificates.file("both")).write_text(both)
        with read_anew(cluster):
            pathlib.Path(certificates.file("both")).rename(certificates.file("ca.crt"))
        load.wait_for_round()
        with read_anew(cluster):
            replace(new, certificates.directory, *(f"{name}.{kind}" for name in ("n1", "n2", "n3", "anna") for kind in ("key", "crt")))
            client[0] = "anna"
        load.wait_for_round()
        replace(new, certificates.directory, "ca.crt", "ca.key", "ca.crl", "ann.key", "ann.crt")
        time.sleep(3)
        before = load.writes
        patiently(lambda: true(load.writes > before + 50, load.failures), 20)
    equal(load.failures, [])
    # A member that starts again speaks to the others by the new ones.
    cluster.processes[1].terminate()
    cluster.processes[1].wait(10)
    cluster.restart(1)
    with certificates.channel(cluster.endpoints[1], "ann") as channel:
        patiently(lambda: equal(get_key(kv_of(channel), b"load-0"), b"v"), 20)


def check_half_written(cluster, certificates):
    """A key that does not fit is told and changes nothing."""
    key = pathlib.Path(certificates.file("n1.key"))
    right = key.read_bytes()
    key.write_bytes(right[:100])
    patiently(lambda: true("cannot be used; keeping the old ones" in (cluster.directory / "n1.log").read_text(), "the log"), 15)
    with certificates.channel(cluster.endpoints[0], "ann") as channel:
        set_key(kv_of(channel), b"still", b"there")
    # The list of revoked certificates is read all the same.
    certificates.make("client", "meanwhile")
    certificates.make("revoke", "meanwhile")
    patiently(lambda: equal(curl(certificates, f"https://{cluster.endpoints[0]}/livez", name="meanwhile")[0], ""), 15)
    # Another member's pair changes nothing either.
    certificate = pathlib.Path(certificates.file("n1.crt"))
    own = certificate.read_bytes()
    for kind in ("key", "crt"):
        shutil.copy(certificates.file(f"n2.{kind}"), certificates.file(f"n1.{kind}"))
    patiently(lambda: true("is not for the member n1" in (cluster.directory / "n1.log").read_text(), "the log"), 15)
    certificate.write_bytes(own)
    key.write_bytes(right)


def check_greetings_at_the_http_port(binaries, certificates):
    """They never end. They leave the member the descriptors that its disk needs, and another host its place."""
    port = free_ports(1)[0]

    class Narrow(SecureCluster):
        def arguments(self, i):
            return ["prlimit", "--nofile=512", *super().arguments(i), "--http", f"127.0.0.1:{port}"]

    with Narrow(binaries, certificates, members=1) as cluster, contextlib.ExitStack() as stack:
        patiently(lambda: equal(curl(certificates, f"https://127.0.0.1:{port}/readyz")[0], "ok\n"), 20)
        early = stack.enter_context(socket.create_connection(("127.0.0.1", port), 10, ("127.0.0.2", 0)))
        for _ in range(700):
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        equal(curl(certificates, f"https://127.0.0.1:{port}/readyz", "--max-time", "5")[0], "ok\n")
        true(len(os.listdir(f"/proc/{cluster.processes[0].pid}/fd")) < 400, "no descriptors are left for the disk")
        early.sendall(hello_with(1))
        equal(early.recv(1), b"\x16")


def check_unfinished_handshakes(binaries, certificates):
    """Each member gets more of them than it has descriptors. It keeps its peers, and serves a new client."""
    class Narrow(SecureCluster):
        def arguments(self, i):
            return ["prlimit", "--nofile=512", *super().arguments(i)]

    def write(endpoint):
        with certificates.channel(endpoint, "ann") as channel:
            set_key(kv_of(channel), b"a")

    with Narrow(binaries, certificates) as cluster:
        count = lambda text: sum(log.read_text().count(text) for log in cluster.directory.glob("*.log"))  # noqa: E731
        patiently(lambda: equal(count("connected to n"), 6), 20)
        patiently(lambda: write(cluster.endpoints[0]), 20)
        for endpoint, process in zip(cluster.endpoints, cluster.processes):
            with contextlib.ExitStack() as stack:
                for _ in range(700):
                    stack.enter_context(socket.create_connection(tuple(endpoint.split(":")))).sendall(b"\x16\x03\x01")
                # A full member may refuse a connection that arrives in the same turn as many others.
                patiently(lambda endpoint=endpoint: write(endpoint), 20)
                true(len(os.listdir(f"/proc/{process.pid}/fd")) < 450, "no descriptors are left for the disk")
        equal((count("lost the connection"), count("open files")), (0, 0))


def with_intermediate(binaries, directory, ends=3600):
    """An authority with the client ann, and an intermediate, branch, with the client clerk."""
    root, branch = Certificates(binaries, directory), Certificates(binaries, directory + "/branch")
    # An authority from `swiftwater certs` allows no intermediates: sign it again without that limit.
    authority = "basicConstraints=critical,CA:true\nkeyUsage=keyCertSign,cRLSign"
    subprocess.run("openssl x509 -in ca.crt -signkey ca.key -clrext -extfile /dev/stdin -out wider".split(), input=authority.encode(),
                   cwd=directory, check=True, capture_output=True)
    os.rename(root.file("wider"), root.file("ca.crt"))
    root.forge("branch", authority, ends=ends)
    for kind in ("crt", "key"):
        shutil.copy(root.file(f"branch.{kind}"), branch.file(f"ca.{kind}"))
    root.make("client", "ann")
    branch.make("client", "clerk")
    shutil.copy(branch.file("clerk.key"), directory)
    (root.directory / "clerk.crt").write_text("".join((branch.directory / file).read_text() for file in ("clerk.crt", "ca.crt")))
    return root


def check_ended_intermediate(binaries, directory):
    """A resumed session shows no chain, and must end with it all the same."""
    def ask(session=None):
        with context.wrap_socket(socket.create_connection(address, 10), server_hostname=address[0], session=session) as connection:
            connection.sendall(b"GET /v1/auth/whoami HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            return b" 200 " in connection.recv(1000), connection.session, connection.session_reused

    def is_refused(session):
        try:
            return not ask(session)[0]
        except OSError:
            return True

    root = with_intermediate(binaries, directory, ends=12)
    context = ssl.create_default_context(cafile=root.file("ca.crt"))
    context.load_cert_chain(root.file("clerk.crt"), root.file("clerk.key"))
    with SecureCluster(binaries, root, members=1) as cluster:
        address = tuple(cluster.endpoints[0].split(":"))
        patiently(lambda: equal(curl(root, f"https://{cluster.endpoints[0]}/readyz")[0], "ok\n"), 20)
        is_served, session, is_resumed = ask(ask()[1])
        equal((is_served, is_resumed), (True, True))
        patiently(lambda: true(is_refused(session), "the resumed session is served"), 25)


def check_revoked_intermediate(binaries, directory):
    """Its clients lose their open connections, and get no new ones."""
    root = with_intermediate(binaries, directory)
    with SecureCluster(binaries, root, members=1) as cluster, root.channel(cluster.endpoints[0], "clerk") as channel:
        patiently(lambda: set_key(kv_of(channel), b"a"), 20)
        root.make("revoke", "branch")
        patiently(lambda: refusal(lambda: get_key(kv_of(channel), b"a")), 15)
        equal([curl(root, f"https://{cluster.endpoints[0]}/livez", name=name)[0] for name in ("clerk", "ann")], ["", "ok\n"])


def check_revocation_without_descriptors(binaries, directory):
    """The member cannot open the list when it changes, and reads it later all the same."""
    certificates = Certificates(binaries, directory)
    certificates.make("client", "fired")
    with SecureCluster(binaries, certificates, members=1) as cluster, certificates.channel(cluster.endpoints[0], "fired") as channel:
        patiently(lambda: set_key(kv_of(channel), b"a"), 20)
        pid = cluster.processes[0].pid
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        certificates.make("revoke", "fired")
        patiently(lambda: true("cannot be used" in cluster.logs(), "the log says so"), 15)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        patiently(lambda: refusal(lambda: get_key(kv_of(channel), b"a")), 15)
        equal(cluster.processes[0].poll(), None)


def check_changeover(binaries, directory):
    """A cluster without TLS gets it member by member, while clients go on; then nobody is served without."""
    certificates = Certificates(binaries, directory)
    certificates.make("client", "ann")
    with SecureCluster(binaries, certificates) as cluster:
        for process in cluster.processes:
            process.kill()
            process.wait()
        shutil.rmtree(cluster.directory)
        cluster.directory.mkdir()
        cluster.secured = set()
        for i in range(3):
            cluster.restart(i)
        plain = lambda endpoint: grpc.insecure_channel(endpoint)  # noqa: E731
        with plain(cluster.endpoints[0]) as channel:
            patiently(lambda: set_key(kv_of(channel), b"before"), 20)

        def restart_all():
            for i in range(3):
                cluster.processes[i].terminate()
                equal(cluster.processes[i].wait(10), 0)
                cluster.restart(i)
                with plain(cluster.endpoints[i]) if i not in cluster.secured or i in cluster.insecure else certificates.channel(
                        cluster.endpoints[i], "ann") as channel:
                    patiently(lambda: set_key(kv_of(channel), b"during"), 20)

        for i in range(3):
            cluster.secured.add(i)
            cluster.insecure.add(i)
            cluster.processes[i].terminate()
            cluster.processes[i].wait(10)
            cluster.restart(i)
            for channel in (plain(cluster.endpoints[i]), certificates.channel(cluster.endpoints[i], "ann")):
                patiently(lambda channel=channel: set_key(kv_of(channel), b"during"), 20)
                channel.close()
        cluster.insecure = set()
        restart_all()
        with plain(cluster.endpoints[0]) as channel:
            equal(refusal(lambda: get_key(kv_of(channel), b"before", timeout=3)), grpc.StatusCode.UNAVAILABLE)
        with certificates.channel(cluster.endpoints[0], "ann") as channel:
            equal(get_key(kv_of(channel), b"before"), b"v")


def main():
    binaries = sys.argv[1]
    stubs = generate_stubs()
    runner = Runner()
    with tempfile.TemporaryDirectory(prefix="swiftwater-certs-") as directory:
        certificates = Certificates(binaries, directory + "/certs")
        certificates.make("client", "ann")
        with SecureCluster(binaries, certificates) as cluster:
            with certificates.channel(cluster.endpoints[0], "ann") as channel:
                patiently(lambda: set_key(kv_of(channel), b"a"), 20)
            for title, check in [
                    ("a client's certificate opens every door, over gRPC and HTTP", check_clients),
                    ("so it does for the command line", check_command_line),
                    ("and for the page", check_page),
                    ("etcdctl is served, and an etcd with TLS moves here", check_etcd),
                    ("without one no method and no route answers, but for probes", check_strangers),
                    ("only members speak Raft, each for itself", check_members_alone_speak_raft),
                    ("a certificate that may serve makes no member by itself", check_outsiders_who_may_serve),
                    ("another authority's certificate opens no method and no route, nor does one that has ended", check_others_certificates),
                    ("no version before 1.2, no weak cipher, no compression", check_versions_and_ciphers),
                    ("chains that would be costly to decode are refused", check_costly_chains),
                    ("hellos with long lists or without an end harm nobody else", check_costly_hellos),
                    ("plain text and endless greetings harm nobody else", check_wrong_protocol),
                    ("all certificates and the authority are exchanged under load", check_exchange),
                    ("a key that does not fit changes nothing", check_half_written),
                    ("certificates that have ended, not begun or are revoked open nothing", check_dates_and_revocation),
                    ("a renegotiation ends its connection", check_renegotiation),
                    ("a SPIFFE ID names a user", check_spiffe),
                    ("a member whose certificate ends says so, and is well again with a new file", check_ended_member),
                    ("strangers who hold memory pay for it themselves", check_squatters),
                    ("a thousand handshakes at once cause no election", check_many_handshakes)]:
                if not runner.check(title, check, cluster, certificates):
                    print(cluster.logs())
        runner.check("greetings at the HTTP port are bounded", check_greetings_at_the_http_port, binaries, certificates)
        runner.check("unfinished handshakes drop no connection between members", check_unfinished_handshakes, binaries, certificates)
        runner.check("members whose certificates name a cluster keep to it", check_members_bound_to_a_cluster, binaries, directory + "/bound")
        runner.check("a revoked intermediate takes its certificates along", check_revoked_intermediate, binaries, directory + "/chain")
        runner.check("a revocation holds though descriptors were short", check_revocation_without_descriptors, binaries, directory + "/short")
        runner.check("a resumed session ends with its intermediate", check_ended_intermediate, binaries, directory + "/ending")
        runner.check("a cluster without TLS gets it member by member", check_changeover, binaries, directory + "/changeover")
    del stubs
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

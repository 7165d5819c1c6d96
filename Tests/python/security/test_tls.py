"""Three members with TLS, and everybody who may come to their doors.

Clients of grpcio, curl, openssl and Chromium's kind are served when they show a certificate. Who has none, another authority's, one that
has ended or a client's gets nothing that is not theirs, by any method that reflection names and any route of the gateway.
"""

import copy
import json
import shutil
from functools import partial

import grpc
import pytest
from chromium_tab import launch
from etcd_stores import ETCDCTL, PATIENT, Etcd
from expect import equal, eventually, true
from playwright.sync_api import sync_playwright
from rig import PATIENCE
from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc, raft_pb2, raft_pb2_grpc
from tls import Certificates, curl, get_key, kv_of, livez, methods, refusal, routes, set_key, wait_for_log, wait_until_refused

pytestmark = pytest.mark.suite(seconds=30, io_threads=2)


@pytest.mark.main_path
def test_clients(shared, certificates):
    """A certificate of a client's opens every member, over gRPC and both versions of HTTP."""
    for place, endpoint in enumerate(shared.endpoints):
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


def test_page(shared, certificates):
    """The dashboard, with a certificate of the browser's: it hears all members."""
    own = [{"origin": f"https://{endpoint}", "certPath": certificates.file("ann.crt"), "keyPath": certificates.file("ann.key")}
           for endpoint in shared.endpoints]
    with sync_playwright() as playwright:
        browser = launch(playwright)
        page = browser.new_context(client_certificates=own, ignore_https_errors=True).new_page()
        page.goto(f"https://{shared.endpoints[0]}/")
        roles = page.locator("#members tbody tr td:nth-child(2)")
        eventually(lambda: sorted(roles.all_text_contents()) == ["follower", "follower", "★ leader"], "the page shows all roles")
        browser.close()


def etcdctl_flags(certificates):
    return ["--cacert", certificates.file("ca.crt"), "--cert", certificates.file("ann.crt"), "--key", certificates.file("ann.key")]


def etcdctl(certificates, endpoint, *words):
    flags = ["--endpoints", f"https://{endpoint}", *etcdctl_flags(certificates), *PATIENT]
    return certificates.rig.run(ETCDCTL, *flags, *words, status=0).stdout


def secure_etcd(certificates):
    """As kubeadm starts it: nobody gets in without a certificate."""
    certificates.make("member", "etcd", "127.0.0.1")
    etcd = Etcd(1, ["--cert-file", certificates.file("etcd.crt"), "--key-file", certificates.file("etcd.key"),
                    "--trusted-ca-file", certificates.file("ca.crt"), "--client-cert-auth"], scheme="https")
    etcd[0].ctl_flags = etcdctl_flags(certificates)
    return etcd


def test_etcd(shared, certificates):
    """etcdctl is served over TLS, and a store comes here from an etcd that has TLS itself."""
    equal(etcdctl(certificates, shared.endpoints[1], "put", "a", "b"), "OK\n")
    equal(etcdctl(certificates, shared.endpoints[2], "get", "a"), "a\nb\n")
    with secure_etcd(certificates) as etcd:
        etcdctl(certificates, etcd.endpoints[0], "put", "moved", "here")
        directory = shared.directory / "imported"
        command = ["import", "--follow", "--from-etcd", f"https://{etcd.endpoints[0]}", "--data-dir", directory]
        refused = shared.swiftwater(*command)
        true(refused.returncode == 64 and "--etcd-ca" in refused.stderr, refused)
        files = [word.replace("--", "--etcd-") for word in certificates.flags("ann")]
        report = shared.swiftwater(*command, *files, "--output", "json", status=0).stdout
        equal(json.loads(report)["etcd"]["keys"], 1)


@pytest.mark.main_path
def test_command_line(shared, certificates):
    equal(shared.cli("set", "a", "b"), "OK\n")
    report = shared.json("bench", "--seconds", "2")
    true(report["writes"]["count"] > 0 and not report["errors"], report)
    done = shared.swiftwater("--endpoints", ",".join(shared.endpoints), "--timeout", "3s", "get", "a")
    true(done.returncode != 0 and done.stdout == "" and "it may need TLS" in done.stderr, done)


def ask(channel, method):
    return list(channel.stream_stream(method)(iter([b""]), timeout=PATIENCE))


def status_codes(certificates, endpoint, paths, *words, name):
    """The HTTP status of each route, with one curl for each HTTP method; 000 where the handshake fails."""
    codes = {}
    for method, body in [("GET", []), ("POST", ["-d", "{}"])]:
        own = [path for kind, path in paths if kind == method]
        urls = [word for path in own for word in ("-o", "/dev/null", f"https://{endpoint}{path}")]
        found = curl(certificates, urls[-1], *words, *body, "-w", "%{http_code} ", *urls[:-1], name=name)[0].split()
        codes |= {(method, path): code for path, code in zip(own, found, strict=True)}
    return codes


def test_strangers(shared, certificates):
    """No method answers who has no certificate, but for the health probe; nor does a route, but for the probes."""
    known = methods(certificates, shared.endpoints[0])
    true(len(known) > 60, known)
    with certificates.channel(shared.endpoints[0]) as channel:
        for method in known:
            if method.startswith("/grpc.health"):
                if method.endswith("Check"):
                    true(ask(channel, method), method)
                continue
            is_sign_in = method.endswith(("/SignIn", "/Authenticate"))
            wanted = grpc.StatusCode.FAILED_PRECONDITION if is_sign_in else grpc.StatusCode.UNAUTHENTICATED
            equal((method, refusal(partial(ask, channel, method))), (method, wanted))
    paths = routes(certificates, shared.endpoints[0])
    for version in ("--http1.1", "--http2"):
        for (_, path), code in status_codes(certificates, shared.endpoints[0], paths, version, name=None).items():
            is_sign_in = path.endswith(("/sign-in", "/authenticate"))
            equal((path, code), (path, "200" if path in ("/livez", "/readyz", "/health", "/version") else "400" if is_sign_in else "401"))


def test_members_alone_speak_raft(shared, certificates):
    raft = [method for method in methods(certificates, shared.endpoints[0]) if method.startswith("/swiftwater.v1.Raft/")]
    true(len(raft) >= 6, raft)
    with certificates.channel(shared.endpoints[0], "ann") as channel:
        for method in raft:
            equal((method, refusal(partial(ask, channel, method))), (method, grpc.StatusCode.PERMISSION_DENIED))
    # n2's certificate does not speak for n3.
    with certificates.channel(shared.endpoints[0], "n2") as channel:
        hello = raft_pb2_grpc.RaftStub(channel).Hello(raft_pb2.HelloRequest(), timeout=PATIENCE)
        members = {member.name: member for member in cluster_pb2_grpc.ClusterStub(channel).Status(cluster_pb2.StatusRequest()).members}
        request = raft_pb2.RequestVoteRequest(cluster=hello.cluster, to=getattr(hello, "from"), term=1)
        setattr(request, "from", members["n3"].id)
        equal(refusal(lambda: raft_pb2_grpc.RaftStub(channel).RequestVote(request, timeout=PATIENCE)), grpc.StatusCode.FAILED_PRECONDITION)


def test_outsiders_who_may_serve(shared, certificates):
    """The authority has signed for n9, which is no member, and for the n2 of another cluster."""
    certificates.member("n9")
    with certificates.channel(shared.endpoints[0], "n9") as channel:
        raft = raft_pb2_grpc.RaftStub(channel)
        hello = raft.Hello(raft_pb2.HelloRequest(), timeout=PATIENCE)
        head = {"cluster": hello.cluster, "to": getattr(hello, "from"), "from": 9, "term": 1000}
        fetch = raft_pb2.FetchRequest(**head, first_entry={"index": 1, "term": 1}, last_index=9)
        equal(refusal(lambda: raft.Fetch(fetch, timeout=PATIENCE)), grpc.StatusCode.PERMISSION_DENIED)
        equal(refusal(lambda: raft.Propose(raft_pb2.ProposeRequest(**head), timeout=PATIENCE)), grpc.StatusCode.FAILED_PRECONDITION)
        entries = raft.AppendEntries(iter([raft_pb2.AppendEntriesRequest(**head)]), timeout=PATIENCE)
        equal(refusal(lambda: list(entries)), grpc.StatusCode.FAILED_PRECONDITION)
    # Nor can it move a member to another address.
    with certificates.channel(shared.leader().endpoint, "n9") as channel:
        move = cluster_pb2.AddServerRequest(name="n2", address="127.0.0.1:9")
        equal(refusal(lambda: cluster_pb2_grpc.ClusterStub(channel).AddServer(move, timeout=PATIENCE)), grpc.StatusCode.PERMISSION_DENIED)
    elsewhere = shared.directory / "elsewhere"
    shutil.copytree(certificates.directory, elsewhere)
    other = copy.copy(certificates)
    other.directory = elsewhere
    other.make("member", "n2", "127.0.0.1", cluster="other")
    with other.channel(shared.endpoints[0], "n2") as channel:
        equal(refusal(lambda: channel.unary_unary("/swiftwater.v1.Raft/Hello")(b"")), grpc.StatusCode.UNAVAILABLE)
    wait_for_log(shared[0], "is for another cluster")


def test_others_certificates(shared, certificates):
    """Another authority's, and one that has ended: every method and every route stays shut."""
    other = Certificates(shared, "other")
    other.make("client", "eve")
    shutil.copy(certificates.file("ca.crt"), other.file("ca.crt"))
    certificates.forge("ended", "extendedKeyUsage=clientAuth", ends=-30)
    known, paths = methods(certificates, shared.endpoints[0]), routes(certificates, shared.endpoints[0])
    for own, name in [(other, "eve"), (certificates, "ended")]:
        with own.channel(shared.endpoints[0], name) as channel:
            for method in known:
                equal((method, refusal(partial(ask, channel, method))), (method, grpc.StatusCode.UNAVAILABLE))
        equal(set(status_codes(own, shared.endpoints[0], paths, name=name).values()), {"000"})


def test_spiffe(shared, certificates):
    """A workload's certificate may serve, too: it names a user by its URI, and is no member's."""
    certificates.forge("workload", "extendedKeyUsage=clientAuth,serverAuth\nsubjectAltName=URI:spiffe://example.org/billing")
    program = ["--endpoints", shared.endpoints[0], *certificates.flags("workload"), "--output", "json"]
    shared.swiftwater(*program, "user", "add", "spiffe://example.org/billing", "--no-password", status=0)
    equal(json.loads(shared.swiftwater(*program, "whoami", status=0).stdout)["users"][0]["name"], "spiffe://example.org/billing")
    with certificates.channel(shared.endpoints[0], "workload") as channel:
        equal(refusal(lambda: channel.unary_unary("/swiftwater.v1.Raft/Hello")(b"")), grpc.StatusCode.PERMISSION_DENIED)


def test_versions_and_ciphers(shared):
    def greet(*words):
        return shared.run("openssl", "s_client", *words, "-connect", shared.endpoints[0])

    for word in ("-tls1", "-tls1_1"):
        done = greet(word, "-cipher", "ALL:@SECLEVEL=0")
        true("CONNECTED" in done.stdout and "Cipher is (NONE)" in done.stdout, done.stdout)
    # All that this OpenSSL knows, but for those with forward secrecy and authenticated encryption.
    for cipher in ("ALL:COMPLEMENTOFALL:!AESGCM:!CHACHA20", "ALL:COMPLEMENTOFALL:!ECDHE"):
        done = greet("-tls1_2", "-cipher", f"{cipher}:@SECLEVEL=0")
        true("CONNECTED" in done.stdout and "Cipher is (NONE)" in done.stdout, f"{cipher}: {done.stdout}")
    done = greet()
    true("TLSv1.3" in done.stdout and "Compression: NONE" in done.stdout, done.stdout)


def test_dates_and_revocation(shared, certificates):
    """Each has its sentence in the log and its counter. A revoked certificate loses the connections that it has."""
    certificates.forge("late", "extendedKeyUsage=clientAuth", ends=-30)
    certificates.forge("early", "extendedKeyUsage=clientAuth", begins=600)
    certificates.make("client", "fired")
    with certificates.channel(shared.endpoints[0], "fired") as channel:
        next(watch := channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=PATIENCE))
        # The connection has the certificate from before this renewal.
        certificates.make("client", "fired")
        certificates.make("revoke", "fired")
        equal(watch.code(), grpc.StatusCode.UNAVAILABLE)
        wait_until_refused(channel)
    for name, reason in [("late", "has expired"), ("early", "is not yet valid"), ("fired", "is revoked")]:
        equal(livez(shared, name), "")
        counter = f'tls_failures_total{{reason="certificate {reason}"}}'
        eventually(lambda counter=counter: counter in curl(certificates, f"https://{shared.endpoints[0]}/metrics")[0], counter)
        wait_for_log(shared[0], reason)

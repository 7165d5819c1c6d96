"""Certificates are exchanged, revoked, damaged and expire while members run, and a cluster without TLS gets it member by member."""

import contextlib
import os
import pathlib
import resource
import shutil
import ssl
import threading
import time

import grpc
import pytest
from expect import equal, eventually
from http2 import connect
from members import Cluster
from tls import Certificates, SecureCluster, get_key, kv_of, livez, refusal, set_key, wait_for_log, wait_until_refused

pytestmark = pytest.mark.suite(seconds=60, io_threads=2)
AUTHORITY = "basicConstraints=critical,CA:true\nkeyUsage=keyCertSign,cRLSign"


@pytest.fixture
def cluster():
    with SecureCluster() as cluster:
        yield cluster


@pytest.fixture
def certificates(cluster):
    return cluster.certificates


def test_ended_member(cluster, certificates):
    def wait_for_status(condition):
        eventually(lambda: condition(cluster.try_cli("status", at=[cluster[0]]).stdout), "the status changes", pause=0.2)

    extensions = "extendedKeyUsage=clientAuth,serverAuth\nsubjectAltName=IP:127.0.0.1"
    certificates.forge("n3", extensions, ends=86_400 * 10 + 600)
    wait_for_status(lambda text: "certificate expires in 10 days" in text)
    # The member takes no certificate that has already ended.
    certificates.forge("n3", extensions, ends=8)
    wait_for_log(cluster[2], "certificate has expired")
    wait_for_status(lambda text: "expired" in text)
    certificates.member("n3")
    wait_for_status(lambda text: "n3" in text and "certificate" not in text)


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
                set_key(kv_of(channel), f"load-{place}".encode())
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
        eventually(lambda: all(now > then for now, then in zip(self.rounds, before, strict=True)), "every client goes on")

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
    counts = lambda: [member.log().count("new certificates") for member in cluster.members]  # noqa: E731
    before = counts()
    yield
    eventually(lambda: all(now > then for now, then in zip(counts(), before, strict=True)), "every member has read its files")


def test_exchange(cluster, certificates):
    """Every certificate and the authority itself are new in the end, and nobody has noticed."""
    new = Certificates(cluster, "new")
    for name in ("n1", "n2", "n3"):
        new.member(name)
    new.make("client", "ann")
    # A client reads its key and its certificate one after the other: the new pair has another name.
    client = ["ann"]
    new.make("client", "anna")
    with Load(cluster, lambda endpoint: certificates.channel(endpoint, client[0]), count=100) as load:
        eventually(lambda: load.writes > 50 or load.failures, "clients write")
        both = pathlib.Path(certificates.file("ca.crt")).read_text() + pathlib.Path(new.file("ca.crt")).read_text()
        pathlib.Path(certificates.file("both")).write_text(both)
        with read_anew(cluster):
            pathlib.Path(certificates.file("both")).rename(certificates.file("ca.crt"))
        load.wait_for_round()
        with read_anew(cluster):
            replace(new, certificates.directory, *(f"{name}.{kind}" for name in ("n1", "n2", "n3", "anna") for kind in ("key", "crt")))
            client[0] = "anna"
        load.wait_for_round()
        with read_anew(cluster):
            replace(new, certificates.directory, "ca.crt", "ca.key", "ca.crl", "ann.key", "ann.crt")
        load.wait_for_round()
        before = load.writes
        eventually(lambda: load.writes > before + 50 or load.failures, "clients write")
    equal(load.failures, [])
    # A member that starts again speaks to the others by the new ones.
    cluster[1].stop()
    cluster[1].credentials = certificates.credentials("ann")
    with cluster[1].start().wait_until_ready().channel() as channel:
        equal(get_key(kv_of(channel), b"load-0"), b"v")


def test_half_written(cluster, certificates):
    """A key that does not fit is told and changes nothing."""
    key = pathlib.Path(certificates.file("n1.key"))
    right = key.read_bytes()
    key.write_bytes(right[:100])
    wait_for_log(cluster[0], "cannot be used; keeping the old ones")
    with certificates.channel(cluster.endpoints[0], "ann") as channel:
        set_key(kv_of(channel), b"still", b"there")
    # The list of revoked certificates is read all the same.
    certificates.make("client", "meanwhile")
    certificates.make("revoke", "meanwhile")
    eventually(lambda: livez(cluster, "meanwhile") == "", "the revoked certificate is refused", pause=0.2)
    # Another member's pair changes nothing either.
    for kind in ("key", "crt"):
        shutil.copy(certificates.file(f"n2.{kind}"), certificates.file(f"n1.{kind}"))
    wait_for_log(cluster[0], "is not for the member n1")


def test_members_bound_to_a_cluster(rig):
    """Certificates that name the cluster make one. Their authority ends before they do, and the members warn of that."""
    class Bound(Certificates):
        def member(self, name):
            self.make("member", name, "127.0.0.1", cluster="other" if name == "n3" and not self.is_right else "own")

    certificates = Bound(rig, days=20)
    certificates.is_right = False
    # Entering the cluster would wait for n3.
    cluster = rig.push(SecureCluster(certificates=certificates))
    for member in cluster.members:
        member.start()
    wait_for_log(cluster[0], "is not for a member of this cluster")
    certificates.is_right = True
    certificates.member("n3")
    cluster.wait_until_ready().cli("set", "a", "v")
    wait_for_log(cluster[0], "certificate expires in 19 days")


def wide_authority(rig):
    """An authority from `swiftwater certs` allows no intermediates: sign it again without that limit."""
    root = Certificates(rig)
    root.openssl("x509 -in ca.crt -signkey ca.key -clrext -extfile /dev/stdin -out wider", input=AUTHORITY)
    os.rename(root.file("wider"), root.file("ca.crt"))
    return root


def add_intermediate(root, ends=3600):
    """The intermediate branch, with the client clerk."""
    branch = Certificates(root.rig, "branch")
    root.forge("branch", AUTHORITY, ends=ends)
    for kind in ("crt", "key"):
        shutil.copy(root.file(f"branch.{kind}"), branch.file(f"ca.{kind}"))
    branch.make("client", "clerk")
    shutil.copy(branch.file("clerk.key"), root.directory)
    (root.directory / "clerk.crt").write_text("".join((branch.directory / file).read_text() for file in ("clerk.crt", "ca.crt")))


def test_ended_intermediate(rig):
    """A resumed session shows no chain, and must end with it all the same."""
    def ask(session=None):
        with context.wrap_socket(connect(cluster[0]), server_hostname="127.0.0.1", session=session) as connection:
            connection.sendall(b"GET /v1/auth/whoami HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            return b" 200 " in connection.recv(1000), connection.session, connection.session_reused

    def is_refused(session):
        try:
            return not ask(session)[0]
        except OSError:
            return True

    root = wide_authority(rig)
    with SecureCluster(1, certificates=root) as cluster:
        add_intermediate(root, ends=8)
        context = ssl.create_default_context(cafile=root.file("ca.crt"))
        context.load_cert_chain(root.file("clerk.crt"), root.file("clerk.key"))
        is_served, session, is_resumed = ask(ask()[1])
        equal((is_served, is_resumed), (True, True))
        eventually(lambda: is_refused(session), "the resumed session is refused", pause=0.2)


def test_revoked_intermediate(rig):
    """Its clients lose their open connections, and get no new ones."""
    add_intermediate(root := wide_authority(rig))
    with SecureCluster(1, certificates=root) as cluster, root.channel(cluster.endpoints[0], "clerk") as channel:
        set_key(kv_of(channel), b"a")
        root.make("revoke", "branch")
        wait_until_refused(channel)
        equal([livez(cluster, name) for name in ("clerk", "ann")], ["", "ok\n"])


def test_revocation_without_descriptors(rig):
    """The member cannot open the list when it changes, and reads it later all the same."""
    certificates = Certificates(rig)
    certificates.make("client", "fired")
    with SecureCluster(1, certificates=certificates) as cluster, certificates.channel(cluster.endpoints[0], "fired") as channel:
        set_key(kv_of(channel), b"a")
        pid = cluster[0].pid
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        certificates.make("revoke", "fired")
        wait_for_log(cluster[0], "cannot be used")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        wait_until_refused(channel)
        cluster[0].assert_running()


def test_changeover(rig):
    """A cluster without TLS gets it member by member, while clients go on; then nobody is served without."""
    certificates = Certificates(rig)
    certificates.make("client", "ann")
    with Cluster() as cluster:
        def write(channel, key):
            with channel:
                set_key(kv_of(channel), key)

        write(cluster[0].channel(), b"before")
        for member in cluster.members:
            certificates.member(member.name)
            member.flags += [*certificates.flags(member.name), "--crl", certificates.file("ca.crl"), "--insecure"]
            equal(member.stop(), 0)
            member.start().wait_until_ready()
            write(member.channel(), b"during")
            member.credentials = certificates.credentials("ann")
            write(member.channel(), b"during")
        for member in cluster.members:
            member.flags.remove("--insecure")
            equal(member.stop(), 0)
            write(member.start().wait_until_ready().channel(), b"during")
        with grpc.insecure_channel(cluster.endpoints[0]) as channel:
            equal(refusal(lambda: get_key(kv_of(channel), b"before")), grpc.StatusCode.UNAVAILABLE)
        with cluster[0].channel() as channel:
            equal(get_key(kv_of(channel), b"before"), b"v")

"""The command line acts only on the cluster that was named, and a saved token goes only where it came from."""

import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import grpc
import httpx
import pytest
from expect import eventually
from members import Daemon
from rig import PATIENCE, Rig, free_address
from tls import Certificates

pytestmark = pytest.mark.suite(seconds=40)
QUESTIONS = {"/grpc.health.v1.Health/Check", "/swiftwater.v1.Cluster/Status", "/etcdserverpb.Cluster/MemberList"}
ROOT = ["--user", "root:secret"]


class Stranger(grpc.GenericRpcHandler):
    """Another gRPC server. It has no methods, and records each call."""

    def __init__(self, rig, endpoint):
        self.calls = []
        server = grpc.server(ThreadPoolExecutor(1), handlers=[self])
        server.add_insecure_port(endpoint)
        server.start()
        rig.callback(lambda: server.stop(0).wait())

    def service(self, call):
        self.calls.append((call.method, dict(call.invocation_metadata)))

    @property
    def tokens(self):
        return [metadata[name] for _, metadata in self.calls for name in ("authorization", "token") if name in metadata]


class Site:
    """Clusters of one member. With users, all have the same password for root, and with TLS, the same authority."""

    def __init__(self, rig, users=False, tls=False):
        self.rig, self.certificates = rig, tls and Certificates(rig)
        (rig.directory / "password").write_text("secret")
        self.flags = ["--root-password-file", "password"] if users else []
        self.ca = ["--ca", self.certificates.file("ca.crt")] if tls else []
        self.user = ROOT if users else []

    def start(self, name, *flags, endpoint=None, admitted_by=None):
        member = Daemon(self.rig, name, [*self.flags, *flags], endpoint)
        if self.certificates:
            self.certificates.member(name)
            member.flags += self.certificates.flags(name)
            member.credentials = self.certificates.credentials(name)
        member.start()
        if admitted_by:
            eventually(lambda: "add-server" in member.log(), f"{name} waits for an administrator")
            self.cli(admitted_by, *self.user, "--timeout", "50s", "add-server", name, member.endpoint)
        return member.wait_until_ready()

    def words(self, member):
        return ["--endpoints", member.endpoint, *self.ca]

    def cli(self, member, *words, status=0, **options):
        options.setdefault("env", {"XDG_CONFIG_HOME": self.rig.directory})
        done = self.rig.swiftwater(*self.words(member), *words, status=status, **options)
        return done.stdout + done.stderr

    def login(self, member):
        self.cli(member, "--timeout", "50s", "login", "root", input="secret\n")


@pytest.fixture(scope="module")
def misleading():
    """A member whose advertised address leads to another server, as it may from the near end of a tunnel."""
    with Rig() as rig:
        site, address = Site(rig), free_address()
        yield site, site.start("far", "--advertise", address, "--enable-faults"), Stranger(rig, address)


@pytest.mark.parametrize("line", ["status", "health", "health --cluster", "events", "top", "lab heal", "request_log --node far",
                                  "upgrade finalize"])
def test_a_learned_address_is_asked_only_who_it_is(misleading, line):
    site, far, stranger = misleading
    stranger.calls.clear()
    site.cli(far, "--timeout", "3s", *line.split(), env={"SWIFTWATER_TOKEN": "token"}, status=None)
    # A member calls its own address as a peer.
    methods = {method for method, _ in stranger.calls if ".Raft/" not in method}
    assert methods and methods <= QUESTIONS and not stranger.tokens


@pytest.mark.parametrize("protection", [{}, {"users": True, "tls": True}], ids=["open", "users and TLS"])
def test_a_script_that_loses_its_member_does_not_go_on_in_another_cluster(rig, protection):
    site = Site(rig, **protection)
    near = site.start("near")
    far = site.start("far", "--advertise", near.endpoint)
    patient = [*site.user, "--timeout", "50s"]
    site.cli(near, *patient, "set", "app/a", "kept")
    script = rig.spawn("script", rig.binaries / "swiftwater", *site.words(far), *site.user, stdin=subprocess.PIPE, text=True)
    print("status", file=script.child.stdin, flush=True)
    eventually(lambda: script.assert_running() or "another cluster" in script.log(), "the script has learned the address")
    far.kill()
    script.child.communicate("del --prefix app/\n", timeout=PATIENCE)
    assert script.child.returncode == 3
    assert site.cli(near, *patient, "get", "app/a") == "kept\n"


def test_a_script_follows_its_named_member_into_a_new_cluster(rig):
    site = Site(rig)
    member = site.start("n1")
    script = rig.spawn("script", rig.binaries / "swiftwater", *site.words(member), "--timeout", "50s", stdin=subprocess.PIPE, text=True)
    print("status", file=script.child.stdin, flush=True)
    eventually(lambda: "leader" in script.log(), "the script knows the cluster's ID")
    member.kill()
    shutil.rmtree(member.data)
    member.start().wait_until_ready()
    script.child.communicate("set a new\n", timeout=PATIENCE)
    assert site.cli(member, "get", "a") == "new\n"


def test_a_user_without_a_certificate_reaches_the_members_that_it_learns(rig):
    site = Site(rig, users=True, tls=True)
    first = site.start("n1")
    site.start("n2", "--join", first.endpoint, admitted_by=first)
    site.login(first)
    assert site.cli(first, "--timeout", "50s", "health", "--cluster").count("is healthy") == 2


@pytest.mark.cluster(members=2)
def test_the_dashboard_relays_nothing_to_another_cluster_at_a_members_address(cluster):
    page = cluster.spawn("page", cluster.binaries / "swiftwater", "--endpoints", cluster[0].endpoint, "dashboard", "--allow-writes")
    url = eventually(lambda: re.search(r"(http://\S+)\n", page.log()), "the page has an address")[1]
    port = httpx.get(f"{url}relay.json", timeout=PATIENCE).json()["ports"]["n2"]
    route = httpx.URL(f"{url}v1/kv/set").copy_with(port=port)

    def write():
        return httpx.post(route, json={"key": "a", "value": {"data": "x"}}, timeout=PATIENCE)

    assert write().status_code == 200
    cluster[1].kill()
    other = Site(cluster).start("other", endpoint=cluster[1].endpoint)
    eventually(lambda: "another cluster" in write().text, "the relay names the cause")
    cluster.cli("get", "a", at=[other], status=1)


@pytest.mark.parametrize("tls", [False, True], ids=["plain", "TLS"])
def test_a_saved_token_goes_to_no_other_server_at_the_same_address(rig, tls):
    site = Site(rig, users=True, tls=tls)
    member = site.start("n1")
    site.login(member)
    assert "root" in site.cli(member, "whoami")
    member.kill()
    stranger, site.ca = Stranger(rig, member.endpoint), []
    for line in "get a", "keys", "watch a", "status", "backup file", "export", "dashboard", "bench --seconds 0.1", "logout":
        site.cli(member, "--timeout", "2s", *line.split(), status=None)
    assert stranger.calls and not stranger.tokens


def test_a_saved_token_goes_to_no_other_cluster_at_a_members_address(rig):
    site = Site(rig, users=True)
    near = site.start("near")
    far = site.start("far", "--advertise", near.endpoint)
    site.login(far)
    # A member that gets a token which it does not know says so.
    assert site.cli(near, "get", "a", status=2) == site.cli(near, "get", "a", env={"XDG_CONFIG_HOME": "/nonexistent"}, status=2)
    assert "not signed in" in site.cli(near, "logout", status=64)
    assert "root" in site.cli(far, "whoami")

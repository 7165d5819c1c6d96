"""etcdctl's variables, passwords, tokens that end, and `connect` at the prompt."""

import os
import pty
import re
import select

import httpx
import pytest
from expect import equal, eventually
from members import Cluster
from rig import free_address
from tls import SecureCluster

pytestmark = pytest.mark.suite(seconds=15, io_threads=2)


@pytest.fixture(scope="module")
def secure():
    with SecureCluster(1) as cluster:
        files = {"CACERT": "ca.crt", "CERT": "ann.crt", "KEY": "ann.key"}
        cluster.variables = {f"ETCDCTL_{name}": str(cluster.certificates.file(file)) for name, file in files.items()}
        cluster.variables["ETCDCTL_ENDPOINTS"] = f"https://{cluster[0].endpoint}"
        yield cluster


@pytest.mark.parametrize("words", ["--etcdctl-endpoints du", "du --etcdctl-endpoints", "top --etcdctl-endpoints", "--endpoints {} du"])
def test_etcdctls_certificates_serve_its_endpoints(secure, words):
    assert "(total)" in secure.swiftwater(*words.format(secure[0].endpoint).split(), env=secure.variables, status=0).stdout


@pytest.mark.cluster(members=1)
def test_other_endpoints_get_neither_the_command_nor_the_credentials(secure, cluster):
    variables = secure.variables | {"SWIFTWATER_ENDPOINTS": cluster[0].endpoint, "ETCDCTL_USER": "root:secret"}
    cluster.swiftwater("set", "local", "v", env=variables, status=0)
    cluster.stop()
    assert "SignIn" not in cluster[0].log()
    for words in (["set", "local", "v"], ["status"], ["top"]):
        assert "--etcdctl-endpoints" in cluster.swiftwater("--timeout", "200ms", *words, env=variables, status=3).stderr
    secure.cli("get", "local", status=1)


@pytest.mark.cluster(members=1)
def test_etcdctls_user_signs_in_where_that_is_needed(cluster):
    variables = {"ETCDCTL_ENDPOINTS": f"http://{cluster[0].endpoint}", "ETCDCTL_USER": "root:secret", "ETCDCTL_CACERT": "/missing"}
    for words in ["user add root", "user add bob", "user grant root root", "auth enable", "set k v"]:
        cluster.cli(*words.split(), input="secret\n", env=variables)
    equal(cluster.cli("get", "k", env=variables | {"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "secret"}), "v\n")
    assert "ETCDCTL_USER" in cluster.try_cli("get", "k", env=variables | {"ETCDCTL_USER": "root:wrong"}, status=64).stderr
    assert "bob" in cluster.cli("--user", "bob:secret", "whoami", env=variables)


def test_connect_switches_and_a_script_stops_where_it_cannot():
    with Cluster(1) as one, Cluster(1) as other:
        one.cli(input=f"connect {other[0].endpoint}\nset k other\nCHANGE address {one[0].endpoint.replace(':', ' ')}\nset k one\n")
        one.cli("--timeout", "1s", input=f"connect {free_address()}\nset k wrong\n", status=3)
        one.cli(input="connect\nset k wrong\n", status=64)
        equal([one.cli("get", "k"), other.cli("get", "k")], ["one\n", "other\n"])


@pytest.mark.cluster(members=1)
def test_piped_input_is_a_password_only_if_one_is_needed(cluster):
    variables, record = {"ETCDCTL_ENDPOINTS": cluster[0].endpoint, "ETCDCTL_USER": "root"}, '{"key":"c","value":"3"}\n'
    for words, text in [("", "set a 1\n"), ("transaction", "set b 2\n"), ("import --file -", record), ("set d --file -", "4\n"),
                        ("user add root", "secret\n"), ("user grant root root", ""), ("auth enable", "")]:
        cluster.cli(*words.split(), input=text, env=variables)
    equal(cluster.cli("keys", input="secret\n", env=variables).split(), list("abcd"))
    for endpoint, env in (cluster[0].endpoint, {}), (cluster[0].endpoint, variables), (f"https://{cluster[0].endpoint}", {}):
        words = ["--endpoints", endpoint, "import", "--file", "-", "--dry-run"]
        done = cluster.swiftwater(*words, input=record, env=env, status=0)
        assert "1 key" in done.stdout and "were not checked" in done.stderr
        cluster.swiftwater(*words, input=record[:-3], env=env, status=65)


@pytest.mark.parametrize("form, finding", [
    ("{}\r\n", None), ("a {}", None), ("{} \n", "ends with"), ("\t{}", "starts with"), ("{}\u00a0", "ends with"),
    ("{}\n# b", "line break"), ("a\u00a0{}", "no-break space")])
def test_stray_white_space_in_a_secret_is_reported(rig, form, finding):
    (rig.directory / "secret").write_text(form.format("s" * 40))
    listeners = ["--listen-client", f"http://{free_address()}", "--listen-peer", f"https://{free_address()}"]
    for flags in ["--root-password-file"], [*listeners, "--peer-secret-file"]:
        status = 64 if finding == "line break" and flags == ["--root-password-file"] else 0
        errors = rig.run(rig.binaries / "swiftwaterd", "--data-dir", "d", "--check-config", *flags, "secret", status=status).stderr
        assert finding in errors if finding else "part of the secret" not in errors


@pytest.mark.cluster(members=1)
def test_a_piped_password_keeps_its_white_space_with_a_warning(cluster):
    assert "ends with white space" in cluster.try_cli("user", "add", "root", input="secret \n", status=0).stderr
    for line in "user grant root root", "auth enable":
        cluster.cli(*line.split())
    cluster.cli("--user", "root:secret ", "whoami")


@pytest.mark.cluster(members=1)
@pytest.mark.parametrize("words, env", [(["--user", "root:secret"], {}), ([], {"ETCDCTL_USER": "root:secret"})])
def test_commands_that_run_for_long_sign_in_again(cluster, words, env):
    def start(*more, **options):
        return cluster.spawn(more[0], cluster.binaries / "swiftwater", "--endpoints", cluster[0].endpoint, *words, *more,
                             env=env | {"ETCDCTL_ENDPOINTS": cluster[0].endpoint}, **options)

    def top_shows(text):
        return select.select([screen], [], [], 1)[0] and text in os.read(screen, 1 << 16)
    for line in "set before 1", "user add root", "user grant root root", "auth enable":
        cluster.cli(*line.split(), input="secret\n")
    screen, terminal = pty.openpty()
    cluster.callback(os.close, screen)
    cluster.callback(os.close, terminal)
    page, watch, _ = start("dashboard"), start("watch", "--from", "2"), start("top", "--by", "prefix", stdout=terminal)
    url = eventually(lambda: re.search(r"(http://\S+)\n", page.log()), "the page has an address")[1]
    eventually(lambda: "before" in watch.log() and top_shows(b"before"), "all have signed in")
    # That ends all of root's tokens.
    cluster.cli("--user", "root:secret", "user", "passwd", "root", input="secret\n")
    cluster.cli("--user", "root:secret", "set", "after", "2")
    equal(httpx.post(f"{url}v1/kv/get", json={"key": "after"}, timeout=60).status_code, 200)
    eventually(lambda: watch.assert_running() or "after" in watch.log() and top_shows(b"after"), "both go on")


def test_members_outside_the_domain_are_not_called(cluster):
    def reached(**env):
        return sum(member["reachable"] for member in cluster.json("status", at=[cluster[0]], env=env)["members"])
    equal([reached(), reached(SWIFTWATER_MEMBER_DOMAIN="copy.example.net")], [3, 1])

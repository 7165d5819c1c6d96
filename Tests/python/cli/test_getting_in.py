"""etcdctl's variables, and `connect` at the prompt."""

import pytest
from expect import equal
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

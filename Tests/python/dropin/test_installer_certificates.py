"""Who may connect where, and as whom, with certificates that identify no member by name or key usage."""

import json
import socket
import ssl

import pytest
from etcd_rig import http_get, leader
from expect import eventually
from installer_pki import authority, enable_users, openssl, showing

pytestmark = pytest.mark.suite(io_threads=2)


@pytest.fixture
def ca(etcd):
    return authority(etcd.directory)


def secure_member(etcd, pair, flags=None):
    member = etcd.member(flags=pair.flags() | pair.flags("peer-") | (flags or {}), scheme="https", peer_scheme="https")
    member.ctl_flags = pair.for_etcdctl
    return member.start()


def accepts(url, pair=None):
    """A peer listener must guard its list of members as it does any other request."""
    is_accepted = http_get(url + "/version", showing(pair))[0] == 200
    assert is_accepted or http_get(url + "/members", showing(pair))[0] != 200
    return is_accepted


def handshake(url, context):
    with socket.create_connection(("127.0.0.1", int(url.rsplit(":", 1)[1]))) as plain, context.wrap_socket(plain) as secure:
        return secure.version(), secure.cipher()[0], secure.getpeercert(True)


def test_a_cluster_with_two_authorities_serves_both_command_lines(etcd, ca):
    clients, peers = ca.issue("intermediate", is_ca=True), authority(etcd.directory, "peers")
    server, root = clients.issue("server", usage="serverAuth", rsa=True), clients.issue("root", hosts=None, usage="clientAuth")
    members = etcd.founders(3, server.flags(), scheme="https", peer_scheme="https")
    own = [peers.issue("p1", name="", usage=None), peers.issue("p2", name="etcd"), peers.issue("p3", name="etcd", usage="serverAuth")]
    for member, pair in zip(members, own, strict=True):
        member.flags |= pair.flags("peer-")
        member.ctl_flags = root.for_etcdctl
    dial = peers.issue("dial", usage="clientAuth")
    members[2].flags |= {"peer-client-cert-file": dial.crt, "peer-client-key-file": dial.key}
    head = leader(etcd.start(members))
    follower, last = (member for member in members if member is not head)
    assert [accepts(head.client_url, pair) for pair in (root, own[1], None)] == [True, False, False]
    assert [accepts(head.peer_url, pair) for pair in (root, own[1], None)] == [False, True, False]
    enable_users(follower)
    assert len(json.loads(http_get(f"{head.peer_url}/members", showing(own[1]))[1])) == 3

    def swiftwater(*words):
        done = etcd.run(etcd.binaries / "swiftwater", "--endpoints", follower.client_url, *root.for_swiftwater, *words)
        assert done.returncode == 0, done.stderr
        return done.stdout
    assert swiftwater("get", "secret") == "42\n"
    eventually(lambda: swiftwater("status").count("follower") == 2, "the command line finds every member")
    assert len(json.loads(swiftwater("--output=json", "status"))["members"]) == 3
    swiftwater("transfer-leadership", last.name)
    assert leader(members) is last

    app, removal = clients.issue("app").for_etcdctl, ["member", "remove", f"{head.status()['header']['member_id']:x}"]
    for command in (["put", "secret", "0"], removal):
        assert "permission denied" in follower.try_ctl(*app, *command).stderr
    eventually(lambda: follower.try_ctl(*removal).returncode == 0, "root removes a member through a follower")


def test_a_peer_must_connect_from_a_host_that_it_names(etcd, ca):
    member = secure_member(etcd, ca.issue("server"))
    for hosts in ("IP:127.0.0.1", "IP:127.0.0.9,DNS:localhost"):
        assert accepts(member.peer_url, ca.issue("peer", hosts=hosts)), hosts
    for hosts in (None, "DNS:*.invalid", "IP:127.0.0.9"):
        elsewhere = ca.issue("peer", hosts=hosts)
        assert not accepts(member.peer_url, elsewhere) and accepts(member.client_url, elsewhere), hosts
    eventually(lambda: "valid for 127.0.0.9, not 127.0.0.1" in member.log(), "the log names both addresses")
    member.kill()
    dial = ca.issue("dial", hosts=None, usage="clientAuth")
    member.flags |= {"peer-client-cert-file": dial.crt, "peer-client-key-file": dial.key}
    assert accepts(member.start().peer_url, dial) and not accepts(member.peer_url, elsewhere)
    member.kill()
    member.flags["experimental-peer-skip-client-san-verification"] = "true"
    assert accepts(member.start().peer_url, elsewhere)


@pytest.mark.parametrize("flag", ["peer-cert-allowed-cn", "peer-cert-allowed-hostname", "client-cert-allowed-hostname"])
def test_an_allow_list_holds_on_its_own_listener(etcd, ca, flag):
    by_name, by_host = ca.issue("a.example"), ca.issue("wild", hosts="IP:127.0.0.1,DNS:*.example")
    good, bad = (by_name, by_host) if flag.endswith("cn") else (by_host, by_name)
    member = secure_member(etcd, good, {flag: "other,a.example"})
    assert accepts(member.peer_url, good) and accepts(member.client_url, good)
    assert (accepts(member.peer_url, bad), accepts(member.client_url, bad)) == (flag.startswith("client"), flag.startswith("peer"))


def test_revocation_lists_and_certificates_are_separate_and_reloaded(etcd, ca):
    server, first, second = ca.issue("server"), ca.issue("first"), ca.issue("second")
    member = secure_member(etcd, server, {"client-crl-file": ca.revoke("clients", first), "peer-crl-file": ca.revoke("peers", form="PEM")})
    assert not accepts(member.client_url, first) and accepts(member.peer_url, first) and accepts(member.peer_url, second)
    ca.revoke("peers", second)
    renewed = ssl.PEM_cert_to_DER_cert(ca.issue("server", name="another name").crt.read_text())
    for url in (member.client_url, member.peer_url):
        eventually(lambda url=url: handshake(url, showing(server))[2] == renewed, "the new certificate is served")
    assert not accepts(member.peer_url, second) and accepts(member.client_url, second)
    member.kill()
    damaged = member.flags["client-crl-file"]
    damaged.write_bytes(damaged.read_bytes()[:-9])
    assert member.start(wait=False).wait_for_exit() != 0 and "cannot read a certificate revocation list" in member.log()


def test_a_certificate_is_only_the_user_of_its_common_name(etcd, ca):
    member, root = secure_member(etcd, ca.issue("m1")), ca.issue("root", hosts="URI:spiffe://shop/admin")
    enable_users(member)
    assert "permission denied" in member.try_ctl("get", "secret").stderr
    assert "permission denied" in member.try_ctl(*ca.issue("nameless", name="").for_etcdctl, "get", "secret").stderr
    assert "42" in member.ctl("--user=root:pw", "get", "secret")
    assert "42" in member.ctl(*root.for_etcdctl, "get", "secret")
    member.kill()
    member.flags["client-cert-auth"] = "false"
    assert "user name is empty" in member.start().try_ctl(*root.for_etcdctl, "get", "secret").stderr
    assert not accepts(member.client_url)


def test_a_self_signed_certificate_is_kept_and_follows_the_protocol_settings(etcd):
    suites = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_AES_128_GCM_SHA256"
    flags = {"auto-tls": "true", "peer-auto-tls": "true", "self-signed-cert-validity": 3, "tls-max-version": "TLS1.2"}
    member = etcd.member(flags=flags | {"cipher-suites": suites}, scheme="https", peer_scheme="https")
    file = member.data / "fixtures/client/cert.pem"
    member.ctl_flags = [f"--cacert={file}"]
    member.start()
    assert [etcd.run("openssl", "x509", "-in", file, "-checkend", days * 86400).returncode for days in (1094, 1096)] == [0, 1]
    assert file.with_name("key.pem").stat().st_mode & 0o077 == 0
    for url in (member.client_url, member.peer_url):
        assert handshake(url, showing())[:2] == ("TLSv1.2", "ECDHE-ECDSA-CHACHA20-POLY1305")
    first = ssl.PEM_cert_to_DER_cert(file.read_text())
    member.kill()
    member.flags |= {"cipher-suites": None, "tls-max-version": None, "tls-min-version": "TLS1.3"}
    assert handshake(member.start().client_url, showing())[2] == first
    old = showing()
    old.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(ssl.SSLError):
        handshake(member.client_url, old)


def test_authorities_of_one_name_are_told_apart_without_key_identifiers(etcd):
    clients = []
    for name in ("old", "new", "untrusted"):
        (folder := etcd.directory / name).mkdir()
        ca = authority(folder)
        clients.append(client := ca.issue("client"))
        (folder / "extensions").write_text("authorityKeyIdentifier=none\nsubjectAltName=IP:127.0.0.1\n")
        openssl("req", "-new", "-config", "/dev/null", "-key", client.key, "-subj", "/CN=client", "-out", folder / "request")
        openssl("x509", "-req", "-in", folder / "request", "-CA", ca.crt, "-CAkey", ca.key, "-extfile", folder / "extensions",
                "-out", client.crt)
    (bundle := etcd.directory / "bundle.crt").write_text("".join(client.issuer.crt.read_text() for client in clients[:2]))
    member = secure_member(etcd, clients[0], {"trusted-ca-file": bundle, "peer-trusted-ca-file": bundle})
    for url in (member.client_url, member.peer_url):
        assert [accepts(url, client) for client in clients] == [True, True, False]

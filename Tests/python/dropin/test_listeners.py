"""Each listener serves its own audience, at the addresses that etcd's flags give."""

import http.client
import socket

import grpc
import pytest
from etcd_rig import http_get, initial_cluster
from expect import eventually
from installer_pki import authority, enable_users, showing

pytestmark = pytest.mark.suite(io_threads=2)

RANGE = '{"key":"c2VjcmV0"}'


def request(url, path, body=None, method=None, context=None, **headers):
    address = url.split("://")[1]
    connection = http.client.HTTPSConnection(address, context=context) if context else http.client.HTTPConnection(address)
    connection.request(method or ("POST" if body else "GET"), path, body, headers)
    response = connection.getresponse()
    connection.close()
    return response


def call(url, method, message=b"", options=()):
    with grpc.insecure_channel(url.split("://")[1], [("grpc.enable_http_proxy", 0), *options]) as channel:
        return channel.unary_unary(method).future(message, timeout=60).code().name


def test_each_listener_serves_only_its_audience(etcd):
    web, metrics = (f"http://127.0.0.1:{etcd.port()}" for _ in range(2))
    member = etcd.member(flags={"listen-client-http-urls": web, "listen-metrics-urls": metrics}).start()
    client, peer = member.client_url, member.peer_url
    urls = [client, web, peer, metrics]
    assert [url for url in urls if call(url, "/etcdserverpb.KV/Range", b"\n\x01k") == "OK"] == [client]
    assert [url for url in urls if call(url, "/swiftwater.v1.Raft/Hello") != "PERMISSION_DENIED"] == [peer]
    assert [url for url in urls if call(url, "/swiftwater.v1.Cluster/RemoveServer") != "PERMISSION_DENIED"] == [client]
    for path, body in (("/v3/kv/range", RANGE), ("/", None), ("/v1/cluster/status", None)):
        assert [request(url, path, body).status for url in urls] == [404, 200, 404, 404], path
    assert call(client, "/etcdserverpb.KV/Range", b"\n\x01k", [("grpc.default_authority", f"#initially=[{client}/]")]) == "OK"
    enable_users(member)
    for path in ("/metrics", "/health", "/livez", "/readyz"):
        assert [request(url, path, Host="any.example").status for url in (web, metrics, peer)] == [200, 200, 404], path


def test_every_url_has_its_own_scheme(etcd):
    ca = authority(etcd.directory)
    server, both, secure = ca.issue("server"), etcd.port(), etcd.port()
    urls = [f"http://localhost:{both}", f"https://localhost:{both}", f"https://127.0.0.1:{secure}", "unix://relative:1",
            f"unix://{etcd.directory}/absolute.sock", "unixs://localhost:2"]
    member = etcd.member(flags={"cert-file": server.crt, "key-file": server.key, "listen-client-urls": ",".join(urls),
                                "listen-peer-urls": "http://127.0.0.1:0"})
    member.client_url = urls[0]
    member.start().ctl("put", "k", "v")
    for member.client_url in urls:
        member.ctl_flags = [f"--cacert={ca.crt}"] if "s://" in member.client_url else []
        assert member.ctl("get", "k") == "k\nv\n"
    assert http_get(f"http://127.0.0.1:{secure}/version")[0] != 200


def test_only_a_stale_socket_file_is_replaced(etcd):
    path = etcd.directory / "client.sock"
    member, rival = (etcd.member(name, {"listen-client-urls": f"unix://{path}"}) for name in ("m1", "m2"))
    member.client_url = f"unix://{path}"
    member.start().kill()
    assert path.is_socket()
    member.start()
    assert rival.start(wait=False).wait_for_exit() != 0 and "already in use" in rival.log()
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(path))
        client.sendall(b"GET /health HTTP/1.0\r\n\r\n")
        assert b" 200 " in client.recv(100)
    assert member.stop() == 0 and not path.exists()
    path.write_text("mine")
    assert member.start(wait=False).wait_for_exit() != 0 and path.read_text() == "mine"


def test_peers_may_differ_in_scheme(etcd):
    members = etcd.founders(3, {"peer-auto-tls": "true"})
    for member, scheme in zip(members, ("http", "https", "unix"), strict=True):
        member.peer_url = member.peer_url.replace("http", scheme)
    for member in members:
        member.flags |= {"listen-peer-urls": member.peer_url, "initial-advertise-peer-urls": member.peer_url,
                         "initial-cluster": initial_cluster(members)}
    for member in etcd.start(members):
        member.ctl("put", member.name, "v")
    assert members[0].json("get", "--prefix", "m")["count"] == 3


def test_a_web_page_reaches_no_data_but_etcds_clients_may_use_any_name(etcd):
    member = etcd.member()
    member.flags["advertise-client-urls"] = "http://advertised:2379"
    member.env = {"SWIFTWATER_HTTP_NAMES": "service"}
    url = member.start().client_url
    etcds = [("/v3/kv/range", RANGE), ("/v3beta/kv/range", RANGE), ("/v3alpha/kv/deleterange", RANGE), ("/metrics", None)]
    native = [("/v1/kv/ping", "{}"), ("/v1/kv/watch?key=k", None), ("/v1/cluster/log", None), ("/keys/k", "v"), ("/admin/status", None)]
    for route in etcds + native:
        for page in {"Origin": "https://site.example"}, {"Origin": "null"}, {"Sec-Fetch-Site": "cross-site"}:
            response = request(url, *route, **page)
            assert (response.status, response.headers["Access-Control-Allow-Origin"]) == (403, None), (route, page)
        assert request(url, *route, Host="rebound.example", Origin="http://rebound.example").status == 421, route
        assert request(url, *route, Host="rebound.example").status == (200 if route in etcds else 421), route
    for host in "service", "advertised:2379", "localhost":
        assert request(url, "/v1/kv/ping", "{}", Host=host, Origin=f"http://{host}").status == 200
    assert request(member.peer_url, "/members", Host="any.example").status == 200


def test_hosts_and_origins_can_be_restricted(etcd):
    member = etcd.member(flags={"cors": "*"}).start()
    url, site = member.client_url, "https://site.example"
    response = request(url, "/v3/kv/range", RANGE, Host="store", Origin=site)
    assert (response.status, response.headers["Access-Control-Allow-Origin"]) == (200, "*")
    assert request(url, "/v1/cluster/status", Origin=site).status == 403
    assert request(url, "/v1/cluster/status", Host="store").status == 421
    member.kill()
    member.flags |= {"host-whitelist": "store,other", "cors": site}
    member.start()
    assert [request(url, "/v3/kv/range", RANGE, Host=host).status for host in ("store:80", "third", "127.0.0.1")] == [200, 421, 421]
    assert request(url, "/v3/kv/put", method="OPTIONS", Host="store", Origin=site).headers["Access-Control-Allow-Origin"] == site
    assert request(url, "/v3/kv/range", RANGE, Host="store", Origin=site + ".test").status == 403


@pytest.mark.parametrize("names_user", ["true", "false"])
def test_a_foreign_page_cannot_use_the_browsers_certificate(etcd, names_user):
    root = authority(etcd.directory).issue("root")
    member = etcd.member(flags=root.flags() | {"client-cert-auth": names_user}, scheme="https")
    member.ctl_flags = root.for_etcdctl
    member.start().ctl("put", "secret", "v")
    url, browser = member.client_url, showing(root)
    for page in ({"Origin": "https://site.example"}, {"Origin": "null"}, {"Origin": "anonymous"}, {"Sec-Fetch-Site": "same-site"}):
        for path, body in (("/v3/kv/deleterange", RANGE), ("/v3beta/kv/deleterange", RANGE), ("/v1/kv/delete", RANGE), ("/metrics", None)):
            assert request(url, path, body, context=browser, **page).status == 403, (page, path)
    http2 = etcd.run("curl", "--http2", "--noproxy", "*", "--cacert", root.issuer.crt, "--cert", root.crt, "--key", root.key,
                     "-iH", "Origin: https://site.example", "-d", RANGE, f"{url}/v3/kv/deleterange")
    assert http2.stdout.startswith("HTTP/2 403")
    assert member.ctl("get", "secret") == "secret\nv\n"
    assert request(url, "/v3/kv/range", RANGE, context=browser, Origin=url).status == 200


@pytest.mark.parametrize("cors", ["*", "https://site.example"])
def test_a_page_that_cors_allows_is_not_the_certificates_user(etcd, cors):
    root = authority(etcd.directory).issue("root")
    member = etcd.member(flags=root.flags() | {"cors": cors}, scheme="https")
    member.ctl_flags = root.for_etcdctl
    assert request(member.start().client_url, "/v3/kv/range", RANGE, context=showing(root), Origin="https://site.example").status == 200
    enable_users(member)
    assert request(member.client_url, "/v3/kv/range", RANGE, context=showing(root)).status == 200
    assert request(member.client_url, "/v3/kv/range", RANGE, context=showing(root), Origin="https://site.example").status == 400


def test_without_the_gateway_no_keys_are_served_over_http(etcd):
    url = etcd.member(flags={"enable-grpc-gateway": "false"}).start().client_url
    assert {request(url, path, RANGE).status for path in ("/v3/kv/range", "/v3beta/kv/range", "/v1/kv/range", "/keys/k")} == {404}
    assert {request(url, path).status for path in ("/health", "/version", "/metrics")} == {200}


@pytest.mark.parametrize(("flags", "complaint"), [
    ("--listen-client ftp://127.0.0.1:1", "is invalid for '--listen-client"),
    ("--listen-client unix://" + "a" * 108, "107 bytes"),
    ("--listen-metrics https://127.0.0.1:1", "requires --cert"),
    ("--listen-peer http://127.0.0.1:1", "requires --listen-client"),
    ("--peer-allowed-names a", "require --listen-peer"),
    ("--listen-client unix://a --listen-peer https://127.0.0.1:1 --peer-auto-tls --peer-allowed-names a", "require --peer-ca"),
    ("--listen-client unix://a --listen-peer https://127.0.0.1:1 --peer-auto-tls --require-peer-cert", "cannot authenticate"),
    ("--cipher-suites TLS_RSA_WITH_NULL_SHA", "unknown cipher suite"),
    ("--tls-min-version TLS1.3 --tls-max-version TLS1.2", "above the maximum")])
def test_settings_that_cannot_take_effect_are_refused(etcd, flags, complaint):
    done = etcd.run(etcd.binaries / "swiftwaterd", "--check-config", *flags.split())
    assert done.returncode == 64 and complaint in done.stderr


def test_an_ipv4_address_may_stand_in_brackets(etcd):
    member = etcd.member()
    member.flags = {name: str(value).replace("127.0.0.1", "[127.0.0.1]") for name, value in member.flags.items()}
    (listed,) = member.start().json("member", "list")["members"]
    assert listed["peerURLs"] == [member.peer_url]


def test_grpc_health_is_serving_once_the_log_says_ready(etcd):
    for number in range(5):
        member = etcd.member(f"m{number}").start(wait=False)
        eventually(lambda member=member: "ready to serve client requests" in member.log(), "it is ready", pause=0.001)
        with grpc.insecure_channel(member.endpoint, [("grpc.enable_http_proxy", 0)]) as channel:
            assert channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=60) == b"\x08\x01"

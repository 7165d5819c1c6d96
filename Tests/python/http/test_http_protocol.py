"""HTTP itself: origins, hosts, HEAD, pipelining and malformed requests."""

import socket

import pytest
from expect import equal, true
from http_member import MIB, Raw

pytestmark = pytest.mark.suite(quick=True, io_threads=2)


def test_pages_from_elsewhere_are_refused(member):
    host, port = member.address.rsplit(":", 1)
    body = b'{"type":"PUT","value":[]}'
    # Another port is another program, also on the same machine.
    for origin in ["http://evil.example", "null", "https://127.0.0.1:1", "http://127.0.0.1.evil.example", "", "http://127.0.0.1:1",
                   "http://[::1]:5",
                   "http://localhost", "http://127.0.0.1", f"http://evil.example:{port}", f"file://127.0.0.1:{port}",
                   f"http://a@127.0.0.1:{port}"]:
        answer = member.raw("POST", f"/keys/{member.key()}", body, [f"Origin: {origin}"])
        equal((origin, answer.status_code), (origin, 403))
        true("access-control-allow-origin" not in answer.headers, "and not told otherwise")
        equal(member.raw("OPTIONS", "/v1/kv/set", b"", [f"Origin: {origin}"]).status_code, 403)
        probe = member.raw("GET", "/readyz", b"", [f"Origin: {origin}"])
        equal((probe.status_code, probe.headers.get("access-control-allow-origin")), (200, None))
    # A member with a port for HTTP alone serves the page at its main one, too.
    others = {entry[field] for entry in member.get("/v1/cluster/status").json()["members"] for field in ("http_address", "address")}
    equal(len(others), 4)
    for origin in [f"http://localhost:{port}"] + [f"http://{address}" for address in others]:
        answer = member.raw("POST", f"/keys/{member.key()}", body, [f"Origin: {origin}"])
        equal((answer.status_code, answer.headers["access-control-allow-origin"]), (204, origin))
        equal(member.raw("OPTIONS", "/v1/kv/set", b"", [f"Origin: {origin}"]).status_code, 204)


def test_what_another_page_embeds_is_refused(member):
    for site, mode, status in [("cross-site", "no-cors", 403), ("same-site", "no-cors", 403), ("same-origin", "cors", 200),
                               ("none", "navigate", 200),
                               ("cross-site", "navigate", 403), ("same-site", "navigate", 403)]:
        equal((site, mode, member.get("/v1/cluster/status", headers={"Sec-Fetch-Site": site, "Sec-Fetch-Mode": mode}).status_code),
              (site, mode, status))
    prefetch = {"Sec-Fetch-Site": "none", "Sec-Fetch-Mode": "navigate", "Sec-Purpose": "prefetch"}
    equal(member.get("/v1/cluster/status", headers=prefetch).status_code, 403)
    for path in ("/", "/metrics"):
        equal(member.get(path, headers={"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}).status_code, 200)


def test_a_name_that_is_not_the_members_is_refused(member):
    """A site whose name is made to lead here (DNS rebinding) would be told everything."""
    port = member.address.rsplit(":", 1)[1]
    for host, status in [(f"evil.example:{port}", 421), ("127.0.0.1.evil.example", 421), ("localhost.evil.example", 421), ("", 400),
                         ("a b", 400), ("[::1", 400),
                         (f"localhost:{port}", 200), (f"LOCALHOST:{port}", 200), (f"[::1]:{port}", 200), ("10.1.2.3:9999", 200)]:
        for path in ["/", "/v1/cluster/status", "/metrics", "/v1/kv/ping"]:
            answer = Raw(member.address, "POST" if "kv" in path else "GET", path, b"{}" if "kv" in path else b"", [f"Host: {host}"],
                         own_host=False)
            equal((host, path, answer.status_code), (host, path, status))
        equal(Raw(member.address, "GET", "/readyz", b"", [f"Host: {host}"], own_host=False).status_code, 200)
    for hosts in [[], [f"Host: localhost:{port}", f"Host: localhost:{port}"], [f"Host: localhost:{port}", "host: evil.example"]]:
        equal((hosts, Raw(member.address, "GET", "/v1/cluster/status", b"", hosts, own_host=False).status_code), (hosts, 400))


def test_head_is_get_without_a_body(member):
    key = member.key()
    member.post(f"/keys/{key}", {"type": "PUT", "value": ["a"]})
    host, port = member.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=60) as connection:
        # On one connection: a body that nobody expects would be taken for the next answer.
        reader = connection.makefile("rb")
        for path, status, length in [("/livez", 200, 3), (f"/keys/{key}", 200, 5), ("/keys/nothing", 404, 0), ("/nothing", 404, None),
                                     ("/v1/kv/get", 405, None),
                                     ("/", 200, None), ("/v1/events", 200, None), ("/metrics", 200, None)]:
            connection.sendall(f"HEAD {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            head = b"".join(iter(reader.readline, b"\r\n")).decode()
            true(head.startswith(f"HTTP/1.1 {status} "), f"{path}: {head}")
            if length is not None:
                true(f"content-length: {length}\r\n" in head.lower(), f"{path} has {length} bytes: {head}")
        connection.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
        equal(reader.readline(), b"HTTP/1.1 200 OK\r\n")


def test_who_asks_first_is_told_to_send_the_body(member):
    host, port = member.address.rsplit(":", 1)

    def ask(length, *headers):
        connection = socket.create_connection((host, int(port)), timeout=60)
        lines = ["POST /v1/kv/ping HTTP/1.1", "Host: localhost", f"Content-Length: {length}", "Expect: 100-continue", *headers]
        connection.sendall("\r\n".join(lines).encode() + b"\r\n\r\n")
        return connection
    with ask(2) as connection:
        equal(connection.recv(1 << 16), b"HTTP/1.1 100 Continue\r\n\r\n")
        connection.sendall(b"{}")
        true(connection.recv(1 << 16).startswith(b"HTTP/1.1 200 "), "and answered")
    for connection, status in [(ask(11 * MIB), 413), (ask(2, "Origin: http://evil.example"), 403)]:
        with connection:
            received = b""
            while chunk := connection.recv(1 << 16):
                received += chunk
            true(received.startswith(f"HTTP/1.1 {status} ".encode()), f"refused at once: {received[:100]}")


def test_names_that_occur_twice_are_refused(member):
    for name, body in [("kv/get", '{"key":"a","key":"b"}'), ("kv/get", '{"key":"a","\\u006bey":"b"}'),
                       ("kv/set", '{"key":"a","value":{"data":"x","data":"y"}}'),
                       ("kv/transact", '{"operations":[{"get":{"key":"a"}},{"get":{"key":"a","key":"a"}}]}'),
                       ("kv/transact", '{"operations":[{"ping":{},"ping":{}}]}')]:
        answer = member.raw("POST", f"/v1/{name}", body.encode())
        equal((body, answer.status_code), (body, 400))
        true("duplicate field" in answer.text, answer.text)
    for body in [b'{"type":"PUT","value":["a"],"value":["b"]}', '{"type":"PUT","value":["a"]}'.encode("utf-16")]:
        answer = member.raw("POST", f"/keys/{member.key()}", body)
        equal((answer.status_code, answer.text), (400, "The request is not valid"))
    # The same name in two objects, or as a value, is no repetition.
    body = ('{"operations":[{"set":{"key":"key","value":{"data":"key"}}},{"get":{"key":"value"}},'
            '{"append":{"key":"l-key","item":"\\"key\\":"}}]}')
    equal(member.raw("POST", "/v1/kv/transact", body.encode()).status_code, 200)


def test_many_requests_on_one_connection(member):
    host, port = member.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=60) as connection:
        connection.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n" * 200)
        received = b""
        while received.count(b"\r\n\r\nok\n") < 200:
            chunk = connection.recv(1 << 16)
            true(chunk, "the connection stays")
            received += chunk


def test_garbage_ends_only_its_own_connection(member):
    host, port = member.address.rsplit(":", 1)
    for garbage in [b"\x16\x03\x01\x02\x00\x01\x00", b"GET\r\n\r\n", b"GET / HTTP/9.9\r\n\r\n", b"\x00" * 1000,
                    b"POST /v1/kv/get HTTP/1.1\r\nHost: x\r\nContent-Length: -5\r\n\r\n",
                    b"GET / HTTP/1.1\r\nHost: x\r\n" + b"X: " + b"y" * 400_000 + b"\r\n\r\n"]:
        with socket.create_connection((host, int(port)), timeout=60) as connection:
            try:
                connection.sendall(garbage)
                connection.shutdown(socket.SHUT_WR)
                while connection.recv(1 << 16):
                    pass
            except (ConnectionResetError, BrokenPipeError):
                pass
    equal(member.get("/livez").status_code, 200)

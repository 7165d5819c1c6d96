"""Three members with TLS, users and roles: who gets what, by which way, and what the audit trail says of it."""

import concurrent.futures
import contextlib
import json
import re
import ssl
import subprocess
import threading
import time

import grpc
import pytest
from chromium_tab import launch
from etcd import rpc_pb2
from expect import equal, eventually, true
from http2 import connect
from playwright.sync_api import expect, sync_playwright
from rig import PATIENCE
from swiftwater.v1 import cluster_pb2, kv_pb2
from tls import curl, methods, refusal, routes, set_key
from users_world import PASSWORD, World

pytestmark = pytest.mark.suite(seconds=60, io_threads=2)
DENIED, NOBODY, EXHAUSTED = grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.RESOURCE_EXHAUSTED


@pytest.fixture(scope="module")
def module_cluster():
    with World() as world:
        set_key(world.enable_auth().root.kv, b"app/a")
        yield world


@pytest.fixture
def world(shared):
    return shared


@pytest.fixture
def new_world():
    """Without users, for one test."""
    with World() as world:
        yield world


@pytest.mark.main_path
def test_the_command_line_makes_users_and_signs_in(new_world):
    world = new_world
    root = lambda line, **more: world.tool(*line.split(), certificate="root", **more)  # noqa: E731
    true("no user 'root'" in root("auth enable", code=2), "why not")
    world.enable_auth()
    true("swiftwater login" in world.tool("get", "app/a", code=2), "what to do")
    true("wrong name or password" in world.tool("login", "ann", typed="guess\n", code=2), "why not")
    world.tool("login", "ann", typed=PASSWORD)
    equal((world.directory / "swiftwater/tokens").stat().st_mode & 0o777, 0o600)
    world.tool("set", "app/a", "1")
    true("permission denied" in world.tool("set", "motd", "1", code=2) and 'prefix "app/"' in world.tool("whoami"), "her rights")
    world.tool("user", "list", code=2)
    world.tool("logout")
    world.tool("get", "app/a", code=2)
    equal(world.tool("--user", f"ann:{PASSWORD}", "get", "app/a"), "1\n")
    equal(world.tool("get", "app/a", certificate="ann"), "1\n")
    equal([user["name"] for user in json.loads(root("--output json user list"))["users"]], ["ann", "root"])


def test_no_method_and_no_route_answers_who_is_no_user(world):
    for caller, is_stranger in [(world.caller(1), True), (world.caller(1, token="guess"), True),
                                (world.caller(1, certificate="nobody"), False)]:
        for method in methods(world.certificates, world.endpoints[1]):
            if method.startswith("/grpc.health") or method.endswith(("MemberList", "AuthStatus")) and not is_stranger:
                continue
            try:
                raise AssertionError(f"{method} answers {caller.raw(method)}")
            except grpc.RpcError as error:
                true(error.code() in (NOBODY, DENIED) or re.search("user name is empty|authentication failed", error.details()),
                     f"{method}: {error}")
    for method, path in routes(world.certificates, world.endpoints[1]):
        code, body = world.http(path, *(["-d", '{"user":"","password":""}'] if method == "POST" else []))
        true(code == 401 or "user name is empty" in body or path.startswith(("/livez", "/readyz"))
             or path in ("/", "/health", "/version", "/v3/auth/authenticate"), (path, code, body))


def test_a_nested_transaction_bypasses_nothing_CVE_2026_33343(world):
    ann = world.caller(1, certificate="ann")
    for operation in ({"request_range": {"key": b"secret"}}, {"request_put": {"key": b"secret"}},
                      {"request_delete_range": {"key": b"secret"}}):
        for branch in ("success", "failure"):
            request = rpc_pb2.TxnRequest(success=[{"request_txn": {"success": [{"request_txn": {branch: [operation]}}]}}])
            equal(refusal(lambda request=request: ann.etcd.Txn(request)), DENIED)


def test_a_watch_bypasses_nothing_GHSA_xg4h_6gfc_h4m8(world):
    """The right to one key is none to the keys from there on; and a watch ends with its right."""
    try:
        raise AssertionError(f"it is open: {world.caller(1, certificate='ann').watch(b'motd', bytes(1))}")
    except PermissionError:
        pass
    user, token = world.user("watcher")
    theirs, ours = user.watch(b"watcher/", b"watcher0"), user.kv.Watch(kv_pb2.WatchRequest(prefix=b"watcher/"), timeout=PATIENCE)
    next(ours)
    command = ["curl", "-sN", "--max-time", PATIENCE, "--cacert", world.certificates.file("ca.crt"), "-H", f"Authorization: Bearer {token}",
               f"https://{world.endpoints[2]}/v1/kv/watch?prefix=watcher/"]
    with world.spawn("curl", *command, stdout=subprocess.PIPE).child as events:
        true(b"retry" in events.stdout.readline(), "a stream")
        world.root.change("REVOKE_ROLE", user="watcher", role="watcher")
        set_key(world.root.kv, b"watcher/late")
        true(next(theirs).canceled, "etcd's watch goes on")
        equal(refusal(lambda: [true(not news.changes, news) for news in ours]), DENIED)
        true(b"late" not in events.stdout.read() and events.wait() == 0, "the stream over HTTP goes on")


def test_every_way_over_http_is_judged(world):
    token = json.loads(world.http("/v1/auth/sign-in", "-d", json.dumps({"user": "ann", "password": PASSWORD}))[1])["token"]
    for path, body, wanted in [
            ("/v1/kv/get", '{"key":"app/a"}', 200), ("/v1/kv/get", '{"key":"b"}', 403), ("/v1/kv/keys", "{}", 403), ("/keys/b", None, 403),
            ("/v1/kv/usage", "{}", 403), ("/v1/kv/search", '{"contains":"app/"}', 403), ("/v1/auth/describe", None, 403),
            ("/v1/kv/range", '{"prefix":""}', 403), ("/v1/kv/watch?key=b", None, 403), ("/v1/cluster/log", None, 403),
            ("/metrics", None, 200), ("/v1/cluster/remove-server", '{"name":"n1"}', 403), ("/v3/kv/put", '{"key":"Yg=="}', 403),
            ("/v3/kv/put", '{"key":"YXBwL2I="}', 200), ("/v3/auth/disable", "{}", 403), ("/v3/maintenance/snapshot", "{}", 403)]:
        for words, name in [(["-H", f"Authorization: Bearer {token}"], None), (["--http1.1"], "ann")]:
            equal((path, world.http(path, *words, *(["-d", body] if body else []), name=name)[0]), (path, wanted))
    equal(world.http("/metrics", "-H", f"Origin: http://{world.endpoints[1]}", name="ann")[0], 403)


def test_a_follow_without_the_right_is_refused(world):
    equal(refusal(lambda: world.user("follower")[0].raw("/swiftwater.v1.Mirror/Follow", b"\x28\x01")), DENIED)


def test_sessions_that_are_opened_while_their_user_is_deleted_stop_no_member(world):
    """The member lets the call in, and the entry is refused when it is applied."""
    def open_sessions(user):
        stub = user.channel.unary_unary("/swiftwater.v1.Cluster/OpenSession")
        while (codes := {call.code() for call in [stub.future(b"", timeout=PATIENCE) for _ in range(20)]}) == {grpc.StatusCode.OK}:
            pass
        return codes - {grpc.StatusCode.OK}

    for turn in range(6):
        user, _ = world.user(f"brief{turn}", place=turn % 3)
        user.raw("/swiftwater.v1.Cluster/OpenSession")
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            endings = [pool.submit(open_sessions, user) for _ in range(3)]
            world.root.change("DELETE_USER", user=f"brief{turn}")
            equal([ending.result() for ending in endings], [{NOBODY}] * 3)


def test_a_call_that_was_opened_before_its_user_was_deleted_adds_no_member(world):
    leader = world.members.index(world.leader())
    user, _ = world.user("former", leader)
    world.root.change("GRANT_ROLE", user="former", role="root")
    user.raw("/swiftwater.v1.Cluster/RequestLog")

    def late():
        # The same connection: the member has read the other call's headers by then.
        user.raw("/swiftwater.v1.KV/Ping")
        world.caller(leader, certificate="root").change("DELETE_USER", user="former")
        yield cluster_pb2.AddServerRequest(name="n9", address="127.0.0.1:1").SerializeToString()
    equal(refusal(lambda: user.channel.stream_unary("/swiftwater.v1.Cluster/AddServer")(late(), timeout=PATIENCE)), NOBODY)


def test_signing_out_without_a_token_costs_no_entry(world):
    ann = world.caller(0, certificate="ann")
    last = lambda: cluster_pb2.StatusResponse.FromString(ann.raw("/swiftwater.v1.Cluster/Status")[0]).last_log_index  # noqa: E731
    before = last()
    for _ in range(40):
        ann.raw("/swiftwater.v1.Auth/SignOut")
    true(last() - before < 20, "the log has grown")


def test_guessing_is_slow_and_many_clients_of_one_user_are_not(world):
    for name in ("many", "guessed"):
        world.root.change("ADD_USER", user=name, password=PASSWORD)
    stranger = world.caller(0)
    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        equal(len(set(pool.map(stranger.sign_in, ["many"] * 200))), 200)
        began = time.monotonic()
        codes = list(pool.map(lambda number: refusal(lambda: stranger.sign_in("guessed", str(number))), range(200)))
    true(set(codes) == {NOBODY, EXHAUSTED} and codes.count(NOBODY) <= 11 + time.monotonic() - began, codes)


def test_sign_ins_without_a_body_keep_nobody_out(world):
    world.root.change("ADD_USER", user="patient", password=PASSWORD)
    context = ssl.create_default_context(cafile=world.certificates.file("ca.crt"))
    with contextlib.ExitStack() as stack:
        for _ in range(70):
            wire = context.wrap_socket(connect(world[1]), server_hostname="localhost")
            stack.enter_context(wire).sendall(
                b"POST /v1/auth/sign-in HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n")
            equal(wire.recv(12), b"HTTP/1.1 100")
        equal(world.http("/v1/auth/sign-in", "-d", json.dumps({"user": "patient", "password": PASSWORD}))[0], 200)


def test_a_user_over_its_quota_slows_itself_alone(world):
    def burst(value):
        """The writes that fail. They are sent at once, so that a slow machine exceeds the quota too."""
        calls = [user.kv.Set.future(kv_pb2.SetRequest(key=b"runaway/a", value={"data": value}), timeout=PATIENCE) for _ in range(8)]
        return [call for call in calls if call.exception()]

    user, _ = world.user("runaway")
    for quota, value in [({"requests": 5}, b""), ({"bytes": 100_000}, bytes(50_000))]:
        world.root.change("LIMIT_USER", user="runaway", quota=quota)
        refused = eventually(lambda value=value: burst(value), "a write is refused", pause=0)
        equal({call.code() for call in refused}, {EXHAUSTED})
        set_key(world.caller(1, certificate="ann").kv, b"app/a")
        true(all(int(dict(call.trailing_metadata())["retry-after"]) > 0 for call in refused), "a refusal names no delay")
        # Bytes count when their call ends, so only a refusal after the burst names the whole delay.
        if (last := user.kv.Set.future(kv_pb2.SetRequest(key=b"runaway/a", value={"data": b""}), timeout=PATIENCE)).exception():
            time.sleep(int(dict(last.trailing_metadata())["retry-after"]))
            set_key(user.kv, b"runaway/a")


def test_the_page_signs_in_and_shows_what_one_may_see(world):
    with sync_playwright() as playwright:
        browser = launch(playwright)
        page = browser.new_context(ignore_https_errors=True).new_page()
        expect.set_options(timeout=1000 * PATIENCE)
        page.goto(f"https://{world.endpoints[0]}/")
        page.fill("#sign-in [name=user]", "ann")
        for password in ("guess", PASSWORD):
            page.fill("#sign-in [name=password]", password)
            page.click("#sign-in button")
            expect(page.locator("#sign-in-note")).to_have_text("wrong name or password")
        roles = page.locator("#members tbody tr td:nth-child(2)")
        eventually(lambda: sorted(roles.all_text_contents()) == ["follower", "follower", "★ leader"], "the page shows all roles")
        equal([(each["httpOnly"], each["secure"], each["sameSite"]) for each in page.context.cookies()], [(True, True, "Strict")])
        equal(page.locator("nav a:visible").all_text_contents(), ["Cluster", "Keys", "Leases", "Queues", "Console"])
        page.click("nav a[href='#keys']")
        expect(page.locator("#view-keys")).to_contain_text("app/a")
        page.click("#account button")
        expect(page.locator("#sign-in")).to_be_visible()
        browser.close()


def test_the_audit_trail_tells_who_did_what_and_no_secret(world):
    user, token = world.user("audited")
    set_key(user.kv, b"audited/a", b"a-secret-value")
    refusal(lambda: set_key(user.kv, b"other"))
    with contextlib.suppress(PermissionError):
        user.watch(b"other", b"")
    world.root.raw("/swiftwater.v1.Cluster/SetHistory", cluster_pb2.SetHistoryRequest(age_ms=3_600_000).SerializeToString())
    user.raw("/v3lockpb.Lock/Lock", b"\n\x09audited/l")
    for _ in range(3):
        curl(world.certificates, f"https://{world.endpoints[2]}/v1/cluster/log", name="root")
    trail = lambda name: [(line["user"], line["what"], line["outcome"])  # noqa: E731
                          for line in map(json.loads, (world.directory / f"{name}.audit").read_text().split("\n")[:-1])]
    for name, line in [("n1", ("root", ['grant role "audited" to "audited"'], "OK")), ("n3", ("audited", ['sign in as "audited"'], "OK")),
                       ("n2", ("audited", ['write "audited/a"'], "OK")), ("n2", ("audited", ['write "other"'], "PERMISSION_DENIED")),
                       ("n2", ("audited", ['watch "other"'], "PERMISSION_DENIED")), ("n1", ("root", ["keep history for 3600000 ms"], "OK")),
                       ("n2", ("audited", ['lock "audited/l"'], "OK"))]:
        eventually(lambda name=name, line=line: line in trail(name), line)
    eventually(lambda: (world.directory / "n3.audit").read_text().count("GET /v1/cluster/log") in (1, 2), "a line a minute for the log")
    for path in world.directory.rglob("*"):
        secrets = [PASSWORD, token] + ["a-secret-value"] * (path.suffix == ".audit" or path.parent == world.directory)
        true(path.is_dir() or not any(secret.encode() in path.read_bytes() for secret in secrets), f"a secret in {path}")


def test_a_token_outlives_every_member_and_ends_with_its_password(world):
    user, _ = world.user("lasting")
    world.kill()
    world.start()
    for caller in user, world.root:
        grpc.channel_ready_future(caller.channel).result(PATIENCE)
    set_key(user.kv, b"lasting/a")
    world.root.change("SET_PASSWORD", user="lasting", password="another")
    equal(refusal(lambda: set_key(user.kv, b"lasting/a")), NOBODY)


def test_a_member_that_was_away_shows_nothing_by_its_old_roles(world):
    user, token = world.user("gone")
    set_key(user.kv, b"gone/a")
    world[1].stop()
    world.wait_until_ready().root.change("DELETE_USER", user="gone")
    # So the member serves for a while before it hears of that.
    others = world.running
    for member in others:
        member.pause()
    try:
        world[1].start()
        eventually(lambda: world.http("/v1/cluster/status", name="root")[0] == 200, "it serves")
    finally:
        threading.Timer(0.3, lambda: [member.resume() for member in others]).start()
    code, body = world.http("/v1/kv/get", "-H", f"Authorization: Bearer {token}", "-d", '{"key":"gone/a","consistency":"LOCAL"}')
    world.wait_until_ready()
    true(code in (401, 503), (code, body))


def test_a_lone_member_shows_nothing_when_its_last_entry_may_turn_authentication_on(new_world):
    world = new_world
    world.root.change("ADD_USER", user="root", password=PASSWORD)
    # So the first member has every entry that is committed from here on.
    world[2].kill()
    world.wait_until_ready().root.change("GRANT_ROLE", user="root", role="root")
    world.root.change("ENABLE")
    world.kill()
    world[0].start()
    url, body = f"https://{world.endpoints[0]}/v1/kv/get", '{"key":"a","consistency":"LOCAL"}'
    eventually(lambda: re.search("who you are|UNAUTHENTICATED", curl(world.certificates, url, "-d", body, name="nobody")[0]),
               "the member refuses the read", pause=0.1)

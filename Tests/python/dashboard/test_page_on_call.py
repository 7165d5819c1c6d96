"""`swiftwater dashboard` before members that need a certificate, and what an operator on call sees there."""

import re
import shlex
import time

import httpx
import pytest
from culprits import misbehave
from dashboard_page import choose, open_page, photograph
from expect import equal, eventually
from installer_pki import authority
from playwright.sync_api import expect
from tls import SecureCluster

pytestmark = pytest.mark.suite(seconds=45, io_threads=2)
expect.set_options(timeout=60_000)
WRITE = {"key": "k", "value": {"data": "v"}}


def relay(rig, *words):
    process = rig.spawn(f"dashboard-{time.monotonic_ns()}", rig.binaries / "swiftwater", "dashboard", *words)
    return eventually(lambda: process.assert_running() or re.search(r"(http://\S+)\n", process.log()), "it prints its address")[1]


@pytest.fixture(scope="module")
def secure():
    with SecureCluster() as cluster:
        cluster.access = ["--endpoints", cluster[0].endpoint, *cluster.cli_flags]
        cluster.url = relay(cluster, *cluster.access)
        yield cluster


@pytest.fixture
def page(browser, secure, request):
    with open_page(browser, secure.url, request) as page:
        expect(page.page.locator("#health h2")).to_have_text("Healthy")
        yield page


def test_the_relay_needs_its_token_and_its_own_origin(secure):
    origin, token = secure.url.rstrip("/").rsplit("/", 1)
    equal(httpx.get(f"{secure.url}v1/cluster/status", timeout=60).json()["name"], "n1")
    for path in ["", "v1/cluster/status", "relay.json", f"{'0' * 32}/v1/cluster/status", f"{token[:-1]}/", f"{token}0/"]:
        equal(httpx.get(f"{origin}/{path}", timeout=60).status_code, 403)
    for headers in [{"Origin": "http://other.example"}, {"Origin": "http://127.0.0.1:3"}, {"Origin": "null"}, {"Host": "other.example:80"}]:
        equal(httpx.get(f"{secure.url}v1/cluster/status", headers=headers, timeout=60).status_code, 403)


def test_the_relay_writes_only_when_asked(secure):
    for path in ["v1/kv/set", "v1/kv/transact", "v3/kv/put", "keys/k", "v1/lease/revoke", "v1/cluster/set-quota", "v1/kv/set?/v1/kv/get"]:
        assert "--allow-writes" in httpx.post(secure.url + path, json=WRITE, timeout=60).json()["message"]
    secure.cli("get", "k", status=1)
    large = {"data": "v" * 1_400_000}
    httpx.post(relay(secure, *secure.access, "--allow-writes") + "v1/kv/set", json=WRITE | {"value": large}, timeout=60).raise_for_status()
    equal(httpx.post(secure.url + "v1/kv/get", json={"key": "k"}, timeout=60).json()["value"], large)
    secure.cli("del", "k")


def test_top_shows_the_culprits_and_the_quotas(page, secure):
    misbehave(secure, harmless=6)
    secure.cli("quota", "set", "/apps/", "--each", "--keys", "4")
    secure.cli("quota", "set", "<img src=x>", "--bytes", "1MiB")
    page.view("top")
    page.page.check("#top-choice [value='900']")
    for column, name in [("Leases granted", "leaker"), ("Keys examined", "lister"), ("Failed comparisons", "hammer")]:
        page.page.get_by_role("button", name=column).click()
        expect(page.page.locator("#top-rows tbody th").first).to_have_text(name)
        expect(page.page.locator("#top-charts")).to_contain_text(name)
    expect(page.page.locator("#top-note")).to_have_text("From 3 members.")
    expect(page.page.locator("#quotas tr", has_text="/apps/app0/")).to_contain_text("4 of 4")
    expect(page.page.locator("#quotas")).to_contain_text("<img src=x>")
    photograph(page, ["top"])
    page.page.check("#top-choice [value=prefix]")
    expect(page.page.locator("#top-rows tbody th").first).to_have_text("/hot/")


def test_secrets_are_masked_until_clicked(page, secure):
    key, tab = "/registry/secrets/shop/db", page.page
    for value in ("hunter1", "hunter2"):
        secure.cli("set", key, value)
    choose(page, key)
    expect(tab.locator("#view-keys .reveal")).to_have_count(3)
    assert "hunter" not in page.text("main") and not tab.locator("#key-form textarea").is_visible()
    tab.click("#preview .reveal")
    expect(tab.locator("#key-form textarea")).to_be_visible()
    tab.locator("#versions .reveal").first.click()
    expect(tab.locator("#versions")).to_contain_text("hunter")
    page.view("log")
    tab.locator("#newest tr", has_text=key).first.click()
    assert "hunter" not in page.text("main")
    tab.click("#entry .reveal")
    expect(tab.locator("#entry")).to_contain_text("hunter")


@pytest.mark.cluster(members=1)
def test_the_log_has_the_time_of_day_where_it_is_known(cluster):
    cluster.cli("set", "before", "v")
    cluster.stop()
    time.sleep(1)
    cluster.start()
    began = time.time() * 1000
    cluster.cli("set", "after", "v")
    old, new = (one for one in httpx.get(f"http://{cluster[0].endpoint}/v1/cluster/log").json()["entries"] if one["kind"] == "COMMAND")
    assert "committed_at_ms" not in old and began - 1 <= new["committed_at_ms"] <= time.time() * 1000


def test_under_the_name_etcd_the_join_command_works_and_ids_are_etcdctls(browser, etcd, request):
    ca = authority(etcd.directory)
    server, peer, flags = ca.issue("server"), ca.issue("peer"), {"election-timeout": 3000}
    for side, own in [("", server), ("peer-", peer)]:
        flags |= {f"{side}cert-file": own.crt, f"{side}key-file": own.key, f"{side}trusted-ca-file": ca.crt}
    member = etcd.member(flags=flags, scheme="https", peer_scheme="https")
    member.ctl_flags = ["--cacert", ca.crt, "--cert", server.crt, "--key", server.key]
    member.start().ctl("member", "add", "later", "--learner", f"--peer-urls=https://127.0.0.1:{etcd.port()}")
    with open_page(browser, relay(etcd, "--endpoints", member.client_url, *member.ctl_flags), request) as page:
        page.view("members")
        expect(page.page.locator("#configuration")).to_contain_text("not started")
        ids = {line.split(",")[0] for line in member.ctl("member", "list").splitlines()}
        equal(set(page.page.locator("#configuration code").all_text_contents()), ids)
        expect(page.page.locator("#join")).to_contain_text("--peer-cert")
        photograph(page, ["members"])
        command = re.sub(r"HOST:\d+", lambda _: f"127.0.0.1:{etcd.port()}", page.text("#join").replace("\\\n", ""))
    files = {"ca.crt": ca.crt, "server.crt": server.crt, "server.key": server.key, "peer.crt": peer.crt, "peer.key": peer.key}
    joiner = etcd.spawn("joiner", etcd.binaries / "swiftwaterd", *(files.get(word, word) for word in shlex.split(command)[1:]))
    eventually(lambda: joiner.assert_running() or "ready to serve" in joiner.log(), "it joins")


def test_a_read_only_page_has_no_button_that_writes(page, secure):
    for value in "12":
        secure.cli("set", "seen/a", value, "--ttl", "1h")
    writing = re.compile("^(Set|Delete|Append|New key|Restore|Revoke|Remove|Add|Make leader|Submit)")
    for view, hidden in [("cluster", "Make leader"), ("keys?prefix=seen/&key=seen/a", "Restore"), ("leases", "Revoke"),
                         ("members", "Remove")]:
        page.page.goto(f"{secure.url}#{view}")
        expect(page.page.locator("button", has_text=hidden).first).to_be_attached()
        expect(page.page.locator("button:visible", has_text=writing)).to_have_count(0)
    expect(page.page.locator('nav a[href="#console"]')).to_be_hidden()

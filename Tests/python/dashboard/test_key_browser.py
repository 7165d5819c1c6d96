"""The dashboard's folders, search, previews, leases and users. SWIFTWATER_BROWSER_KEYS sets the size of the large folder."""

import base64
import json
import os
import re

import httpx
import pytest
from chromium_tab import confirm, open_tab
from expect import eventually
from playwright.sync_api import expect
from tls import SecureCluster, curl

pytestmark = [pytest.mark.suite(quick=True, seconds=50), pytest.mark.cluster(members=1)]
MANY = int(os.environ.get("SWIFTWATER_BROWSER_KEYS", 5_100))
MARKUP = "<img src=x onerror=alert(1)>"
CLIENT = httpx.Client(timeout=60, headers={"Connection": "close"})
# Scripts that delay the page's watch events, or its lease responses, by more than its polling interval.
DELAYS = {
    "watch": """
        const listen = EventSource.prototype.addEventListener;
        EventSource.prototype.addEventListener = function (type, listener) {
          listen.call(this, type, this.url.includes('/kv/watch') ? (event) => setTimeout(listener, 1500, event) : listener);
        };""",
    "time-to-live": """
        const ask = fetch;
        window.fetch = async (url, options) => {
          const response = await ask(url, options);
          if (url.endsWith('/time-to-live')) await new Promise((resolve) => setTimeout(resolve, 1500));
          return response;
        };""",
}


@pytest.fixture
def tab(cluster, browser):
    with open_tab(browser) as opened:
        yield opened


def visit(tab, cluster, fragment):
    tab.goto(f"http://{cluster.endpoints[0]}/#{fragment}")


def post(cluster, path, **body):
    return CLIENT.post(f"http://{cluster.endpoints[0]}/v1/{path}", json=body).raise_for_status().json()


def put(cluster, key, data="v", **more):
    post(cluster, "kv/set", key=key, value={"data": data}, **more)


def binary(content):
    return {"base64": base64.b64encode(content).decode()}


def test_a_large_folder_is_paged_searched_and_exported_at_one_revision(cluster, tab):
    records = [{"key": f"big/{i:07}", "value": {"data": "v"}} for i in range(MANY)]
    records += [{"key": "big/list", "value": {"list": ["a\n", ""]}}, {"key": binary(b"big/\xff"), "value": {"data": binary(b"\0\xfe")}}]
    for start in range(0, len(records), 128):
        post(cluster, "kv/transact", operations=[{"set": record} for record in records[start:start + 128]])
    visit(tab, cluster, "keys")
    expect(tab.locator("#keys .folder")).to_contain_text(f"{len(records):,} keys")
    tab.click("#keys button")
    tab.locator("#key-pages").get_by_text("Next").click()
    expect(tab.locator("#keys button")).to_have_text([record["key"] for record in records[200:400]])
    tab.fill("#search", "is")
    expect(tab.locator("#keys button")).to_have_text(["big/list"])
    expect(tab.locator("#delete-folder")).to_be_disabled()
    tab.go_back()

    def write_between_pages(route):
        if "start_after" in route.request.post_data_json:
            put(cluster, "big/list", "changed during the export")
        route.continue_()
    tab.route("**/v1/kv/range", write_between_pages)
    with tab.expect_download(timeout=110_000) as download:
        tab.click("#export-folder")
    assert [json.loads(line) for line in download.value.path().read_bytes().splitlines()] == records


def test_deleting_a_folder_asks_and_spares_its_neighbours(cluster, tab):
    for key in ["a", "a.", "a/", "a/b/c", binary(b"a/\xff"), "a0"]:
        put(cluster, key)
    visit(tab, cluster, "keys")
    expect(tab.locator("#keys .folder")).to_have_text("a/3 keys · 13 bytes")
    expect(tab.locator("#delete-folder")).to_be_disabled()
    tab.click("#keys .folder button")
    for button, outcome in [("Cancel", "Not deleted."), ("Delete", "Deleted 3 keys.")]:
        tab.click("#delete-folder")
        confirm(tab, "Delete 3 keys?", button)
        expect(tab.locator("#folder-note")).to_have_text(outcome)
    assert post(cluster, "kv/keys")["keys"] == ["a", "a.", "a0"]


def test_every_key_has_a_url(cluster, tab):
    keys = ["u/\n", "u/a b+c&key=%41#?", "u/é" + MARKUP, binary(b"u/\xff")]
    for place, key in enumerate(keys):
        put(cluster, key, str(place))
    visit(tab, cluster, "keys?prefix=u/")
    field = tab.locator("#key-form textarea")
    for place in range(len(keys)):
        tab.locator("#keys button").nth(place).click()
        expect(field).to_have_value(str(place))
    tab.reload()
    for place in reversed(range(len(keys))):
        expect(field).to_have_value(str(place))
        tab.go_back()
    expect(field).to_have_value("")
    field.fill("unsaved")
    tab.go_forward()
    confirm(tab, "Discard", "Cancel")
    expect(field).to_have_value("unsaved")
    field.fill("")


def test_previews_are_exact_and_malformed_values_stay_raw(cluster, tab):
    visit(tab, cluster, "keys?key=v")
    source = f'{{"b":18446744073709551615,"1":[1.0,{{}}],"b":"\\"{MARKUP}"}}'
    put(cluster, "v", source)
    expect(tab.locator("#preview .literal")).to_have_text(["18446744073709551615", "1.0", "{}"])
    expect(tab.locator("#preview .string")).to_have_text(f'"\\"{MARKUP}"')
    expect(tab.locator("#key-form textarea")).to_have_value(source)
    unknown_kind = b"k8s\0\n\x0b\n\x04x/v9\x12\x03New\x12\x09\n\x03\n\x01n\x12\x02\x08\x07"
    for malformed in [binary(unknown_kind[:-1]), binary(b"k8s\0" + b"\xff" * 20), '{"a":']:
        put(cluster, "v", binary(unknown_kind))
        expect(tab.locator("#preview .tree div")).to_have_text(["name: n", "field 1: 7"])
        put(cluster, "v", malformed)
        expect(tab.locator("#preview")).to_be_empty()
        expect(tab.locator("#key-form textarea")).to_be_visible()


def test_a_lease_is_revoked_by_its_exact_id(cluster, tab):
    for lease, key in [(2**62, "kept"), (2**62 + 1, MARKUP)]:
        post(cluster, "lease/grant", id=lease, ttl_ms=600_000)
        put(cluster, key, lease=lease)
    visit(tab, cluster, "leases")
    expect(tab.locator("#leases .links")).to_have_text(["kept", MARKUP])
    tab.get_by_role("link", name=MARKUP).click()
    tab.click("#lease a")
    expect(tab.locator("#leases code")).to_have_text(["4000000000000001"])
    tab.click("#leases .danger")
    confirm(tab, "deletes 1 key", "Revoke")
    expect(tab.locator("#leases-note")).to_contain_text("not found or expired")
    assert post(cluster, "kv/keys")["keys"] == ["kept"]


@pytest.mark.parametrize("late, expires", [("watch", True), ("time-to-live", True), ("watch", False)])
def test_an_expired_lease_is_told_from_a_revoked_one_on_a_slow_network(cluster, tab, late, expires):
    post(cluster, "lease/grant", id=7, ttl_ms=600_000)
    put(cluster, "leased", lease=7)
    tab.add_init_script(DELAYS[late])
    visit(tab, cluster, "keys?key=leased")
    expect(tab.locator("#lease")).to_contain_text("of 10 min")
    expect(tab.locator("#versions li")).to_have_count(1)
    if expires:
        put(cluster, "leased", ttl_ms=6_000)
        short = post(cluster, "kv/get", key="leased")["lease"]
        eventually(lambda: post(cluster, "lease/keep-alive", id=short) and "of 6 s" in tab.inner_text("#lease"), "the page shows the lease",
                   pause=0.1)
    else:
        post(cluster, "lease/revoke", id=7)
    expect(tab.locator("#key-gone")).to_have_text(re.compile(r"revision \d+\." + (r" Its lease expired\.$" if expires else "$")))
    expect(tab.locator("#lease")).to_be_hidden()


def test_roles_are_listed_and_denied_requests_are_not_retried(cluster, tab):
    for line in ["user add root", "user grant root root", "role add app", "role grant app readwrite --prefix app/",
                 "role grant app read <b>", "user add ann", "user grant ann app", "user limit ann --requests 500"]:
        cluster.cli(*line.split(), input="a long password\n")
    put(cluster, "secret/a", ttl_ms=600_000)
    visit(tab, cluster, "users")
    expect(tab.locator("#users tr", has_text="ann").locator("td")).to_have_text(["app", "Set", "500 requests/s"])
    expect(tab.locator("#roles tr", has_text="ann").locator("div")).to_have_text(["read key <b>", "read, write prefix app/"])
    tab.goto("about:blank")
    cluster.cli("auth", "enable")
    denied = []
    tab.on("response", lambda response: response.status == 403 and denied.append(response.url))
    visit(tab, cluster, "keys?key=secret/a")
    tab.fill("#sign-in [name=user]", "ann")
    tab.fill("#sign-in [name=password]", "a long password")
    tab.click("#sign-in button")
    for note in ["#keys-note", "#key-note", "#versions-note"]:
        expect(tab.locator(note)).to_contain_text("permission denied")
    tab.wait_for_timeout(1_500)
    assert len(denied) <= 4, "the listing, the value, its history and its lease each ask once"
    tab.click("nav a[href='#leases']")
    expect(tab.locator("#leases .links")).to_have_text("Permission denied")


def test_the_log_follows_past_large_entries(cluster, tab):
    visit(tab, cluster, "log")
    for i in range(3):
        put(cluster, f"large{i}", "x" * 700_000)
    put(cluster, "newest")
    expect(tab.locator("#newest code")).to_contain_text(["newest", "large2", "large1", "large0"])


def test_a_browser_without_a_certificate_gets_instructions(browser):
    with SecureCluster(members=1) as secure, open_tab(browser) as tab:
        address = f"https://{secure.endpoints[0]}/"
        assert "UNAUTHENTICATED" in curl(secure.certificates, address + "v1/cluster/status", name=None)[0]
        assert tab.goto(address).status == 401
        expect(tab.locator("h1")).to_have_text("Client certificate required")

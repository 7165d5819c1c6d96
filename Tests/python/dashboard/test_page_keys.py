"""The dashboard's Keys view: what a key was, its lease, and the keys of then."""

import pytest
import re

from dashboard_page import choose, wait_until_shown
from expect import equal, true

pytestmark = pytest.mark.suite(io_threads=2)

MARKUP = "<img src=x onerror=alert(1)>"


def versions(page):
    """The history of the chosen key as it reads, newest first: what came in +…+, what went in -…-."""
    return page.page.evaluate("""() => [...document.querySelectorAll('#versions li')]
        .map((item) => [...(item.querySelector('.difference')?.children ?? [])]
        .map((part) => ({ INS: '+', DEL: '-' }[part.tagName] ?? '') + part.textContent
          + ({ INS: '+', DEL: '-' }[part.tagName] ?? '')).join('') || 'deleted')""")


def test_a_key_tells_its_history_and_what_was_can_be_restored(page, members):
    def write(value, member=0):
        return members[member].v1("kv/set", {"key": "past", "value": value}).json()["revision"]

    first = write({"data": "the quick fox"})
    write({"data": "the slow fox"})
    members[1].v1("kv/delete", {"key": "past"})
    write({"list": ["cat", "dog"]})
    write({"list": ["cat", "mouse", "dog"]})
    choose(page, "past")
    wanted = ["cat+mouse+dog", "+cat++dog+", "deleted", "the- quick-+ slow+ fox", "+the quick fox+"]
    page.until(lambda: versions(page) == wanted, lambda: versions(page))
    # It keeps up; bytes are told in hexadecimal, and nothing becomes markup.
    write({"data": {"base64": "AP8="}}, 1)
    write({"data": {"base64": "AP4A"}}, 2)
    write({"data": MARKUP})
    wanted[:0] = [f"-00 fe 00-+{MARKUP}+", "00-ff-+fe 00+", "-cat--mouse--dog-+00 ff+"]
    page.until(lambda: versions(page) == wanted, lambda: versions(page))
    equal(page.page.locator("#versions img").count(), 0)
    page.until(lambda: page.page.input_value("#key-form [name=value]") == MARKUP, "the field follows while nobody writes in it")
    page.page.get_by_role("button", name=f"Restore revision {first}", exact=True).click()
    page.until(lambda: members[0].v1("kv/get", {"key": "past"}).json()["value"] == {"data": "the quick fox"}, "an old value is restored")
    page.until(lambda: len(versions(page)) == 9, "as a version of its own")

    def be_faster(route):
        write({"data": "somebody else's"})
        route.continue_()
    page.page.route("**/v1/kv/transact", be_faster)
    page.page.get_by_role("button", name=f"Restore revision {first}", exact=True).click()
    page.until(lambda: "Not restored" in page.text("#versions-note"), "what somebody else has just written stays")
    page.page.unroute("**/v1/kv/transact")
    equal(members[0].v1("kv/get", {"key": "past"}).json()["value"], {"data": "somebody else's"})


def test_a_lease_runs_out_before_ones_eyes(page, members):
    members[0].v1("kv/set", {"key": "leased", "value": {"data": "x"}})
    choose(page, "leased")
    lease = members[0].v1("lease/grant", {"id": 2**63 + 5, "ttl_ms": 50_000}).json()["id"]
    members[0].v1("kv/set", {"key": "leased", "value": {"data": "x"}, "lease": lease})

    def left():
        return [int(seconds) for seconds in re.findall(rf"Lease {lease}: (\d+) s left of 50 s", page.text("#lease"))]
    page.until(lambda: [] < left() < [48], lambda: page.text("#lease"))
    before = left()
    page.until(lambda: members[1].v1("lease/keep-alive", {"id": lease}) and left() > before, "somebody has kept it alive")
    members[1].v1("kv/set", {"key": "leased", "value": {"data": "y"}, "ttl_ms": 5_000})
    own = members[1].v1("kv/get", {"key": "leased"}).json()["lease"]
    page.until(lambda: members[1].v1("lease/keep-alive", {"id": own}) and "of 5 s" in page.text("#lease"), "now it has a lease of its own")
    # Its end would be an entry in the log, in the middle of another check.
    members[1].v1("lease/revoke", {"id": lease})
    page.until(lambda: "Its lease expired" in page.text("#key-gone"), "and goes with it")
    page.until(page.page.locator("#lease").is_hidden, "without a key no lease is shown")


def test_the_keys_go_back_in_time_too(page, members):
    members[0].v1("kv/set", {"key": "then/a", "value": {"data": "old"}})
    wait_until_shown(page, members)
    choose(page, "then/")
    field = page.page.locator("#key-form [name=value]")
    page.until(lambda: field.input_value() == "old", "the key is read")
    page.page.click("#pause")
    members[0].v1("kv/set", {"key": "then/a", "value": {"data": "new"}})
    members[0].v1("kv/set", {"key": "then/b", "value": {"data": "new"}})
    page.until(lambda: "1 key, as of revision" in page.text("#keys-note"), "the keys of then")
    page.until(lambda: "Earlier revisions are read-only" in page.text("#key-note"), "and the value")
    equal((field.input_value(), versions(page)), ("old", ["+old+"]))
    for action in ["set", "append", "delete"]:
        true(page.page.locator(f"#key-form [value={action}]").is_disabled(), f"{action} changes the past")
    page.page.click("#now")
    page.until(lambda: field.input_value() == "new" and page.text("#keys-note").startswith("2 keys ·"), "now is now")
    true(page.page.locator("#key-form [value=set]").is_enabled(), "the present can be changed")
    revision = members[0].v1("kv/get", {"key": "then/b"}).json()["revision"]
    members[0].v1("kv/compact", {"revision": revision})
    page.page.evaluate("() => { const m = document.querySelector('#moment'); m.value = 100; m.dispatchEvent(new Event('input')); }")
    page.until(lambda: "Compacted" in page.text("#keys-note"), "what is over is said to be")
    equal(page.page.locator("#keys button").count(), 0)
    page.page.click("#now")
    page.until(lambda: page.text("#keys-note").startswith("2 keys ·"), "and now is there")


def test_the_leases_view_shows_who_holds_a_lock_and_who_waits(page, members):
    """The order of arrival counts, not that of the keys."""
    def contend(lease, value):
        members[0].v1("lease/grant", {"id": lease, "ttl_ms": 600_000}).raise_for_status()
        members[0].v1("kv/set", {"key": f"jobs/<b>/{lease:x}", "value": {"data": value}, "lease": lease}).raise_for_status()
    contend(43, "<i>host</i>"), contend(42, ""), contend(41, "")
    members[0].v1("kv/set", {"key": "service/address", "value": {"data": "x"}, "lease": 43}).raise_for_status()
    page.view("leases")

    def shown():
        return [row.split("\t") for row in page.page.locator("#locks tbody tr").evaluate_all(
            "(rows) => rows.map((row) => [...row.querySelectorAll('th, span')].map((node) => node.textContent).join('\\t'))")]
    page.until(lambda: shown() == [["jobs/<b>", '"<i>host</i>", lease 43', "lease 42", "lease 41"]], shown)
    members[0].v1("lease/revoke", {"id": 43}).raise_for_status()
    page.until(lambda: shown() == [["jobs/<b>", "lease 42", "lease 41"]], shown)
    for lease in 41, 42:
        members[0].v1("lease/revoke", {"id": lease}).raise_for_status()
    page.until(page.page.locator("#locks").is_hidden, "no lock is left")

"""The dashboard never damages a value."""

import pytest
from dashboard_page import choose
from expect import equal, true

pytestmark = pytest.mark.suite(io_threads=2)

FIELD = "#key-form [name=value]"

# A stored value, an edit of the field's text, and the value that the edit should give.
EDITS = [
    ({"data": "a\r\nb"}, ("b", "c"), {"data": "a\r\nc"}),
    ({"list": ["one\ntwo"]}, ("two", "three"), {"list": ["one\nthree"]}),
    ({"data": "base64:aGk="}, ("aGk", "aG8"), {"data": "base64:aG8="}),
    ({"list": [""]}, ('""', '"", ""'), {"list": ["", ""]}),
    ({"data": {"base64": "AP8NCg=="}}, ("ff", "fe"), {"data": {"base64": "AP4NCg=="}}),
    ({"list": [" cat ", "dog"]}, ("dog", "dog\nmouse"), {"list": [" cat ", "dog", "mouse"]}),
    ({"data": "\ufeffx\0\n"}, ("x", "y"), {"data": "\ufeffy\0\n"}),
]


def stored(members, key):
    return members[0].v1("kv/get", {"key": key}).json()


def store_and_open(page, members, key, value, prefix=None, **more):
    revision = members[0].v1("kv/set", {"key": key, "value": value, **more}).json()["revision"]
    choose(page, prefix or key)
    says(page, f"Revision {revision:,};")
    return stored(members, key)


def says(page, words):
    page.until(lambda: words in page.text("#key-note"), lambda: f"{words!r} in {page.text('#key-note')!r}")


def press(page, action):
    before = page.text("#key-note")
    page.page.click(f"#key-form [value={action}]")
    page.until(lambda: page.text("#key-note") not in (before, "Waiting for the cluster …"), f"{action} is answered")


def test_a_value_survives_a_look_and_a_set_and_an_edit_changes_nothing_else(page, members):
    for place, (value, edit, edited) in enumerate(EDITS):
        before = store_and_open(page, members, f"exact/{place}", value)
        press(page, "set")
        equal(stored(members, f"exact/{place}"), before)
        page.page.fill(FIELD, page.page.input_value(FIELD).replace(*edit))
        press(page, "set")
        equal(stored(members, f"exact/{place}")["value"], edited)


def test_another_format_is_no_edit_and_a_malformed_value_is_not_sent(page, members):
    before = store_and_open(page, members, "format", {"data": "a\r\n"})
    for kind, content in [("hex", "61 0d 0a"), ("data", "61 0d 0a"), ("escaped", r'"a\r\n"')]:
        page.page.click(f"#formats [value={kind}]")
        equal(page.page.input_value(FIELD), content)
    for content in ['["a", 1]', r'"\ud800"', r'"a\r\n"']:
        page.page.fill(FIELD, content)
        press(page, "set")
        equal(stored(members, "format"), before)


def test_a_key_is_never_mistaken_for_another(page, members):
    for key, prefix in [("two\nlines", "two"), ("base64:aGk=", "base64")]:
        store_and_open(page, members, key, {"data": "old"}, prefix)
        page.page.fill(FIELD, "new")
        press(page, "set")
        equal(stored(members, key)["value"], {"data": "new"})


def test_an_edit_keeps_the_lease_and_append_does_not_double_the_value(page, members):
    before = store_and_open(page, members, "kept", {"data": "old"}, ttl_ms=3_600_000)
    page.page.fill(FIELD, "new")
    press(page, "set")
    press(page, "append")
    equal([stored(members, "kept").get(field) for field in ("value", "lease")], [{"data": "new"}, before["lease"]])


def test_unsaved_edits_survive_clicks_and_a_visit_to_the_past(page, members):
    members[0].v1("kv/set", {"key": "draft/b", "value": {"data": "b"}})
    store_and_open(page, members, "draft/a", {"data": "a"}, "draft/")
    page.page.fill(FIELD, "an hour's work")
    for button in ["#keys li:last-child button", "#key-form [value=get]", "#new-key"]:
        page.page.click(button)
        page.answer("Cancel")
    page.page.click("#pause")
    page.until(lambda: page.page.input_value(FIELD) != "an hour's work", "the past shows no draft")
    page.view("console")
    page.view("keys")
    says(page, "Your edits")
    equal([page.page.input_value(field) for field in ("#key-form [name=key]", FIELD)], ["draft/a", "an hour's work"])
    page.page.click("#keys li:last-child button")
    page.answer("Discard")
    page.until(lambda: page.page.input_value(FIELD) == "b", "the other key opens")


def test_set_asks_before_it_replaces_a_value_that_was_not_seen(page, members):
    store_and_open(page, members, "shared", {"data": "first"})
    page.page.fill(FIELD, "mine")
    members[1].v1("kv/set", {"key": "shared", "value": {"data": "theirs"}})
    says(page, "has changed")
    for button, words, value in [("Cancel", "Not set", "theirs"), ("Set anyway", "Saved at", "mine")]:
        page.page.click("#key-form [value=set]")
        page.answer(button)
        says(page, words)
        equal(stored(members, "shared")["value"], {"data": value})


def test_delete_asks(page, members):
    before = store_and_open(page, members, "precious", {"data": "x"})
    page.page.click("#key-form [value=delete]")
    page.answer("Cancel")
    says(page, "Not deleted")
    equal(stored(members, "precious"), before)
    page.page.click("#key-form [value=delete]")
    page.answer("Delete")
    says(page, "Deleted")
    true("value" not in stored(members, "precious"), "the key is gone")


def test_the_past_shows_no_value_of_a_key_that_came_later(page, members):
    store_and_open(page, members, "later", {"data": "x"})
    page.page.click("#pause")
    page.page.press("#moment", "Home")
    says(page, "Key later did not exist")
    equal(page.page.input_value(FIELD), "")
    page.page.click("#now")
    page.until(lambda: page.page.input_value(FIELD) == "x", "the present has it")

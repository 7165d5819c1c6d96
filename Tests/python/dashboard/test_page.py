"""The dashboard's views in real headless Chromium."""

import pytest
from dashboard_page import wait_until_shown
from expect import equal, true
from http_member import leader_of
from rig import free_address

pytestmark = pytest.mark.suite(seconds=40, io_threads=2)
NASTY = ["\"quoted\" 'twice'", "<img src=x onerror=alert(1)>", "</script><b>", "a\\b", "\u2028\u202e", "🦦", "{{x}}", "__proto__"]


@pytest.mark.main_path
def test_it_shows_the_leader(page, members):
    page.view("cluster")
    name = f"n{leader_of(members) + 1}"
    page.until(lambda: page.roles().get(name) == "★ leader", "the table names the leader")
    page.until(lambda: f"{name} leads in term" in page.text("#summary"), "and so does the head")
    page.until(lambda: len(page.roles()) == 3, "all members are there")
    equal(page.page.locator("#ring .member").count(), 3)
    page.until(lambda: page.page.locator("#ring .flight[visibility=visible]").count() > 0, "heartbeats fly")
    page.until(lambda: page.page.locator("#members td", has_text="ms").count() >= 4, "round trips and last words are shown")


def test_leadership_is_handed_over_by_a_button(page, members):
    target = (leader_of(members) + 1) % 3
    page.page.locator("#members tbody tr", has_text=f"n{target + 1}").get_by_role("button").click()
    page.until(lambda: page.roles().get(f"n{target + 1}") == "★ leader", "the other leads")
    page.until(lambda: "becomes leader in term" in page.text("#happened"), "what happened is told")


def test_priorities_are_shown_once_there_are_any(page, members):
    page.view("members")
    page.until(lambda: "n3" in page.text("#configuration"), "the members are listed")
    true("priority" not in page.text("#configuration"), "no priority is set")
    name = f"n{leader_of(members) + 1}"
    for priority in 7, 0:
        equal(members[0].v1("cluster/set-member", {"name": name, "priority": priority}).json()["status"], "OK")
        page.until(lambda shown=priority > 0: ("yes, priority 7" in page.text("#configuration")) == shown, "the table follows")


@pytest.mark.main_path
def test_keys_are_browsed_and_changed(page, members):
    page.view("keys")
    for place, nasty in enumerate(NASTY):
        key = f"page/{place}/{nasty}"
        page.page.click("#new-key")
        page.page.fill("#key-form [name=key]", key)
        page.page.fill("#key-form [name=value]", nasty)
        page.page.click("#key-form [value=set]")
        page.until(lambda: "Saved at revision" in page.text("#key-note"), f"{key} is set")
        equal(members[1].v1("kv/get", {"key": key}).json()["value"], {"data": nasty})
        page.page.fill("#key-form [name=suffix]", "+")
        page.page.click("#key-form [value=append]")
        page.until(lambda: "+" in page.page.input_value("#key-form [name=value]"), "the field shows what was appended")
        equal(members[1].v1("kv/get", {"key": key}).json()["value"], {"data": nasty + "+"})
    page.page.fill("#browse [name=prefix]", "page/")
    page.page.click("#browse button")
    page.until(lambda: page.page.locator("#keys button").count() == len(NASTY), "all keys are listed")
    page.page.locator("#keys .folder button").first.click()
    page.page.locator("#keys li:not(.folder) button").click()
    page.page.locator("#crumbs button", has_text="page/").click()
    page.until(lambda: "Revision" in page.text("#key-note"), "a key is read")
    page.page.check("#key-form [value=list]")
    page.page.fill("#key-form [name=key]", "page/list")
    page.page.fill("#key-form [name=value]", "cat\ndog")
    page.page.click("#key-form [value=set]")
    page.until(lambda: members[0].v1("kv/get", {"key": "page/list"}).json().get("value") == {"list": ["cat", "dog"]}, "a list is set")
    page.until(lambda: "Saved at revision" in page.text("#key-note"), "the page says so")
    page.page.click("#key-form [value=delete]")
    page.answer("Delete")
    page.until(lambda: "value" not in members[0].v1("kv/get", {"key": "page/list"}).json(), "and deleted")
    # What others do is seen without asking: a new key at its place, and its end.
    keys = page.page.locator("#keys button")
    members[1].v1("kv/set", {"key": "page/0", "value": {"data": "new"}})
    page.until(lambda: keys.first.text_content() == "page/0", "somebody else's key appears")
    members[2].v1("kv/delete", {"key": "page/0"})
    page.until(lambda: keys.count() == len(NASTY), "and goes")


def test_the_console_runs_each_command(page, members):
    page.view("console")
    page.page.select_option("#command [name=member]", "n2")
    nasty = NASTY[1]
    commands = [("ping", None, None, "PONG"), ("set", "c", nasty, "OK"), ("get", "c", None, nasty), ("strln", "c", None, str(len(nasty))),
                ("append", "c", "!", "OK, length"), ("del", "c", None, nasty + "!"), ("get", "c", None, "(nil)"),
                ("set list", "l", "cat dog", "OK"),
                ("append item", "l", "a mouse", "OK, 3 items"), ("get", "l", None, '["cat","dog","a mouse"]'),
                ("increment", "n", "", "1"), ("increment", "n", "9007199254740992", "9007199254740993"),
                ("append", "l", "x", "holds a list"),
                ("keys", "l", None, "l"), ("request_log", None, None, "entries, below")]
    for command, key, value, _ in commands:
        page.command(command, key, value)
    page.command("ping")
    page.page.get_by_role("button", name="Remove ping").last.click()
    equal(page.page.locator("#queue li").count(), len(commands))
    page.page.click("#submit")
    page.until(lambda: page.text("#queue-note") == "2 waiting." and page.page.is_enabled("#submit"), "the queue stops at the failure")
    equal(page.page.locator("#queue pre").count(), len(commands) - 2)
    page.page.click("#submit")
    page.until(lambda: page.page.locator("#queue pre").count() == len(commands), "each has its answer")
    answers = page.page.locator("#queue pre").all_text_contents()
    for (command, *_, wanted), answer in zip(commands, answers, strict=True):
        true(wanted.replace('"', '\\"') in answer or wanted in answer, f"{command}: {answer}")
    page.until(lambda: page.page.locator("#log-result tbody tr").count() > 5, "the log is a table")
    page.page.click("#clear")
    revision = members[0].v1("kv/keys", {"limit": 1}).json()["revision"]
    for value in ["1", "2"]:
        page.command("append", "t", value)
    page.command("get", "t")
    page.page.click("#transact")
    page.until(lambda: page.page.locator("#queue pre").all_text_contents() == ["OK, length 1", "OK, length 2", '"12"'],
               "a transaction answers one by one")
    equal(members[0].v1("kv/get", {"key": "t"}).json(),
          {"value": {"data": "12"}, "revision": revision + 1, "created": revision + 1, "version": 1})
    page.page.click("#clear")
    page.command("set", "never", "x")
    page.command("append", "l", "x")
    page.page.click("#transact")
    page.until(lambda: page.page.locator("#queue pre").count() == 2, "a transaction that cannot be done answers, too")
    true(all("holds a list" in answer for answer in page.page.locator("#queue pre").all_text_contents()), "each line says why")
    true("value" not in members[0].v1("kv/get", {"key": "never"}).json(), "all of it, or nothing")


def test_the_logs_stand_side_by_side(page, members):
    page.view("log")
    leader = members[leader_of(members)]
    leader.v1("kv/transact", {"operations": [{"set": {"key": "a", "value": {"data": "x"}}}, {"append": {"key": "m", "suffix": "x"}}]})
    last = leader.get("/v1/cluster/status").json()["last_log_index"]
    for name in ["n1", "n2", "n3"]:
        page.until(lambda name=name: page.page.locator(f"[data-entry={name}-{last}]:not(.open)").count() == 1,
                   f"{name} has committed {last}")
    page.page.locator(f"[data-entry=n3-{last}]").click()
    page.until(lambda: "append m x" in page.text("#entry"), "an entry opens")


def test_time_goes_back_and_forth(page, members):
    page.view("cluster")
    members[0].v1("kv/set", {"key": "before", "value": {"data": "x"}})
    before = wait_until_shown(page, members)
    page.page.click("#pause")
    members[0].v1("kv/set", {"key": "after", "value": {"data": "x"}})
    page.until(lambda: "s ago" in page.text("#shown"), "it says that it shows then")
    page.page.wait_for_timeout(1_000)
    equal(page.logs(), [before] * 3)
    page.page.evaluate("() => { const m = document.querySelector('#moment'); m.value = 0; m.dispatchEvent(new Event('input')); }")
    page.until(lambda: max(page.logs(), default=0) < before, lambda: f"long ago the logs were shorter: {page.logs()}, then {before}")
    page.page.select_option("#speed", "0.25")
    page.page.click("#pause")
    shown = page.text("#shown").split(",")[0]
    page.until(lambda: page.text("#shown").split(",")[0] != shown, "it plays")
    page.page.click("#now")
    page.until(lambda: page.logs() == [before + 1] * 3, "and now is now")
    page.until(lambda: page.text("#shown") == "Showing now", "it says so")


def test_a_member_joins_and_is_removed(page, shared):
    page.view("members")
    page.until(lambda: page.page.locator("#configuration tbody tr").count() == 3, "three members")
    newcomer, http = shared.newcomer(), free_address()
    newcomer.flags += ["--http", http]
    newcomer.start()
    page.until(lambda: page.page.locator("#configuration tbody tr").count() == 4, "the fourth is there")
    row = page.page.locator("#configuration tbody tr", has_text="n4")
    page.until(lambda: "yes" in row.locator("td").nth(3).inner_text(), "and votes")
    row.get_by_role("button").click()
    page.answer("Remove")
    page.until(lambda: page.page.locator("#configuration tbody tr").count() == 3, "and is gone")
    page.until(lambda: "Done" in page.text("#members-note"), "the page says so")
    shared.members.pop().stop()
    nobody = free_address()
    page.page.fill("#add-member [name=name]", "n9")
    page.page.fill("#add-member [name=address]", nobody)
    page.page.click("#add-member button")
    page.until(lambda: f"no member answers at {nobody}" in page.text("#members-note"), "nobody is there to be added")
    # A newcomer refuses the page until the members have told it where they serve theirs; the page asks again.
    page.errors[:] = [text for text in page.errors if f"'http://{http}/" not in text]


def test_an_address_that_names_no_view_shows_the_cluster(page):
    for name in ["constructor", "__proto__", "toString", "nothing", "%"]:
        page.page.evaluate("(name) => { location.hash = name; }", name)
        page.until(lambda: page.page.locator("#view-cluster").is_visible(), f"#{name} shows the cluster")
        page.page.reload()
        page.until(lambda: len(page.roles()) == 3, "and so it does when the page is opened there")


def test_it_works_with_the_keyboard_alone(page):
    page.page.keyboard.press("Tab")
    for view in ["log", "keys", "console", "cluster"]:
        page.page.focus(f"nav a[href='#{view}']")
        page.page.keyboard.press("Enter")
        page.until(lambda view=view: page.page.locator(f"#view-{view}").is_visible(), f"{view} is shown")
    page.page.focus("#pause")
    page.page.keyboard.press("Space")
    page.until(lambda: "s ago" in page.text("#shown"), "paused")
    page.page.focus("#now")
    page.page.keyboard.press("Enter")
    page.until(lambda: page.text("#shown") == "Showing now", "now again")


def test_it_follows_the_cluster_when_its_own_member_is_killed(page, shared, members):
    answers = []

    def own_member_leads():
        if page.roles().get("n1") == "★ leader":
            return True
        leader = leader_of(members)
        if leader != 0:
            answers.append(members[leader].v1("cluster/transfer-leadership", {"name": "n1"}).json())
        return False
    page.until(own_member_leads, lambda: f"the page's own member leads: {page.roles()}, {leader_of(members)}, {answers[-5:]}")
    shared[0].kill()
    rest = members[1:]
    elected = 1 + leader_of(rest)
    page.until(lambda: page.roles().get(f"n{elected + 1}") == "★ leader", "the new leader is shown")
    page.until(lambda: page.roles().get("n1") == "unreachable", "the dead one is grey")
    page.until(lambda: "2 of 3 members responding" in page.text("#summary"), lambda: page.text("#summary"))
    page.view("keys")
    page.page.fill("#key-form [name=key]", "still")
    page.page.click("#key-form [value=set]")
    page.until(lambda: "Saved at revision" in page.text("#key-note"), "the page still writes, through another member")
    page.view("cluster")
    shared.start()
    page.until(lambda: page.roles().get("n1") == "follower", "it comes back")

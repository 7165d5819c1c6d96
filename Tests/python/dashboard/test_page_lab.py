"""The page's laboratory on members that `swiftwater up` started: processes, and members dragged apart."""

import os
import signal

import pytest
from dashboard_page import SCREENSHOTS, open_page, photograph
from expect import equal, true
from rig import Rig
from up import Up

pytestmark = pytest.mark.suite(slow=True, seconds=70)

# Every side on which n5 stands from now on, in order.
WATCH_N5 = """() => {
  const look = () => document.querySelector('[data-member=n5]').closest('[data-side]').dataset.side;
  window.sidesOfN5 = [look()];
  new MutationObserver(() => { if (look() !== window.sidesOfN5.at(-1)) window.sidesOfN5.push(look()); })
    .observe(document.querySelector('#field'), { childList: true, subtree: true });
}"""

# Keeps answers about faults from the page until `release()`. They have arrived whole, so the page's timeout cannot end them.
HOLD_ANSWERS = """() => {
  const real = window.fetch;
  const released = new Promise((resolve) => { window.release = () => { window.fetch = real; resolve(); }; });
  window.fetch = async (url, request) => {
    const answer = await real(url, request);
    if (!url.endsWith('/fault/list')) return answer;
    const body = await answer.text();
    window.isHolding = true;
    await released;
    return new Response(body, answer);
  };
}"""


@pytest.fixture(scope="module")
def up():
    with Rig() as rig:
        yield Up(rig, nodes=5).start()


@pytest.fixture
def cluster(up):
    return up.mend()


@pytest.fixture
def page(request, browser, cluster):
    with open_page(browser, cluster.dashboard(), request) as page:
        page.view("lab")
        page.until(lambda: "Fault injection is enabled" in page.text("#lab-note"), "the switch is on")
        page.until(lambda: page.page.locator("#field .token").count() == 5, "five tokens")
        page.until(lambda: "all 5" in page.text("#summary"), "all members respond")
        yield page


def side(page, name):
    return page.page.evaluate("(name) => document.querySelector(`[data-member=${name}]`).closest('[data-side]').dataset.side", name)


def middle(page, selector):
    box = page.page.locator(selector).bounding_box()
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


def cut_off_from(cluster, name):
    """Whom this member says that it neither tells nor hears anything."""
    states = {member["name"]: member for member in cluster.lab("show")["members"]}
    return sorted(link["peer"] for link in states[name]["links"] if link["drop_to"] and link["drop_from"])


def others(cluster, *names):
    return [name for name in cluster.names if name not in names]


def test_members_dragged_apart_by_mouse_hear_nothing_of_each_other(page, cluster):
    page.page.mouse.move(*middle(page, "[data-member=n4]"))
    page.page.mouse.down()
    page.page.mouse.move(*middle(page, "[data-side=B]"), steps=8)
    true(page.page.locator("[data-side=B].target").count() == 1, "where it would fall is shown")
    page.page.mouse.up()
    page.until(lambda: cut_off_from(cluster, "n4") == others(cluster, "n4"), "n4 is alone")
    equal(side(page, "n4"), "B")
    equal(cut_off_from(cluster, "n1"), ["n4"])
    # Dropped where no side is, it stays where it was.
    page.page.mouse.move(*middle(page, "[data-member=n5]"))
    page.page.mouse.down()
    page.page.mouse.move(5, 5, steps=8)
    page.page.mouse.up()
    equal(side(page, "n5"), "A")
    # A click sends it across.
    page.page.click("[data-member=n5]")
    page.until(lambda: cut_off_from(cluster, "n5") == ["n1", "n2", "n3"], "n5 has joined n4")
    equal(cut_off_from(cluster, "n4"), ["n1", "n2", "n3"])


def test_the_keyboard_brings_them_together_again(page, cluster):
    cluster.lab("partition", "n1,n2,n3", "/", "n4,n5")
    page.until(lambda: side(page, "n4") == side(page, "n5") == "B", "they stand apart")
    for name in ["n4", "n5"]:
        page.page.focus(f"[data-member={name}]")
        page.page.keyboard.press("ArrowLeft")
        equal(page.page.evaluate("() => document.activeElement.dataset.member"), name)
    page.until(lambda: all(cut_off_from(cluster, name) == [] for name in cluster.names), "all links are whole")
    # While nobody answers nothing can be moved, and the keyboard stays where it was.
    processes = cluster.process_ids().values()
    try:
        for process in processes:
            os.kill(process, signal.SIGSTOP)
        page.until(lambda: "No member is responding" in page.text("#lab-note"), "silence is told")
        page.page.keyboard.press("Enter")
        equal(side(page, "n5"), "A")
    finally:
        for process in processes:
            os.kill(process, signal.SIGCONT)
    page.until(lambda: "Fault injection is enabled" in page.text("#lab-note"), "they answer again")
    equal(page.page.evaluate("() => document.activeElement.dataset.member"), "n5")
    page.page.keyboard.press("Enter")
    page.until(lambda: cut_off_from(cluster, "n5") == others(cluster, "n5"), "Enter sends it across")
    page.until(lambda: "on side B" in page.page.get_attribute("[data-member=n5]", "aria-label"), "and a screen reader hears of it")
    page.page.click("#heal")
    page.until(lambda: side(page, "n5") == "A" and cut_off_from(cluster, "n5") == [], "healed")


def test_a_token_stays_where_it_was_put_whatever_older_answers_say(page, cluster):
    # A look at the members that is under way while a token is moved: its answers are held back until the order is done.
    page.page.evaluate(HOLD_ANSWERS)
    try:
        page.page.wait_for_function("() => window.isHolding")
        page.page.press("[data-member=n5]", "ArrowRight")
        page.until(lambda: cut_off_from(cluster, "n5") == others(cluster, "n5"), "n5 is alone")
        page.page.evaluate(WATCH_N5)
    finally:
        page.page.evaluate("() => window.release()")
    page.page.wait_for_timeout(1_500)
    equal(page.page.evaluate("() => window.sidesOfN5"), ["B"])
    # The first member, too, and side B may hold all: a cut has no sides of its own.
    for name, sides in [("n1", ["B", "A", "A", "A", "B"]), ("n5", ["B", "A", "A", "A", "A"])]:
        page.page.locator(f"[data-member={name}]").press("Enter")
        page.until(lambda sides=sides: [side(page, name) for name in cluster.names] == sides, f"{name} is sent across")
    page.until(lambda: cut_off_from(cluster, "n1") == others(cluster, "n1"), "n1 is alone")
    page.page.wait_for_timeout(1_500)
    equal([side(page, name) for name in cluster.names], ["B", "A", "A", "A", "A"])
    page.page.click("#heal")
    page.until(lambda: side(page, "n1") == "A" and cut_off_from(cluster, "n1") == [], "healed")


def test_the_field_shows_what_others_have_cut(page, cluster):
    cluster.lab("partition", "n1,n2,n3", "/", "n4,n5")
    page.until(lambda: [side(page, name) for name in cluster.names] == ["A", "A", "A", "B", "B"], "as the terminal made it")
    cluster.lab("heal")
    page.until(lambda: [side(page, name) for name in cluster.names] == ["A"] * 5, "and healed")


def press(page, name, button):
    page.page.locator("#lab-ring").get_by_role("button", name=name).click()
    page.until(lambda: page.text("#one h2") == name, f"{name} is chosen")
    page.page.locator("#one").get_by_role("button", name=button, exact=True).click()


def on_the_ring(page, name):
    return page.page.locator(f"#lab-ring [aria-label={name}] text").all_text_contents()


def test_a_member_is_stopped_and_started_from_the_ring(page, cluster):
    old = cluster.leader()
    number, term = cluster.process_ids()[old], cluster.status()[old]["term"]
    press(page, old, "Stop")
    page.until(lambda: on_the_ring(page, old) == [old, f"term {term}", "stopped"], lambda: on_the_ring(page, old))
    true(cluster.leader() != old, "another leads")
    page.until(lambda: f"{cluster.leader()} becomes leader" in page.text("#lab-events"), "the election is told beside the button")
    page.view("cluster")
    page.until(lambda: page.roles().get(old) == "unreachable", "the cluster's view shows it")
    true("no data" not in page.page.text_content("#ring"), "a stopped member keeps its last term")
    page.view("lab")
    press(page, old, "Start")
    page.until(lambda: page.text("#process") == f"running, PID {cluster.process_ids().get(old)}", "it runs")
    true(cluster.process_ids()[old] != number, "as another process")
    page.until(lambda: cluster.status()[old].get("role") == "follower", "and follows")


def test_a_frozen_member_goes_on(page, cluster):
    name = others(cluster, cluster.leader())[0]
    press(page, name, "Freeze")
    page.until(lambda: "frozen" in on_the_ring(page, name), "it is frozen")
    press(page, name, "Resume")
    page.until(lambda: page.text("#process").startswith("running"), "it goes on")
    page.until(lambda: cluster.status()[name].get("role") == "follower", "and follows")


def test_a_member_is_timed_out_and_loses_a_message_by_keyboard(page, cluster):
    name = others(cluster, cluster.leader())[-1]
    page.page.press(f"#lab-ring [aria-label={name}]", "Enter")
    page.until(lambda: page.text("#one h2") == name, f"{name} is chosen")
    page.page.get_by_role("button", name="Time out", exact=True).press("Enter")
    page.until(lambda: f"{name} has no leader and starts a pre-vote" in page.text("#lab-events"), "its timer runs out")
    page.page.select_option("#one select", "TimeoutNow")
    page.page.get_by_role("button", name="Drop the next one").press("Enter")
    page.until(lambda: f"{name} drops its next 1 TimeoutNow" in page.text("#cuts"), "the order is listed")


def test_the_labs_own_faults_are_named_as_such(page, cluster):
    name = others(cluster, cluster.leader())[-1]
    cluster.lab("drop", "--from", name, "--count", "999981", "TimeoutNow")
    page.until(lambda: f"{name} drops every TimeoutNow" in page.text("#cuts"), lambda: page.text("#cuts"))
    cluster.lab("partition", ",".join(others(cluster, name)), "/", name)
    page.until(lambda: page.text("#advice").startswith("The lab has cut links"), lambda: page.text("#health"))
    page.page.click("#heal")
    page.until(lambda: "Reads and writes work" in page.text("#advice"), lambda: page.text("#health"))


def test_the_last_member_that_runs_is_not_stopped_from_here(page, cluster):
    for name in cluster.names[1:]:
        cluster.of_process("stop", name)
    page.until(lambda: page.page.text_content("#lab-ring").count("stopped") == 4, "four are gone")
    page.until(page.page.locator("#one [value=stop]").is_disabled, "the fifth cannot be stopped")
    equal(page.text("#one h2"), "n1")
    page.page.click("#heal")
    page.until(lambda: "all 5" in page.text("#summary"), "healing starts the others")


def test_a_finger_drags_and_taps(browser, cluster):
    page = browser.new_context(viewport={"width": 390, "height": 844}, has_touch=True, is_mobile=True).new_page()
    page.goto(cluster.dashboard())
    page.tap("nav a[href='#lab']")
    page.wait_for_function("() => document.querySelectorAll('#field .token').length === 5")
    page.wait_for_function("() => document.querySelector('#lab-note').textContent.includes('Fault injection is enabled')")
    # A finger that drags: as Chromium itself makes pointer events of it.
    session = page.context.new_cdp_session(page)
    page.locator("#field").scroll_into_view_if_needed()

    def centre(selector):
        box = page.locator(selector).bounding_box()
        return {"x": box["x"] + box["width"] / 2, "y": box["y"] + box["height"] / 2}
    start, end = centre("[data-member=n2]"), centre("[data-side=B]")
    session.send("Input.dispatchTouchEvent", {"type": "touchStart", "touchPoints": [start]})
    for step in range(1, 9):
        point = {axis: start[axis] + (end[axis] - start[axis]) * step / 8 for axis in ("x", "y")}
        session.send("Input.dispatchTouchEvent", {"type": "touchMove", "touchPoints": [point]})
    session.send("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})
    page.wait_for_function("() => document.querySelector('[data-side=B] [data-member=n2]')")
    page.wait_for_function("() => document.querySelectorAll('#cuts li').length === 4")
    equal(cut_off_from(cluster, "n2"), others(cluster, "n2"))
    page.screenshot(path=SCREENSHOTS / "lab-phone-apart.png")
    page.tap("[data-member=n2]")
    page.wait_for_function("() => document.querySelector('[data-side=A] [data-member=n2]')")
    page.wait_for_function("() => document.querySelector('#cuts').textContent.includes('All links are up')")
    page.close()


def test_a_partition_fits_a_desktop_and_a_phone_light_and_dark(page, cluster):
    cluster.lab("partition", "n1,n2,n3", "/", "n4,n5")
    page.view("lab")
    page.until(lambda: page.page.locator("#cuts li").count() == 6 and "n4 and n5 are cut off" in page.text("#summary"),
               lambda: page.text("#summary"))
    photograph(page, ["lab", "cluster"], SCREENSHOTS / "partitioned")

"""A student goes through the Lab's experiments on members that `swiftwater up` started."""

import pytest
from dashboard_page import OUT_OF_REACH, SCREENS, SCREENSHOTS, open_page
from rig import Rig
from up import Up

pytestmark = pytest.mark.suite(slow=True, seconds=240, heavy=True)

LAPTOP = {"width": 1366, "height": 768}
# For each step of each experiment, words from the report of what it promised.
REPORTS = {
    "Can there be two leaders?": ["Nobody starts an election", "was last heard as the leader", "steps down"],
    "Stop the leader, write, then restart it": ["wins term", "acknowledges “green”", "gives “green”"],
    "Stop members until the majority is lost": ["acknowledges “yellow”", "refuses “red”", "gives “yellow”"],
    "Partition with the leader in the majority": ["Nobody starts an election", "refuses “red”", "still leads"],
    "Partition with the leader in the minority": ["steps down", "acknowledges “purple”", "gives “purple”"],
    "Isolate a leader with an uncommitted entry": ["has “red” in entry", "acknowledges “orange”", "truncates uncommitted entries"],
    "Force a split vote": ["nobody wins it", "wins term", "the log up to entry"],
}
# The parts of the Lab that the window, or a panel around them, cuts off.
CUT_OFF = """() => [...document.querySelectorAll(`#view-lab :is(#lab-ring, #lab-logs tbody th, #lab-events, #one button, .token, .act)`)]
  .filter((node) => node.checkVisibility()).filter((node) => {
    const { top, bottom } = node.getBoundingClientRect(), frame = node.closest('.scroll, #one, .panel').getBoundingClientRect();
    return top < frame.top || bottom > Math.min(frame.bottom + 1, document.querySelector('#time').getBoundingClientRect().top);
  }).map((node) => node.outerHTML.slice(0, 80))"""


@pytest.fixture(scope="module", params=[5, 3])
def up(request):
    with Rig() as rig:
        yield Up(rig, nodes=request.param).start()


@pytest.fixture
def page(request, browser, up):
    with open_page(browser, up.mend().dashboard(), request) as page:
        page.page.set_viewport_size(LAPTOP)
        page.view("lab")
        page.until(lambda: f"all {len(up.names)}" in page.text("#summary"), "all members respond")
        yield page


def choose(page, title):
    experiment = page.page.locator("details", has=page.page.locator("summary", has_text=title))
    if experiment.get_attribute("open") is None:
        experiment.locator("summary").click()
    return experiment


def take_step(page, experiment, place):
    """Returns the step's report."""
    step = experiment.locator("li").nth(place)
    assert step.inner_text().startswith("Expect: ")
    step.get_by_role("button").click()
    report = step.locator(".result").inner_text()
    assert step.locator(".badge").inner_text() == "as expected", report
    return report


def photograph(page, name):
    for screen, size in ("phone", SCREENS["phone"]), ("laptop", LAPTOP):
        page.page.set_viewport_size(size)
        for scheme in "dark", "light":
            page.page.emulate_media(color_scheme=scheme)
            page.page.screenshot(path=SCREENSHOTS / f"experiments/{name}-{screen}-{scheme}.png", full_page=True)
        assert page.page.evaluate(OUT_OF_REACH) == []


def is_whole(up):
    shown = up.of_process("show")
    return all(each["state"] == "running" for each in shown["processes"]) and not any(
        member.get("links") or member.get("drops") for member in shown["members"])


@pytest.mark.parametrize("title", REPORTS)
def test_each_step_reports_what_it_promised_on_one_screen(page, up, title):
    """Five members get a slow reader, and three an impatient one."""
    assert page.page.locator("#experiments summary").all_inner_texts() == list(REPORTS)
    experiment = choose(page, title)
    for place, words in enumerate(REPORTS[title]):
        assert words in take_step(page, experiment, place)
        if len(up.names) == 5:
            page.page.wait_for_timeout(3_000)
            assert page.page.evaluate(CUT_OFF) == []
            assert page.page.evaluate("() => document.documentElement.scrollHeight") == LAPTOP["height"]
            assert page.page.locator("#lab-logs tbody tr").count() == 5
            photograph(page, f"{list(REPORTS).index(title) + 1}-{place + 1}")
    assert experiment.get_by_role("button", name="Start over").is_visible() and is_whole(up)


@pytest.mark.parametrize("title, leave", [
    ("Stop the leader, write", lambda page: choose(page, "Force a split vote")),
    ("Force a split vote", lambda page: page.page.click("#experiments [open] summary")),
    ("Stop members until", lambda page: page.page.goto("about:blank")),
    ("leader in the minority", lambda page: page.page.reload())], ids=["another", "closed", "away", "reloaded"])
def test_leaving_an_experiment_heals_the_cluster(page, up, title, leave):
    take_step(page, choose(page, title), 0)
    assert not is_whole(up)
    leave(page)
    page.until(lambda: is_whole(up), lambda: up.of_process("show"))


def test_a_step_is_replayed_slowly_up_to_its_end(page, up):
    old = up.leader()

    def role():
        return page.page.text_content(f"#lab-ring [aria-label={old}] .role")
    # A replay begins 400 ms before its step. The page must have known the leader by then.
    page.until(lambda: role() == "★ leader", role)
    page.page.wait_for_timeout(500)
    experiment = choose(page, "Stop the leader, write")
    for place in range(3):
        take_step(page, experiment, place)
    experiment.get_by_role("button", name="Replay").first.click()
    assert page.page.input_value("#speed") == "0.25"
    page.until(lambda: page.text("#pause") == "Play", "the replay ends by itself")
    page.until(lambda: role() == "stopped" and page.page.input_value("#moment") == "1000", role)
    page.page.fill("#moment", "0")
    page.until(lambda: role() == "★ leader", role)
    page.page.click("#now")
    page.until(lambda: role() == "follower", role)

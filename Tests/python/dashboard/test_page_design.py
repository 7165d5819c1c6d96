"""What a program can check of the dashboard's design, and screenshots for the rest."""

import re

from dashboard_page import choose, photograph
from expect import equal, true

VIEWS = ["cluster", "top", "log", "keys", "leases", "queues", "console", "lab", "members", "users"]


def test_charts_have_axes_units_percentiles_and_a_readout(page, members):
    equal(page.page.locator(".chart h3").all_text_contents(), ["Requests", "Request latency", "Commit latency", "Disk sync latency"])
    rates, *latencies = page.page.locator(".chart").all()

    def reads(chart, pattern):
        members[0].v1("kv/set", {"key": "load", "value": {"data": "x"}})
        return re.fullmatch(pattern, chart.locator("figcaption").text_content())
    page.until(lambda: reads(rates, r"writes [1-9][\d.]*/sreads [\d.]+/sfailures [\d.]+/s"), rates.inner_text)
    for chart in latencies:
        page.until(lambda chart=chart: reads(chart, r"(p(50|95|99) [\d.]+ m?s){3}"), chart.inner_text)
        true(re.fullmatch(r"0( [\d.]+ m?s){2,}( \d\d:\d\d:\d\d){2,}", " ".join(chart.locator("text").all_text_contents())),
             "both axes have units")
    rates.locator("svg").hover()
    page.until(lambda: latencies[0].locator("time").inner_text().startswith("at "), "all charts read out the moment under the pointer")


def test_percentiles_are_interpolated_within_their_bucket(page):
    equal(page.page.evaluate("""async () => {
      const { percentile } = await import('./load.js');
      return [...[25, 70, 99].map((percent) => percentile(new Map([[10, 90], [2, 50], [Infinity, 100]]), percent)),
        percentile(new Map([[Infinity, 0]]), 50)];
    }"""), [1, 6, 10, None])


def test_members_stand_in_order(page):
    for view, table in [("cluster", "members"), ("log", "logs"), ("members", "configuration")]:
        page.view(view)
        names = page.page.locator(f"#{table} tbody th").all_text_contents
        page.until(lambda names=names: [name.strip("★ ") for name in names()] == ["n1", "n2", "n3"], names)


def test_dangerous_buttons_are_quiet_until_they_are_pointed_at(page):
    page.view("keys")
    button = page.page.locator("#key-form [value=delete]")

    def is_red():
        colours = button.evaluate("(node) => ['color', 'backgroundColor']"
                                  ".map((name) => getComputedStyle(node)[name].match(/\\d+/g).map(Number))")
        return any(red > 2 * green for red, green, *_ in colours)
    true(not is_red(), "Delete is red at rest")
    button.hover()
    page.until(is_red, "Delete turns red")


def test_the_time_bar_stands_only_where_it_works(page):
    for view in VIEWS:
        page.view(view)
        page.page.wait_for_selector(f"#view-{view}")
        equal((view, page.page.is_visible("#time")), (view, view in ("cluster", "log", "keys", "lab")))


def test_each_view_fits_a_desktop_and_a_phone_light_and_dark(page, members):
    for value in ["one line\nand another", f"one line\nand a {'long ' * 20}one\n{'-' * 200}"]:
        members[0].v1("kv/set", {"key": "past", "value": {"data": value}, "ttl_ms": 600_000})
    choose(page, "past")
    page.until(page.page.locator("#lease").is_visible, "the key has a lease")
    page.view("console")
    page.command("get", "past")
    page.page.click("#submit")
    photograph(page, VIEWS)

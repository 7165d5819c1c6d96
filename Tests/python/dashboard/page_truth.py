"""The dashboard never says what is not true. `page.py` runs these checks."""

import contextlib
import re
import signal

from checks_http import wait_until_ready
from checks_http_quorum import leader_of
from expect import equal, true

# Notes what each frame shows from now on.
FILM = """() => {
  const film = window.film = [];
  const texts = (selector) => [...document.querySelectorAll(selector)].map((node) => node.textContent);
  (function shoot() {
    if (window.film !== film) return;
    film.push({ summary: texts('#summary')[0], roles: texts('#members tbody td:nth-child(2)'), ring: texts('#ring')[0], flights: texts('.flight[visibility=visible]') });
    requestAnimationFrame(shoot);
  })();
}"""


def film(page):
    """The frames since FILM, and half a second more."""
    page.page.wait_for_timeout(500)
    return page.page.evaluate("() => { const { film } = window; window.film = null; return film; }")


def healthy(page, members):
    """Waits until all is well; gives the leader's place."""
    wait_until_ready(members)
    page.view("cluster")
    page.until(lambda: re.match(f"n{leader_of(members) + 1} leads.*all 3", page.text("#summary")), lambda: page.text("#summary"), 20)
    return leader_of(members)


def shows(page, tone, *phrases):
    banner = page.page.locator(f"#health[data-tone={tone}]")
    page.until(lambda: all(phrase in "".join(banner.all_text_contents()) for phrase in phrases), lambda: f"{phrases}: {page.text('#summary')}", 20)


@contextlib.contextmanager
def signalled(cluster, places, sign=signal.SIGKILL):
    for place in places:
        cluster.processes[place].send_signal(sign)
    try:
        yield
    finally:
        for place in places:
            cluster.processes[place].kill()
            cluster.processes[place].wait()
            cluster.restart(place)


@contextlib.contextmanager
def cut_off(cluster, members, places):
    cluster.cut_off(members, places)
    try:
        yield
    finally:
        cluster.cut_off(members, [])


def check_no_frame_shows_two_leaders_or_all_members_after_the_leader_is_killed_or_frozen(page, cluster, members):
    for sign in [signal.SIGKILL, signal.SIGSTOP]:
        old = healthy(page, members)
        page.page.evaluate(FILM)
        with signalled(cluster, [old], sign):
            page.until(lambda: re.match(r"n\d leads.*2 of 3", page.text("#summary")), "another leads")
            for frame in film(page):
                true(frame["roles"].count("★ leader") <= 1 and frame["ring"].count("★") <= 1, f"two leaders: {frame}")
                true("all 3" not in frame["summary"] or frame["summary"].startswith(f"n{old + 1} leads"), frame["summary"])
            shows(page, "warn", "Degraded", f"n{old + 1} is unreachable", "Reads and writes work")


def nothing_flies_to_or_from(page, name):
    page.page.evaluate(FILM)
    page.until(lambda: page.page.evaluate("() => window.film.some(({ flights }) => flights.length)"), "messages fly between the others")
    equal({flight for frame in film(page) for flight in frame["flights"] if name in flight}, set())


def check_nothing_flies_into_a_dead_member(page, cluster, members):
    dead = (healthy(page, members) + 1) % 3
    with signalled(cluster, [dead]):
        page.until(lambda: page.roles()[f"n{dead + 1}"] == "unreachable", "it is shown as dead")
        nothing_flies_to_or_from(page, f"n{dead + 1}")
        page.until(lambda: f"n{dead + 1} stops responding" in " ".join(page.page.locator("#happened li").all_text_contents()[:5]), "its death is told")


def check_nothing_flies_through_a_cut_link(page, cluster, members):
    name = f"n{(old := healthy(page, members)) + 1}"
    with cut_off(cluster, members, [old]):
        page.until(lambda: page.roles()[name] == "cut off", page.roles)
        nothing_flies_to_or_from(page, name)


def check_a_partition_is_unmistakable_and_stays_in_the_past(page, cluster, members):
    healthy(page, members)
    with cut_off(cluster, members, [0]):
        shows(page, "warn", "Partitioned", "n1 is cut off", "work through n2 and n3", "only local reads")
        page.until(lambda: page.page.locator("#ring .cutlink").count() == 2, "both links are drawn as cut")
        page.view("keys")
        page.page.fill("#key-form [name=key]", "written by a page of the minority's")
        page.page.click("#key-form [value=set]")
        page.until(lambda: "Saved at" in page.text("#key-note"), "the page writes through the majority")
        page.view("cluster")
        page.page.click("#pause")
    wait_until_ready(members)
    shows(page, "warn", "Partitioned")
    equal(page.page.locator("#ring .cutlink").count(), 2)
    page.page.click("#now")
    shows(page, "good", "Healthy")


def check_a_lost_majority_is_unmistakable(page, cluster, members):
    leader = healthy(page, members)
    with signalled(cluster, [place for place in range(3) if place != leader]):
        shows(page, "bad", "No majority", "1 of 3", "Writes and consistent reads fail", "Local reads still work")
        true("★ leader" not in page.roles().values(), "nobody leads without a majority")
    healthy(page, members)
    with cut_off(cluster, members, [0, 1]):
        shows(page, "bad", "No majority")
        page.page.click("#pause")
        page.view("keys")
        page.until(lambda: "as of revision" in page.text("#keys-note"), "the past can be read without a majority")
        page.page.click("#now")


def check_repeated_events_are_folded(page, cluster, members):
    apart = (healthy(page, members) + 1) % 3
    with cut_off(cluster, members, [apart]):
        def newest():
            return page.page.locator("#happened li").all_text_contents()[:3]
        page.until(lambda: any(re.search(f"n{apart + 1} has no leader.* [3-9] times", row) for row in newest()), newest)


def check_members_that_only_the_browser_cannot_reach_are_not_declared_dead(page, cluster, members):
    leader = healthy(page, members)
    own = cluster.http[(leader + 1) % 3]
    page.page.route(lambda url: own not in url, lambda route: route.abort())
    try:
        page.page.goto(f"http://{own}/")
        shows(page, "idle", "Partial view", f"n{leader + 1} leads", "This browser cannot reach")
    finally:
        page.page.unroute_all()
        page.page.goto(cluster.dashboard())

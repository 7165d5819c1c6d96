"""A page that opens after an outage shows what happened, and the same verdict as the command line."""

import httpx
import pytest
from dashboard_page import Page, open_page
from expect import eventually

pytestmark = pytest.mark.cluster(failover=True)


def shows_the_verdict(page, cluster, member, title):
    def agrees():
        told = cluster.json("status", at=[member])["health"]
        # The command line also reaches the other members, so it may quote one of them.
        has_reason = "belongs to cluster" in page.text("#summary") if told["rival"] else page.text("#summary") == told["reason"]
        return has_reason and page.text("#health h2") == told["title"] == title and page.text("#advice") == told["advice"]
    page.until(agrees, lambda: page.text("#health"))


def test_the_page_opens_with_earlier_events_and_load(request, browser, cluster):
    (old := cluster.leader()).kill()
    member = cluster.leader()
    cluster.cli("--timeout", "60s", input="set k v\n" * 50, at=[member])

    def samples():
        return httpx.get(f"http://{member.endpoint}/v1/cluster/samples", timeout=60).json()["samples"]
    eventually(lambda: all(total >= 50 for total in (sum(each["writes"] for each in samples()),
                                                     sum(sum(each["request"]) for each in samples()))), "the writes are sampled")
    with open_page(browser, f"http://{member.endpoint}/", request) as page:
        for words in f"{member.name} becomes leader in term", f"loses its connection to {old.name}", "starts with version":
            page.until(lambda words=words: words in page.text("#happened"), words)
        page.page.get_by_text("1 h", exact=True).click()
        # Nobody has asked for a key since the page opened.
        page.until(page.page.locator(".chart", has_text="Request latency").locator("circle, polyline").count, "the chart has the writes")
        shows_the_verdict(page, cluster, member, "Degraded")


def test_an_outage_shows_as_failures_and_shade_both_live_and_remembered(request, browser, cluster):
    member, *others = cluster.members
    address = f"http://{member.endpoint}"

    def fail_to_write():
        return httpx.post(f"{address}/v1/kv/set", json={"key": "k", "value": {"data": "v"}}, timeout=60).status_code == 503

    def shows_the_outage(page):
        """Returns whether the chart of requests has failures above zero, and no writes."""
        chart = page.page.locator(".chart").first
        heights = chart.evaluate("""(chart) => [0, 2].map((place) => [...chart.querySelectorAll(`svg .series-${place} > *`)]
            .flatMap((node) => (node.points ? [...node.points].map(({ y }) => y) : node.cy ? [node.cy.baseVal.value] : [])))""")
        zero = chart.locator("text.y").first.evaluate("(node) => node.y.baseVal[0].value")
        assert all(abs(height - zero) < 0.1 for height in heights[0]), "the chart shows writes"
        return any(height < zero - 1 for height in heights[1]) and chart.locator("rect.down").count()

    with open_page(browser, address, request) as live:
        live.until(lambda: "all 3" in live.text("#summary"), "the page hears all")
        others[0].kill()
        live.until(live.page.locator(".chart rect.degraded").count, "the degraded period is shaded")
        others[1].kill()
        live.until(lambda: "No majority" in live.text("#health"), "the majority is lost")
        live.until(lambda: fail_to_write() and shows_the_outage(live), "the live chart shows the outage")

    def samples():
        return httpx.get(f"{address}/v1/cluster/samples", timeout=60).json()["samples"]
    results = httpx.get(f"{address}/v1/cluster/status", timeout=60).json()["results"]
    eventually(lambda: {name: sum(each[name] for each in samples()) for name in results} == results, "samples count what the status counts")
    cluster.start()
    cluster.wait_until_ready()
    with open_page(browser, address, request) as later:
        later.page.get_by_text("5 min", exact=True).first.click()
        later.until(lambda: later.page.locator(".chart text.y").count() and shows_the_outage(later), "the remembered chart shows it too")
        events = later.page.locator("#happened li")
        later.until(events.filter(has_text="finds the cluster down").count, "the outage is among the events")
        assert events.filter(has_text="loses its connection").count() == 1


def test_connections_that_come_and_go_are_one_line(page):
    rows = page.page.evaluate("""async () => {
      const { fold } = await import('./story.js');
      const told = (time, name, words, tone) => ({ time, name, words, tone, kind: words.endsWith('n3') ? 'connection' : 'health' });
      const flapping = (from) => Array.from({ length: 50 }, (_, round) => ['n1', 'n2'].flatMap((name) => [
        told(from + 4_000 * round, name, 'loses its connection to n3', 'warn'),
        told(from + 4_000 * round + 9, name, 'connects to n3', 'idle')]));
      const records = [told(0, 'n1', 'connects to n3', 'idle'), told(1, 'n1', 'finds the cluster down', 'warn')];
      return fold([records, flapping(2), flapping(1e6)].flat(2)).map(({ words, times }) => [words, times]);
    }""")
    assert rows == [["connects to n3", 1], ["finds the cluster down", 1], *[["loses its connection to n3", 200]] * 2]


def test_both_sides_of_a_split_name_their_rival(browser, cluster):
    forced, *others = cluster.members
    cluster.kill()
    forced.flags.append("--force-new-cluster")
    forced.start().wait_until_ready().stop()
    forced.flags.pop()
    for member in others:
        member.start()
    cluster.cli("--timeout", "60s", "set", "k", "old", at=others)
    forced.start().wait_until_ready()
    for member in forced, others[0]:
        with (page := Page(browser, f"http://{member.endpoint}/")).page:
            shows_the_verdict(page, cluster, member, "Rival cluster")
        assert "rival" in cluster.cli("health", at=[member], status=2)
        assert "\nswiftwater_rival_cluster 1\n" in httpx.get(f"http://{member.endpoint}/metrics", timeout=60).text


def test_a_member_that_wants_a_sign_in_is_not_unreachable(page, shared):
    allowed = {"Access-Control-Allow-Origin": f"http://{shared.http[0]}", "Access-Control-Allow-Credentials": "true"}
    page.page.route(lambda url: shared.http[1] in url, lambda route: route.fulfill(status=401, headers=allowed))
    page.page.reload()
    page.until(lambda: "is not signed in at n2" in page.text("#advice"), lambda: page.text("#health"))
    assert page.roles()["n2"] in ("sign-in required", "★ leader")

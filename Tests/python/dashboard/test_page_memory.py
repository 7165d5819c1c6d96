"""A page that opens after an outage shows what happened, and the same verdict as the command line."""

import httpx
import pytest
from dashboard_page import Page, open_page
from expect import eventually

pytestmark = pytest.mark.cluster(failover=True)


def shows_the_verdict(page, cluster, member, title):
    def agrees():
        told = cluster.json("status", at=[member])["health"]
        # The command line also reaches a rival's members, so it may quote another one.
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


def test_a_member_that_wants_a_sign_in_is_not_unreachable(page, shared):
    allowed = {"Access-Control-Allow-Origin": f"http://{shared.http[0]}", "Access-Control-Allow-Credentials": "true"}
    page.page.route(lambda url: shared.http[1] in url, lambda route: route.fulfill(status=401, headers=allowed))
    page.page.reload()
    page.until(lambda: "is not signed in at n2" in page.text("#advice"), lambda: page.text("#health"))
    assert page.roles()["n2"] in ("sign-in required", "★ leader")

"""The dashboard's view of work queues."""

import httpx
import pytest
from chromium_tab import confirm, open_tab
from dashboard_page import OUT_OF_REACH, SCREENS
from playwright.sync_api import expect
from test_page_on_call import relay

pytestmark = [pytest.mark.suite(seconds=10), pytest.mark.cluster(members=1)]
MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture
def tab(browser):
    with open_tab(browser) as opened:
        yield opened


def call(cluster, path, **body):
    return httpx.post(f"http://{cluster.endpoints[0]}/v1/{path}", json=body, timeout=60).raise_for_status().json()


def put(cluster, *jobs):
    call(cluster, "kv/transact", operations=[{"put_job": {"payload": ""} | job} for job in jobs])


def bury(cluster, queue, name, payload="", error="boom"):
    put(cluster, {"queue": queue, "id": name, "payload": payload})
    [job] = call(cluster, "queue/take", queue=queue, ttl_ms=600_000)["jobs"]
    call(cluster, "queue/finish", queue=queue, attempts=1, jobs=[{"name": job["name"], "token": job["token"], "error": error}])


def expect_to_fit(tab):
    for size in SCREENS["phone"], SCREENS["desktop"]:
        tab.set_viewport_size(size)
        assert (tab.evaluate(OUT_OF_REACH), tab.evaluate("document.documentElement.scrollWidth")) == ([], size["width"])


def test_jobs_are_shown_as_text_and_can_be_retried_and_cancelled(cluster, tab):
    tab.goto(f"http://{cluster.endpoints[0]}/#queues")
    expect(tab.locator("#queues-note")).to_have_text("No queue has jobs.")
    queue = f"{MARKUP}&state=dead"
    bury(cluster, queue, MARKUP, MARKUP + "x" * 2000, f"<b>{MARKUP}")
    put(cluster, {"queue": queue, "id": "busy", "payload": {"base64": "/w=="}}, {"queue": queue, "id": "later", "delay_ms": 600_000})
    call(cluster, "queue/take", queue=queue, ttl_ms=600_000)
    put(cluster, *({"queue": queue, "id": str(number)} for number in range(22)), *({"queue": f"q{number:02}"} for number in range(20)))
    expect(tab.locator("#queues tbody tr").first.locator("a")).to_have_text([queue, "22", "1", "1", "1"])
    expect_to_fit(tab)
    tab.get_by_role("button", name="Next").click()
    expect(tab.locator("#queues tbody th")).to_have_text(["q19"])
    tab.get_by_role("button", name="Previous").click()
    tab.get_by_role("link", name=queue).click()
    names = tab.locator("#jobs tbody th")
    expect(names).to_have_text([str(number) for number in range(20)])
    tab.get_by_role("button", name="Next").click()
    expect(names).to_have_text(["20", "21"])
    tab.check("#job-states [value=running]")
    expect(tab.locator("#jobs pre")).to_have_text(["base64:/w=="])
    tab.check("#job-states [value=delayed]")
    tab.get_by_role("button", name="Cancel job later").click()
    confirm(tab, "Delete job later?", "Delete")
    expect(tab.locator("#queues-note")).to_have_text("No delayed jobs.")
    tab.check("#job-states [value=dead]")
    expect(tab.locator("#jobs tbody :is(th, .n, pre)")).to_have_text([MARKUP, "1", MARKUP.ljust(1024, "x"), f"<b>{MARKUP}"])
    expect(tab.locator("#view-queues img")).to_have_count(0)
    expect_to_fit(tab)
    tab.get_by_role("link", name="Show all").click()
    assert tab.wait_for_function("document.querySelector('#key-form textarea').value").json_value().endswith("x" * 2000)
    tab.go_back()
    tab.get_by_role("button", name="Retry job").click()
    expect(tab.locator("#job-states b")).to_have_text(["23", "1", "0", "0"])


def test_a_user_of_one_prefix_sees_its_queues_through_the_read_only_relay(cluster, tab):
    for queue in "app", "app/mail", "apples":
        bury(cluster, queue, "lost")
    for line in ["user add root", "user grant root root", "role add app", "role grant app read --prefix app/", "user add ann",
                 "user grant ann app", "auth enable"]:
        cluster.cli(*line.split(), input="a long password\n")
    url = relay(cluster, "--endpoints", cluster.endpoints[0], "--user", "ann:a long password")
    tab.goto(f"{url}#queues")
    expect(tab.locator("#queues tbody th")).to_have_text(["app", "app/mail"])
    tab.locator("#queues a.bad").first.click()
    expect(tab.locator("#jobs .error pre")).to_have_text(["boom"])
    expect(tab.locator("#jobs button")).to_have_count(2)
    expect(tab.locator("#jobs button:visible")).to_have_count(0)
    tab.goto(f"{url}#queues?name=apples")
    expect(tab.locator("#queues-note")).to_contain_text("permission denied")

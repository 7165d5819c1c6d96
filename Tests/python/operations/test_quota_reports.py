"""What operators see as a store reaches its quota and is emptied: `status`, the dashboard, etcd's alarm and /health."""

import base64
import re

import httpx
import pytest
from chromium_tab import launch
from expect import equal, true
from members import Cluster
from playwright.sync_api import expect, sync_playwright

MIB = 1 << 20


class World(Cluster):
    def etcd(self, path, **body):
        return self.http.post(f"/v3/{path}", json=body).raise_for_status().json()

    def put(self, key, size):
        self.etcd("kv/put", key=base64.b64encode(key).decode(), value=base64.b64encode(bytes(size)).decode())

    def alarms(self, **body):
        # After a linearizable read, this member has applied every earlier write.
        self.etcd("kv/range", key="AA==")
        return [alarm["alarm"] for alarm in self.etcd("maintenance/alarm", **body).get("alarms", [])]

    def shows(self, condition, tone, use):
        expect(self.page.locator(f"#quota[data-tone={tone}]")).to_contain_text(use, timeout=30_000)
        expect(self.page.locator("#health h2")).to_have_text(condition, timeout=30_000)


@pytest.fixture(scope="module")
def module_world():
    with World(flags=["--quota", "10MiB", "--max-request-size", "10MiB"]) as world, sync_playwright() as playwright:
        # A refusal that waited for this timeout would fail the test.
        world.cli_flags = ["--timeout", "10m"]
        world.http = httpx.Client(base_url=f"http://{world.endpoints[0]}", timeout=60)
        world.page = launch(playwright).new_page()
        world.page.goto(f"http://{world.endpoints[0]}/")
        yield world


@pytest.fixture
def world(module_world):
    """The module's cluster, with an empty store."""
    module_world.cli("del", "--prefix", "junk/")
    return module_world


def test_a_new_cluster_has_nothing_to_finalize(world):
    equal(world.json("status")["can_finalize"], False)
    for member in world.members:
        equal(world.cli("upgrade", "finalize", at=[member]), "OK\n")
    equal(world.http.post("/v1/cluster/finalize-upgrade", json={}).json(), {})
    world.cli("upgrade", status=64)


def test_use_is_reported_against_the_quota(world):
    # Its JSON is longer than the default limit of a body.
    world.put(b"junk/1", 9 * MIB)
    equal(world.alarms(), [])
    true("9.0 MiB of 10.0 MiB (90.0%)" in world.cli("status"), "status lacks the use")
    member, status = world.json("status")["members"][0], world.etcd("maintenance/status")
    equal((member["store_bytes"] // MIB, member["quota_bytes"]), (9, 10 * MIB))
    equal((int(status["dbSize"]) // MIB, int(status["dbSizeQuota"])), (9, 10 * MIB))
    world.shows("Healthy", "warn", "9 MiB of 10 MiB quota (90%)")


@pytest.mark.main_path
def test_a_full_store_raises_the_alarm_which_ends_by_itself(world):
    world.put(b"junk/1", 9 * MIB)
    world.put(b"junk/2", MIB)
    equal((world.alarms(), world.alarms(alarm="CORRUPT")), (["NOSPACE"], []))
    true("alarm:NOSPACE" in world.etcd("maintenance/status")["errors"][0], "Status lacks the alarm")
    equal(world.http.get("/health").json(), {"health": "false", "reason": "ALARM NOSPACE"})
    equal([world.http.get(path).status_code for path in ("/health", "/health?exclude=NOSPACE", "/readyz")], [503, 200, 200])
    equal(world.http.post("/v1/kv/set", json={"key": "more", "value": {"data": "x"}}).status_code, 503)
    true("quota" in world.try_cli("set", "more", "x", status=2).stderr, "the refusal does not name the quota")
    true("(full" in world.cli("status"), "status does not say that the store is full")
    true(re.search(r'refused_total{reason="no_space"} [1-9]', world.http.get("/metrics").text), "the refusals are not counted")
    world.shows("Store full", "bad", "(100%)")

    world.cli("del", "--prefix", "junk/")
    equal((world.alarms(), world.http.get("/health").status_code), ([], 200))
    world.shows("Healthy", "good", "(0%)")

"""The laboratory's questions over HTTP: what still works when members are gone."""

import concurrent.futures

import httpx
import pytest
from expect import equal, eventually, true
from http_member import leader_of, wait_until_ready
from latency import timed

pytestmark = pytest.mark.suite(quick=True)


def test_what_one_member_acknowledged_the_others_read(members):
    for i, writer in enumerate(members):
        key = writer.key()
        equal(writer.post(f"/keys/{key}", {"type": "PUT", "value": [f"from {i}"]}).status_code, 204)
        for reader in members:
            equal(reader.get(f"/keys/{key}").json(), [f"from {i}"])


def test_leadership_is_handed_over_on_request(members):
    old = leader_of(members)
    target = (old + 1) % len(members)
    equal(members[target].v1("cluster/transfer-leadership", {"name": f"n{target + 1}"}).json()["status"], "OK")
    eventually(lambda: leader_of(members) == target, "the other leads")
    equal(members[old].v1("cluster/transfer-leadership", {}).json()["status"], "NOT_LEADER")


@pytest.mark.cluster(failover=True)
@pytest.mark.latency
def test_without_a_quorum_a_write_is_503_and_never_204(cluster):
    members = cluster.clients
    leader = leader_of(members)
    others = [i for i in range(len(members)) if i != leader]
    for i in others:
        cluster[i].kill()
    key = members[leader].key()
    requests = [lambda: members[leader].post(f"/keys/{key}", {"type": "PUT", "value": ["lost?"]}),
                lambda: members[leader].post(f"/keys/{key}", {"type": "APPEND", "value": "lost?"}),
                lambda: members[leader].get(f"/keys/{key}"),
                lambda: members[leader].v1("kv/set", {"key": key, "value": {"data": "x"}}),
                lambda: members[leader].v1("kv/get", {"key": key}),
                lambda: members[leader].v1("cluster/open-session")]
    ask = timed("503 without a quorum", 5)(lambda request: request())
    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        answers = list(pool.map(ask, requests))
        eventually(lambda: members[leader].get("/v1/cluster/status").json()["role"] != "LEADER", "the leader steps down")
        answers += pool.map(ask, requests)
    for answer in answers:
        equal(answer.status_code, 503)
        true("retry-after" in answer.headers, "it says when to try again")
    status = members[leader].get("/admin/status").json()
    equal((status["has_quorum"], status["leader"]), (False, None))
    equal(sorted(value for name, value in status.items() if name.startswith("partner_node_status")), [0, 0])
    equal(members[leader].get("/readyz").status_code, 503)
    equal(members[leader].get("/livez").status_code, 200)
    equal(members[leader].v1("kv/get", {"key": key, "consistency": "LOCAL"}).status_code, 200)
    cluster.start()
    wait_until_ready(members)


def test_a_write_during_an_election_is_applied_at_most_once(shared, members):
    leader = leader_of(members)
    rest = [member for i, member in enumerate(members) if i != leader]
    key = rest[0].key()
    acknowledged = []
    shared[leader].kill()
    for i in range(20):
        answer = rest[i % 2].post(f"/keys/{key}", {"type": "APPEND", "value": f"{i}"})
        true(answer.status_code in (204, 503), f"{answer.status_code}: {answer.text}")
        if answer.status_code == 204:
            acknowledged.append(f"{i}")
    found = rest[0].get(f"/keys/{key}").json()
    equal(len(found), len(set(found)))
    true(set(acknowledged) <= set(found), "what was acknowledged is there")
    true({f"{i}" for i in range(10, 20)} <= set(acknowledged), f"both survivors serve once they have a leader: {acknowledged}")
    shared.start()
    wait_until_ready(members)
    equal(members[leader].get(f"/keys/{key}").json(), found)


@pytest.mark.latency
def test_a_member_stops_in_time_with_idle_and_open_connections(shared, members):
    victim = (leader_of(members) + 1) % len(members)
    with httpx.stream("GET", f"http://{members[victim].address}/v1/events", timeout=60):
        members[victim].get("/livez")
        with timed("a member with open connections stops", 5):
            equal(shared[victim].stop(), 0)
        true("shutdown timed out" not in shared[victim].log(), "it waited for the connections")
    shared.start()
    wait_until_ready(members)

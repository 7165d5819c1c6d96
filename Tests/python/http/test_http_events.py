"""`/v1/events`: what a member does, told as it happens."""

import concurrent.futures
import json
import threading
import time

import pytest
from expect import equal, eventually, true
from http_member import leader_of

pytestmark = pytest.mark.suite(quick=True, io_threads=2)


class Events:
    """Reads a member's stream: what happened, and the states."""

    def __init__(self, member):
        self.request = member.client.stream("GET", "/v1/events", timeout=60)
        self.answer = self.request.__enter__()
        self.lines = self.answer.iter_lines()

    def __iter__(self):
        name, data = "message", ""
        for line in self.lines:
            if line.startswith("event: "):
                name = line.removeprefix("event: ")
            elif line.startswith("data: "):
                data = line.removeprefix("data: ")
            elif not line and data:
                yield name, json.loads(data)
                name, data = "message", ""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.request.__exit__(None, None, None)

    def until(self, wanted, seconds=60):
        """All that came up to the first that is wanted."""
        end, seen = time.monotonic() + seconds, []
        for name, data in self:
            seen.append((name, data))
            if wanted(name, data):
                return seen
            true(time.monotonic() < end, f"not within {seconds} s; the last were {seen[-5:]}")
        raise AssertionError("the stream ended")


def kind(which, **more):
    return lambda name, data: name == "message" and data["kind"] == which and all(data.get(k) == v for k, v in more.items())


def test_a_write_is_seen_on_its_way(members):
    leader = members[leader_of(members)]
    with Events(leader) as events:
        equal(events.answer.headers["content-type"], "text/event-stream")
        name, state = next(iter(events))
        equal((name, state["role"]), ("state", "LEADER"))
        leader.v1("kv/set", {"key": leader.key(), "value": {"data": "x"}})
        index = leader.get("/v1/cluster/status").json()["last_log_index"]
        seen = [data for name, data in events.until(kind("committed", index=index)) if name == "message"]
        kinds = [data["kind"] for data in seen]
        true("appended" in kinds, f"appended before committed: {kinds}")
        if "durable" not in kinds:  # Both followers synced before the leader.
            events.until(kind("durable"))
        sent = [data for data in seen if data["kind"] == "sent" and data.get("entries")]
        true({data["peer"] for data in sent} <= {"n1", "n2", "n3"} and sent, "entries go to the others, by name")
        numbers = [data["sequence"] for data in seen]
        equal(numbers, list(range(numbers[0], numbers[0] + len(numbers))))
        events.until(lambda name, data: name == "state" and all("round_trip_us" in m for m in data["members"] if "connected" in m))


def test_an_election_is_told_in_full(members):
    old = leader_of(members)
    target = (old + 1) % len(members)
    with Events(members[target]) as events:
        next(iter(events))
        equal(members[old].v1("cluster/transfer-leadership", {"name": f"n{target + 1}"}).json()["status"], "OK")
        seen = [data["kind"] for name, data in events.until(kind("became_leader")) if name == "message"]
        for wanted in ["campaign", "vote_received", "became_leader"]:
            true(wanted in seen, f"{wanted} in {seen}")


def test_under_load_what_is_frequent_is_sampled(shared, members):
    """A paused follower receives its backlog in one burst, however slow the machine is."""
    leader = leader_of(members)
    follower, stopping, began = (leader + 1) % len(members), threading.Event(), time.monotonic()

    def write():
        while not stopping.is_set():
            shared[follower].pause()
            try:
                for _ in range(50):
                    members[leader].v1("kv/set", {"key": "load", "value": {"data": "x"}}).raise_for_status()
            finally:
                shared[follower].resume()
            members[follower].v1("kv/get", {"key": "load"}).raise_for_status()

    with Events(members[follower]) as events, concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            told = sum(name == "message" for _ in range(5) for name, _ in events.until(kind("skipped")))
        finally:
            stopping.set()
    writer.result()
    # 40 frequent events in each 50 ms, and a few others.
    true(told < (20 * (time.monotonic() - began) + 1) * 45, f"{told} events were told")


def test_watchers_are_bounded_and_let_go(members):
    def opened():
        open_streams = []
        try:
            for _ in range(100):
                open_streams.append(Events(members[0]))
            statuses = [stream.answer.status_code for stream in open_streams]
            return statuses.count(200), statuses.count(429)
        finally:
            for stream in open_streams:
                stream.__exit__()
    # A watcher of the check before may not be forgotten yet.
    eventually(lambda: opened() == (96, 4), "96 may watch, and no more")

    def free():
        with Events(members[0]) as events:
            return events.answer.status_code == 200
    eventually(free, "those that left are forgotten")

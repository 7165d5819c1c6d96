"""Faults that come from the program, and take long to show. test_rules_swift.py runs these for the Swift library."""

import os
import time

import pytest
import test_client_rules
from client_drivers import Failed, built, scenario
from client_relay import Relay
from expect import eventually
from members import Cluster
from test_client_programs import NO_PROGRAM, leases
from test_client_rules import FOREVER, outlast_a_lease, sw, wait_for_queue
from wrong_clock import WrongClock

pytestmark = [pytest.mark.suite(seconds=90, slow=True, heavy=True, needs=("tsc",), setup=("typescript",)),
              pytest.mark.cluster(members=1)]
db = test_client_rules.db
ONE_THREAD = dict.fromkeys(["asyncio", "typescript"], "a block that computes stops the only event loop")


@pytest.fixture(scope="module")
def clients():
    return built("python,asyncio,cli,typescript")


@scenario(rule="Exclusion")
def test_a_cancelled_holder_keeps_its_lock_until_its_block_has_ended(me, cluster, db):
    client = me.connect()
    holder = client.hold(me.name, ttl=3, stubborn=True)
    client.call("cancel", target=holder.id)
    holder.until(event="cancelled")
    outlast_a_lease(db, me.name, ttl=4)
    assert [entry.created for entry in db.range(f"{me.name}/")] == [holder.token] and holder.is_silent
    client.call("release", target=holder.id)
    holder.ends()
    wait_for_queue(db, me.name, 0)


@scenario(rule="Exclusion", **ONE_THREAD)
def test_a_holder_that_computes_on_one_processor_keeps_its_lock(me, cluster):
    client = me.connect(prefix=["taskset", "-c", min(os.sched_getaffinity(0))])
    client.hold(me.name, ttl=3, compute=6).result()


@scenario(rule="Exclusion")
def test_a_wall_clock_that_jumps_takes_no_lock(me, cluster, db):
    with Cluster(members=1) as own:
        clock = WrongClock(own)
        holder = me.connect(env=clock.env).hold(me.name, ttl=3)
        clock.set(3600)
        outlast_a_lease(db, me.name, ttl=3)
        assert holder.is_silent
        holder.release()


@scenario(rule="Exclusion")
def test_a_response_that_comes_after_the_time_to_live_lets_nobody_enter(me, cluster, db):
    name = f"door-of-{me.name}"
    relay = Relay(cluster[0]).lose_responses_to(name)
    waiter = me.connect(relay).start("lock", name=name, ttl=3)
    wait_for_queue(db, name, 1)
    with db.lock(name) as lock:
        relay.times = 0
        relay.break_connections()
        eventually(lambda: not waiter.is_silent or db.count(f"{name}/") == 2, "the waiter queues again")
        assert waiter.is_silent
    assert waiter.until(event="held")["token"] > lock.token


@scenario(rule="Cleanup", **NO_PROGRAM)
def test_waits_that_are_cancelled_at_any_early_moment_leave_no_lease(me, cluster):
    member = me.own_member()
    client = me.connect(member)
    with sw.Client(member.endpoint) as db, db.lock("door"):
        for number in range(200):
            client.start("lock", name="door", ttl=FOREVER, cancel_after=number / 20_000 + 0.0001).ends()
        eventually(lambda: len(leases(member)) == 1, "only the holder has a lease", 10)


@pytest.mark.cluster()
@scenario(rule="Failover", cli="each command chooses a member anew; test_client_shell.py checks the shell")
def test_calls_with_short_deadlines_leave_a_frozen_member(me, cluster):
    me.together(lambda: cluster.cli("transfer-leadership", "n3"))
    calls = {me.connect(): {"op": op, "key": me.name, limit: 1} for op in ("get", "increment") for limit in ("timeout", "cancel_after")}
    for client in calls:
        client.call("increment", key=me.name)
    me.together(cluster[0].pause)
    for _ in range(12):
        for client, command in [(client, client.start(**call)) for client, call in calls.items()]:
            try:
                command.result()
                del calls[client]
            except Failed:
                pass
    assert not calls, f"twelve calls in turn stayed on the frozen member: {list(calls.values())}"


@pytest.mark.cluster()
@scenario(rule="Independence", **NO_PROGRAM)
def test_a_burst_waits_its_turn(me, cluster, db):
    client = me.connect()
    assert sorted(client.burst({"op": "increment", "key": me.name}, times=10_000)) == [*range(1, 10_001)]
    assert set(client.burst({"op": "get", "key": me.name}, times=10_000)) == {"10000"}
    # These are never gathered.
    assert len(client.burst({"op": "range", "prefix": "none"}, {"op": "get_many", "keys": ["a", "b"]}, times=1_000)) == 2_000
    assert not client.process.log(), "a warning about a healthy cluster"


@scenario(rule="Independence", **NO_PROGRAM)
def test_renewals_do_not_wait_behind_a_burst(me, cluster, db):
    member = me.own_member()
    client = me.connect(member)
    holder = client.hold("door", ttl=6)
    # The rate, and not the speed of this machine, makes the burst outlast the lease.
    cluster.cli("user", "limit", "127.0.0.1", "--requests", "20", at=[member])
    calls = [{"op": "get", "key": "k"}, {"op": "set", "key": "k", "value": ""}, {"op": "range", "prefix": "k"}]
    burst = client.start("burst", calls=calls, times=400)
    outlast_a_lease(db, me.name, ttl=8)
    assert burst.is_silent and holder.is_silent, client.process.log()
    holder.release()


@pytest.mark.cluster(failover=True)
@scenario(rule="Independence", **NO_PROGRAM)
def test_a_call_among_others_has_the_outcome_and_deadline_that_it_would_have_alone(me, cluster, db):
    db.set(me.name, "on")
    client = me.connect(cluster[0], timeout=FOREVER)
    lines = client.call("burst", calls=[{"op": "increment", "key": key} for key in (f"{me.name}/a", me.name, f"{me.name}/b")])
    assert [line.get("error") or line["result"] for line in lines] == [1, "Refused", 1]
    assert client.call("get", key=me.name) == "on"
    # The member holds back ordinary reads until it has noticed that it has no quorum.
    me.together(lambda: (cluster[1].pause(), cluster[2].pause(), time.sleep(3)))
    ordinary = {"op": "get", "key": me.name}
    lines = client.call("burst", calls=[ordinary | {"timeout": 3}, ordinary | {"timeout": 0.5}, ordinary | {"timeout": 3},
                                        ordinary | {"local": True, "cancel_after": 0.9}])
    assert [line.get("error") or line["result"] for line in lines] == ["Unavailable"] * 3 + ["on"]


@scenario(rule=None, **NO_PROGRAM)
def test_only_the_first_read_of_a_transaction_needs_a_quorum(me, cluster):
    with Cluster() as own:
        own.cli("transfer-leadership", "n3")
        keys = [f"account-{number}" for number in range(4)]
        for key in keys:
            own.cli("set", key, key)
        relay = Relay(own[0])
        relay.on_request = lambda data: b"account-1" in data and (own[1].kill(), own[2].kill())
        steps = [{"op": "get", "key": keys[0]}, {"op": "get", "key": keys[1]}, {"op": "get_many", "keys": keys[2:]}]
        assert me.connect(relay, timeout=10).call("atomically", steps=steps) == [*keys[:2], keys[2:]]
        assert own.running == [own[0]]

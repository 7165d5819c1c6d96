"""Scopes, expiry, bounds, pages, deadlines and round trips, which must agree across the libraries.

test_rules_LANGUAGE.py runs these for the other languages.
"""

import functools
import json

import pytest
import test_client_rules
from client_drivers import scenario
from client_relay import Relay
from expect import eventually
from members import Daemon
from rig import ROOT
from test_client_programs import calls_ended, leases
from test_client_rules import FOREVER, sw

pytestmark = [pytest.mark.suite(), pytest.mark.cluster(members=1)]
clients = test_client_rules.clients
db = test_client_rules.db
LIBRARIES = {"cli": "it is no library"}
DOCUMENT = {"name": "Zoë \"/\\\n\u2028\U0001f600", "sizes": [0, -1.5, 2**53 - 1, True, None], "": {"empty": []}}


def in_each_way(client):
    """Functions that make a call alone, as a transaction's operation, and as a step of `atomically`."""
    return {"alone": client.start,
            "transact": functools.partial(client.start, in_transaction=True),
            "atomically": lambda op, **fields: client.start("atomically", steps=[dict(fields, op=op)])}


@scenario(rule=None, **LIBRARIES)
def test_json_and_text_are_stored_as_plain_utf8_and_read_from_any_writer(me, cluster, db):
    client = me.connect()
    for values, value, encode, decode in [("json", each, json.dumps, json.loads) for each in (DOCUMENT, "text", 7, [], False)] + [
            ("text", "\ufeff" + DOCUMENT["name"], str, bytes.decode), ("text", "", str, bytes.decode)]:
        call = functools.partial(client.call, scope=[f"{me.name}/"], values=values)
        call("set", key="own", value=value)
        assert decode(db.get(f"{me.name}/own")) == value
        db.set(f"{me.name}/foreign", encode(value))
        assert call("get_many", keys=["own", "foreign"]) == [value, value]
    for values, stored in ("json", b"{half"), ("json", b"NaN"), ("json", ["1"]), ("text", b"\xff"), ("text", ["a"]):
        db.set(f"{me.name}/undecodable", stored)
        assert "undecodable" in client.start("get", key="undecodable", scope=[f"{me.name}/"], values=values).fails("Error", "Refused")


@scenario(rule="Mistakes", **LIBRARIES)
def test_no_call_of_a_scope_reaches_beyond_its_prefix(me, cluster, db):
    neighbours = [f"{me.name}/{key}".encode() for key in ("a", "shop", "shop0", "z")]
    for key in neighbours:
        db.set(key, "outside")
    client = me.connect()
    start = functools.partial(client.start, scope=[f"{me.name}/", "shop/"], values="text")
    watch = start("watch", prefix="", **{"from": 1})
    start("set", key="k", value="inside").result()
    assert watch.next()["key"] == "k" and start("range", prefix="").result() == [["k", "inside"]]
    holder = start("lock", name="door", ttl=10)
    holder.until(event="held")
    assert db.count(f"{me.name}/shop/door/") == 1
    holder.release()
    for refused in start("delete_prefix", prefix=""), start("lock", name="", ttl=10), client.start("get", key="k", scope=[""]):
        refused.fails("Error", "Refused")
    assert db.get(f"{me.name}/shop/k") == b"inside"
    start("delete_all").result()
    assert db.keys(f"{me.name}/") == neighbours


@scenario(rule=None, **LIBRARIES)
def test_several_keys_come_in_the_order_given_and_pages_start_after_a_key(me, cluster, db):
    for key in "a", "b", "bb", "c":
        db.set(f"{me.name}/{key}", key.upper())
    call = functools.partial(me.connect().call, scope=[f"{me.name}/"], values="text")
    for keys, values in (["c", "missing", "a", "c"], ["C", None, "A", "C"]), ([], []):
        assert call("get_many", keys=keys) == values
        assert call("atomically", steps=[{"op": "get_many", "keys": keys}]) == [values]
    steps = [{"op": "set", "key": "new", "value": "N"}, {"op": "delete", "key": "c"}, {"op": "get_many", "keys": ["new", "c", "a"]}]
    assert call("atomically", steps=steps)[-1] == ["N", None, "A"]
    assert call("range", prefix="", start_after="a", limit=2) == [["b", "B"], ["bb", "BB"]]
    for after, keys in ("a", ["b", "bb"]), ("b", ["bb"]), ("bb", []), ("z", []):
        assert [key for key, _ in call("range", prefix="b", start_after=after)] == keys


@scenario(rule=None, **LIBRARIES)
def test_a_time_to_live_is_read_and_renewed_but_never_that_of_a_shared_lease(me, cluster, db):
    start = functools.partial(me.connect().start, scope=[f"{me.name}/"])

    def call(op, key):
        return start(op, key=key).result()

    db.set(f"{me.name}/permanent", "")
    revision = db.set(f"{me.name}/own", "", ttl=600)
    assert [call("ttl", "missing"), call("renew", "missing")] == [None, False]
    assert [call("renew", "permanent"), call("ttl", "permanent")] == [True, "permanent"]
    eventually(lambda: 500 < call("ttl", "own") < 599.5, "time passes")
    eventually(lambda: call("renew", "own") and 599.5 < call("ttl", "own") <= 600, "the time to live starts again", 10)
    assert db.entry(f"{me.name}/own").revision == revision
    with db.lease(600) as lease:
        db.set(f"{me.name}/shared", "", lease=lease.id)
        assert 0 < call("ttl", "shared") <= 600
        start("renew", key="shared").fails("Refused", reason="sharedLease")


@scenario(rule=None, **LIBRARIES)
def test_a_set_keeps_an_expiry_or_its_lack_and_gives_one_only_to_a_new_key(me, cluster, db):
    client = me.connect()
    for way, start in in_each_way(client).items():
        expiring, permanent, new, plain = (f"{me.name}/{way}/{name}" for name in ("expiring", "permanent", "new", "plain"))
        db.set(expiring, "old", ttl=600)
        db.set(permanent, "old")
        lease = db.entry(expiring).lease
        for key in expiring, permanent, new:
            start("set", key=key, value="v", ttl=100, keep_ttl=True).result()
        start("set", key=plain, value="v", keep_ttl=True).result()
        assert [(db.get(key), db.entry(key).lease) for key in (expiring, permanent, plain)] == [(b"v", lease), (b"v", 0), (b"v", 0)], way
        assert 0 < client.call("ttl", key=new) <= 100, way


@scenario(rule=None, **LIBRARIES)
def test_the_steps_of_a_transaction_keep_an_expiry_as_they_would_one_after_the_other(me, cluster, db):
    client = me.connect()
    keeping = {"op": "set", "value": "6", "keep_ttl": True}, {"op": "increment"}
    for number, last in enumerate(keeping):
        for earlier, is_right in [([], lambda left: 100 < left <= 600),
                                  ([{"op": "set", "value": "5", "ttl": 100}], lambda left: 0 < left <= 100),
                                  ([{"op": "set", "value": "5"}], lambda left: left == "permanent"),
                                  ([{"op": "delete"}], lambda left: left == "permanent")]:
            key = f"{me.name}/{number}"
            db.set(key, "5", ttl=600)
            client.call("atomically", steps=[dict(step, key=key) for step in [*earlier, last]])
            assert is_right(client.call("ttl", key=key)), [*earlier, last]


@scenario(rule=None, **LIBRARIES)
def test_a_counter_stays_within_its_bounds(me, cluster, db):
    for way, start in in_each_way(me.connect()).items():
        key = f"{me.name}/{way}"
        start("increment", key=key, by=-1, min=0).fails("Refused", reason="counterOutOfBounds")
        assert db.get(key) is None, way
        assert start("increment", key=key, by=2, min=0, max=2, ttl=600).result() in (2, [2])
        before = db.entry(key)
        start("increment", key=key, max=2).fails("Refused", reason="counterOutOfBounds")
        assert before.lease and db.entry(key) == before, way
        assert start("increment", key=key, by=-2, min=0).result() in (0, [0])
        for text in "1.0", " 1", "1_0", "":
            db.set(key, text)
            start("increment", key=key).fails("Refused", reason="notCounter")


@scenario(rule="Independence")
def test_the_deadline_of_a_call_replaces_that_of_its_client(me, cluster):
    relay = Relay(cluster[0])
    hasty, patient = me.connect(relay, timeout=0.1), me.connect(relay, timeout=FOREVER)
    patient.call("set", key=me.name, value="v")
    relay.delay = 0.06
    assert hasty.call("get", key=me.name, timeout=30) == "v"
    relay.is_silent = True
    read, write = (patient.start(op, key=me.name, value="w", timeout=0.2) for op in ("get", "set"))
    read.fails("Unavailable")
    write.fails("OutcomeUnknown", "Unavailable")


@scenario(rule=None, **LIBRARIES)
def test_the_reads_of_a_transaction_and_small_calls_that_overlap_share_requests(me, cluster, db):
    relay, keys = Relay(cluster[0]), [f"{me.name}/{number}" for number in range(100)]
    client = me.connect(relay)
    client.call("set", key=me.name, value="")
    relay.delay = 0.005
    client.call("atomically", steps=[{"op": "get", "key": me.name}, {"op": "get_many", "keys": keys}])
    assert relay.request_count < 20
    # A blocking client's calls do not overlap within one thread.
    for op, result in [] if me.name == "python" else [("exists", False), ("set_if_absent", True), ("set_if_absent", False)]:
        before = relay.request_count
        assert client.burst(*({"op": op, "key": key, "value": ""} for key in keys)) == [result] * 100
        assert relay.request_count - before < 50, op


@scenario(rule=None, cli="it calls Grant and Lock")
def test_a_free_lock_and_its_release_take_two_entries_even_if_a_response_is_lost(me, cluster):
    member = me.own_member()
    relay = Relay(member)
    client = me.connect(relay)
    client.hold("door").release()
    before = member.status().last_log_index
    for _ in range(5):
        client.hold("door").release()
    assert member.status().last_log_index - before == 10
    relay.reset_after("door")
    holder = client.hold("door", ttl=600)
    assert relay.times == 0 and len(leases(member)) == 1
    holder.release()
    assert not leases(member)


@scenario(rule=None, cli="it calls Grant and Lock")
def test_a_lock_works_before_an_upgrade_is_finalized_and_asks_for_the_new_call_once(me, cluster):
    member = Daemon(cluster, "n1")
    member.log_file = cluster.directory / f"old-{me.name}.log"
    member.data = cluster.directory / f"old-{me.name}"
    member.data.mkdir()
    cluster.run("tar", "-xf", ROOT / "Tests/released/074259da.tar.xz", "--no-same-owner", "--strip-components=1", "-C", member.data, "data",
                status=0)
    client = me.connect(member.start().wait_until_ready())
    assert member.status().feature_level < member.status().supported_feature_level
    with sw.Client(member.endpoint) as db:
        for _ in range(3):
            holder = client.hold("door", ttl=600)
            lease = db.entry(holder.key).lease
            holder.release()
            eventually(lambda lease=lease: lease not in [each["id"] for each in leases(member)], "the lease is revoked", 10)
    assert calls_ended(member, "contend") == 1
    client.start("set", key="new", value="", keep_ttl=True).fails("Refused", reason="notFinalized")

"""Faults that come from the program or its machine: cancellation, clocks, shutdown, instrumentation and settings.

test_rules_LANGUAGE.py runs these for the other languages. test_client_pressure.py has those that take long.
"""

import codecs
import http.server
import signal
import threading
from pathlib import Path

import pytest
import test_client_rules
from client_drivers import scenario
from client_relay import Relay
from expect import eventually
from rig import OWN_NETWORK
from suspend import Suspend
from test_client_rules import FOREVER, sw, wait_for_queue, wipe
from test_telemetry import Collector, Trace
from tls import SecureCluster
from work import total

pytestmark = [pytest.mark.suite(seconds=35), pytest.mark.cluster(members=1)]
clients = test_client_rules.clients
db = test_client_rules.db
NO_PROGRAM = {"cli": "it is no part of a program"}
ONE_LOOP = dict.fromkeys(["python", "cli", "typescript", "swift"], "a client does not change its event loop")


@pytest.fixture
def suspend(cluster):
    return Suspend(cluster)


def leases(member):
    return member.rig.json("leases", at=[member])["leases"]


def calls_ended(member, methods):
    """`methods` is a regular expression for the last part of a gRPC path or a JSON route."""
    return total(member, rf'swiftwater_(?:request|stream)_duration_seconds_count{{.*method="[^"]*/(?i:{methods})".*}}')


def tls_files(secure):
    return dict(zip(["ca", "cert", "key"], secure.cli_flags[1::2], strict=True))


@scenario(rule="Cleanup")
def test_a_wait_that_is_cancelled_before_its_first_response_leaves_no_lease(me, cluster):
    member = me.own_member()
    relay = Relay(member)
    client = me.connect(relay)
    client.hold("door").release()
    before = member.status().applied_index
    relay.delay = 0.2
    waiter = client.start("lock", name="door", ttl=FOREVER)
    eventually(lambda: member.status().applied_index > before and leases(member), "the lease is granted")
    waiter.cancel()
    eventually(lambda: not leases(member), "the lease is revoked", 10)


@scenario(rule="Cleanup")
def test_a_request_for_a_lock_that_arrives_after_its_cancellation_creates_no_holder(me, cluster):
    member = me.own_member()
    relay = Relay(member)
    relay.detaining = b"detained-door"
    waiter = me.connect(relay).start("lock", name="detained-door", ttl=FOREVER)
    eventually(lambda: relay.detained, "the request is under way")
    waiter.cancel()
    eventually(lambda: calls_ended(member, "revoke"), "the client gives up its lease", 10)
    relay.deliver_late()
    eventually(lambda: calls_ended(member, "contend|lock"), "the late request is answered", 10)
    assert not leases(member) and not cluster.cli("keys", at=[member]).strip()


@scenario(rule="Exclusion")
def test_a_holder_that_takes_its_own_lock_again_is_told(me, cluster):
    client = me.connect()
    holder = client.hold(me.name, again=True)
    eventually(lambda: not holder.is_silent or "already" in client.process.log(), "an error or a warning", 10)
    assert "already" in client.process.log() or "already" in holder.fails("Error", "Refused")


@scenario(rule="Exclusion")
def test_a_suspend_beyond_the_time_to_live_takes_the_lock(me, cluster, suspend):
    holder = me.connect(env=suspend.env).hold(me.name, ttl=3)
    me.together(lambda: suspend.lasted(60))
    assert holder.next(seconds=10)["event"] == "lost"
    holder.fails("LockLost")


@scenario(rule="Exclusion", cli="it signals its command")
def test_a_holder_that_wakes_from_a_suspend_reads_at_once_that_it_has_lost(me, cluster, suspend):
    client = me.connect(env=suspend.env)
    holder = client.hold(me.name, ttl=600, freeze=True)
    eventually(lambda: Path(f"/proc/{client.process.pid}/stat").read_text().rpartition(") ")[2][0] == "T", "the holder has stopped")
    me.together(lambda: suspend.lasted(601))
    client.process.child.send_signal(signal.SIGCONT)
    assert holder.until(event="resumed")["lost"] is True


@scenario(rule="Outcomes", cli="each command has a session of its own; test_client_shell.py checks the shell")
def test_the_first_write_after_a_long_sleep_succeeds_although_its_session_and_a_response_are_lost(me, cluster, suspend):
    relay = Relay(cluster[0])
    client = me.connect(relay, env=suspend.env)
    assert client.call("increment", key=me.name) == 1
    me.together(lambda: (wipe(cluster), suspend.lasted(31 * 60)))
    relay.reset_after(me.name)
    assert client.call("increment", key=me.name) == 1 and relay.times == 0


@scenario(rule="Outcomes", **NO_PROGRAM)
def test_a_transaction_does_not_commit_while_one_of_its_reads_is_running(me, cluster, db):
    relay = Relay(cluster[0]).lose_responses_to("unanswered")
    steps = [{"op": "get", "key": me.name}, {"op": "set", "key": me.name, "value": "half"},
             {"op": "get", "key": "unanswered", "detached": True}]
    client = me.connect(relay)
    # This opens the session, so a commit would need no response before it is sent.
    client.call("atomically", steps=steps[:2])
    db.delete(me.name)
    client.start("atomically", steps=steps, timeout=3).fails("Error", "Refused", "Unavailable")
    assert db.get(me.name) is None and any(b"unanswered" in sent for sent in relay.sent)


@scenario(rule="Independence", **NO_PROGRAM)
def test_a_transaction_deletes_more_than_a_response_could_carry(me, cluster, db):
    keys = [f"{me.name}/{number}" for number in range(20)]
    for key in keys:
        db.set(key, b"x" * 1_000_000)
    me.connect().call("atomically", steps=[{"op": "delete", "key": key} for key in keys])
    assert db.count(f"{me.name}/") == 0


@scenario(rule="Independence", **NO_PROGRAM)
def test_every_value_that_can_be_read_can_be_written(me, cluster, db):
    client = me.connect()
    accents = ("e" + "\u0301" * 1500).encode()
    for value in accents, b"", codecs.BOM_UTF8 + b"a\0b", b"\xff\xed\xb2\x80", "\U0001f600".encode() * 250_000, [], ["", accents.decode()]:
        db.set(f"{me.name}/read", value)
        client.call("copy", source=f"{me.name}/read", target=f"{me.name}/written")
        assert db.get(f"{me.name}/written") == value


@scenario(rule="Freshness", cli="`watch --initial` lists and watches in one command")
def test_a_watch_that_continues_a_listing_ends_if_the_store_was_replaced_in_between(me, cluster, db):
    client = me.connect()
    for _ in range(5):
        db.set(f"{me.name}/old", "")
    sound, late = (client.start("watch", prefix=f"{me.name}/", listed=True) for _ in range(2))
    sound.until(event="listed")
    late.until(event="listed")
    db.set(f"{me.name}/between", "")
    client.call("release", target=sound.id)
    assert sound.next()["key"] == f"{me.name}/between"
    me.together(lambda: wipe(cluster))
    client.call("release", target=late.id)
    late.fails("Compacted")


@scenario(rule="Cleanup", **NO_PROGRAM)
def test_closing_lets_a_write_finish_and_leaves_nothing_that_keeps_the_program_running(me, cluster, db):
    relay = Relay(cluster[0])
    client, writer = me.connect(), me.connect(relay)
    client.hold(me.name, ttl=FOREVER)
    client.start("register", key=f"{me.name}/here", value="", ttl=FOREVER).until(event="registered")
    client.start("view", prefix=f"{me.name}/").until(event="view")
    client.watch(f"{me.name}/").until(event="change")
    # With nothing else to end, only the write can delay `close`.
    writer.call("increment", key=f"count-{me.name}")
    relay.delay = 0.15
    write = writer.start("increment", key=f"count-{me.name}")
    eventually(lambda: db.get(f"count-{me.name}") == b"2", "the write is applied")
    for each in writer, client:
        each.call("close")
        each.process.child.stdin.close()
        assert (each.process.wait_for_exit(), each.process.log()) == (0, "")
    assert write.result() == 2
    assert db.count(f"{me.name}/") == 0


@scenario(rule="Cleanup", **ONE_LOOP)
def test_closing_on_another_event_loop_ends_a_registration_and_disturbs_no_later_loop(me, cluster, db):
    client = me.connect()
    client.call("close_on_next_loop", key=me.name)
    assert db.get(me.name) is None and not client.process.log()


@scenario(rule="Independence", swift="Swift cannot replace a clock", **NO_PROGRAM)
def test_fake_timers_stop_no_call_retry_or_deadline(me, cluster):
    relay = Relay(cluster[0])
    client = me.connect(relay, fake_timers=True)
    assert sorted(client.burst({"op": "increment", "key": me.name}, times=3)) == [1, 2, 3]
    relay.reset_after(me.name)
    assert client.burst({"op": "get", "key": me.name}, times=3) == ["3"] * 3
    client.hold(me.name).release()
    holder = client.hold(me.name, ttl=1)
    relay.is_silent = True
    client.start("get", key=me.name, timeout=0.2).fails("Unavailable")
    holder.until(event="lost")


@scenario(rule="Independence", **NO_PROGRAM)
def test_each_call_of_an_instrumented_program_carries_its_own_trace_and_streams_work(me, cluster):
    collector = cluster.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector))
    threading.Thread(target=collector.serve_forever, args=[0.05], daemon=True).start()
    cluster.callback(collector.shutdown)
    Collector.is_open.set()
    client = me.connect(me.own_member("--trace-endpoint", f"http://127.0.0.1:{collector.server_port}"), instrumented=True)
    traces = [Trace() for _ in range(7)]
    calls = [{"op": op, "key": "k", "value": "v", "trace": trace.headers[0][1]}
             for op, trace in zip(["set", "get", "get", "exists", "set", "set", "set_if_absent"], traces, strict=True)]
    client.call(**calls[0])
    client.burst(*calls[1:])
    watch, view = client.watch("door/"), client.start("view", prefix="k")
    client.hold("door").release()
    watch.until(value=None)
    view.until(event="view")
    assert client.call("sync_view", target=view.id) == {"k": "v"}
    client.call("close")
    eventually(lambda: {trace.id for trace in traces} <= {span.trace_id for _, span in list(Collector.spans)}, "each trace has a span", 20)


@scenario(rule="Mistakes")
def test_settings_come_from_the_environment_and_an_empty_one_is_named(me, cluster):
    assert me.connect(endpoints=[], env={"SWIFTWATER_ENDPOINTS": cluster[0].endpoint}).refusal() is None
    for name in "SWIFTWATER_ENDPOINTS", "SWIFTWATER_CA":
        # A client that fell back to the default address must find nobody there.
        client = me.connect(endpoints=[], env={"SWIFTWATER_ENDPOINTS": cluster[0].endpoint, name: ""}, timeout=1,
                            prefix=[*OWN_NETWORK, "/usr/bin/env"])
        assert name in client.refusal()


@scenario(rule="Mistakes")
def test_the_largest_timeout_works_or_is_refused(me, cluster):
    message = me.connect(timeout=9e18).refusal()
    assert message is None or "timeout" in message.lower() and "Overflow" not in message, message


@scenario(rule="Mistakes", **NO_PROGRAM)
def test_a_printed_client_shows_no_secret(me, cluster):
    for settings in {"user": "ann", "password": "TOPSECRET"}, {"token": "TOPSECRET"}:
        text = me.connect(**settings).call("describe")
        assert text and "TOPSECRET" not in text


@scenario(rule="Failover")
def test_certificate_files_may_have_a_byte_order_mark_and_an_address_does_not_stand_for_a_name(me, cluster):
    secure = SecureCluster(members=1)
    secure.certificates.make("member", "n1", "127.0.0.1")
    with secure:
        files = {name: f"{path}.marked" for name, path in tls_files(secure).items()}
        for path in map(Path, files.values()):
            path.write_bytes(codecs.BOM_UTF8 + path.with_suffix("").read_bytes())
        me.connect(*secure.members, timeout=10, **files).call("set", key="k", value="v")
        me.publish(1)
        named = me.connect(endpoints=[secure[0].endpoint.replace("127.0.0.1", "store.test")], timeout=FOREVER, **tls_files(secure))
        assert "certificate" in named.start("get", key="k").fails("Unavailable", "Refused").lower()


@scenario(rule="Exclusion", cli="its process makes no other writes")
def test_a_release_does_not_wait_behind_the_other_writes_of_its_client(me, cluster):
    member = me.own_member()
    db, client = cluster.enter_context(sw.Client(member.endpoint)), me.connect(member)
    holder = client.hold("door")
    cluster.cli("user", "limit", "127.0.0.1", "--requests", "20", at=[member])
    client.start("burst", calls=[{"op": "set", "key": "imported", "value": ""}], times=1000)
    eventually(lambda: member.status().revision > holder.token + 25, "the import waits for its rate")
    holder.release()
    assert member.status().revision < holder.token + 250
    client.process.kill()
    wait_for_queue(db, "door", 0)

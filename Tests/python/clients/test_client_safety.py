"""More rules of docs/use/clients.md, and `sync`, for every client. test_rules_LANGUAGE.py runs them for the other languages."""

import shutil
import signal
import time

import pytest
import test_client_rules
from client_drivers import scenario
from client_relay import Relay
from expect import eventually
from members import Daemon
from rig import free_address
from test_client_rules import FOREVER, sw, wait_for_queue, wipe
from tls import SecureCluster, livez

pytestmark = [pytest.mark.suite(seconds=65), pytest.mark.cluster(members=1)]
clients = test_client_rules.clients
db = test_client_rules.db
COMPILED = "the compiler refuses it"
NO_VIEWS = {"cli": "it has no views"}
# A member reports a watch's progress every ten seconds. With this timeout, a `sync` that waits for the report fails.
BEFORE_THE_REPORT = 7


@scenario(rule="Exclusion")
def test_a_block_whose_lock_was_just_broken_ends_with_the_loss(me, cluster, db):
    client = me.connect()
    for _ in range(10):
        client.start("lock", name=me.name, ttl=60, **{"break": True}).fails("LockLost")
    client.hold(me.name).release()
    assert db.count(f"{me.name}/") == 0


@scenario(rule="Exclusion")
def test_a_block_that_ends_before_it_hears_of_its_broken_lock_ends_with_the_loss(me, cluster, db):
    relay = Relay(cluster[0])
    client = me.connect(relay)
    holder = client.hold(me.name, ttl=60)
    relay.delay = 0.3
    db.delete(holder.key)
    client.call("release", target=holder.id)
    holder.fails("LockLost")


@scenario(rule="Exclusion")
def test_a_release_whose_response_is_lost_is_no_loss(me, cluster, db):
    relay = Relay(cluster[0])
    holder = me.connect(relay).hold(me.name, ttl=60)
    relay.lose_responses_to(holder.key, times=1)
    holder.release()
    assert relay.times == 0 and db.count(f"{me.name}/") == 0


@scenario(rule="Exclusion", cli="it signals its command")
def test_a_holder_that_was_paused_beyond_its_time_to_live_reads_that_it_has_lost(me, cluster, db):
    client = me.connect()
    holder = client.hold(me.name, ttl=3, freeze=True)
    wait_for_queue(db, me.name, 0)
    client.process.child.send_signal(signal.SIGCONT)
    assert holder.until(event="resumed")["lost"] is True
    holder.fails("LockLost")


@scenario(rule="Exclusion", **dict.fromkeys(["python", "cli", "typescript", "swift"], "a client does not change its event loop"))
def test_a_release_on_another_event_loop_works_or_raises(me, cluster, db):
    try:
        me.connect().call("release_on_next_loop", name=me.name)
    except Exception as error:
        assert "event loop" in str(error)
    else:
        assert db.count(f"{me.name}/") == 0


@scenario(rule="Exclusion")
def test_a_block_whose_release_no_member_confirms_ends_with_the_loss(me, cluster, db):
    client = me.connect(timeout=3)
    holder = client.hold(me.name, ttl=600)
    me.together(cluster.kill)
    client.call("release", target=holder.id)
    holder.fails("LockLost")


@scenario(rule="Failover")
def test_a_new_connection_uses_the_renewed_certificate_or_else_the_last_usable_one(me, cluster):
    with SecureCluster(members=1) as secure:
        certificates = secure.certificates
        for name in "first", "second":
            certificates.make("client", name)
        files = {"ca": certificates.file("ca.crt"), "cert": certificates.file("own.crt"), "key": certificates.file("own.key")}

        def install(name):
            shutil.copy(certificates.file(f"{name}.key"), files["key"])
            shutil.copy(certificates.file(f"{name}.crt"), files["cert"])

        def sees_a_write_after_a_restart(value):
            secure.kill()
            secure.start().cli("set", "k", value)
            watch.until(value=value)

        install("first")
        watch = me.connect(*secure.members, **files).watch("k")
        secure.cli("set", "k", "with the first")
        watch.until(value="with the first")
        (certificates.directory / "own.key").write_text("half written")
        sees_a_write_after_a_restart("with the last usable one")
        install("second")
        certificates.make("revoke", "first")
        eventually(lambda: not livez(secure, "first"), "the first certificate is refused")
        sees_a_write_after_a_restart("with the second")


@scenario(rule="Failover")
def test_a_member_is_reached_by_its_ipv6_address_or_by_a_name_that_it_does_not_know(me, cluster):
    port = free_address().split(":")[1]
    member = Daemon(cluster, f"six-{me.name}", endpoint=f"[::1]:{port}").start().wait_until_ready()
    me.connect(member).call("set", key="k", value="v")
    assert cluster.cli("get", "k", at=[member]) == "v\n"
    Relay(cluster[0], endpoint=f"127.0.0.11:{port}")
    me.publish(11)
    assert me.connect(endpoints=[f"store.test:{port}"]).call("get", key="k") is None


@scenario(rule="Mistakes", swift=COMPILED)
def test_an_unknown_option_is_refused_before_anything_is_written(me, cluster, db):
    me.connect().start("misplace", key=me.name).fails("Error", "Refused")
    assert db.get(me.name) is None


@scenario(rule="Mistakes")
def test_a_token_or_key_that_cannot_work_fails_at_once_and_stays_secret(me, cluster):
    pem = "-----BEGIN PRIVATE KEY-----\nTOPSECRET\n-----END PRIVATE KEY-----\n"
    with SecureCluster(members=1) as secure:
        files = dict(zip(["ca", "cert", "key"], secure.cli_flags[1::2], strict=True))
        for word, settings in ("token", {"token": "TOPSECRET\nTOPSECRET"}), ("key", {"key": pem}):
            message = me.connect(*secure.members, timeout=FOREVER, **files | settings).refusal()
            assert word in message.lower() and "TOPSECRET" not in message, message


@pytest.mark.cluster()
@scenario(rule="Failover")
def test_a_watch_without_other_calls_leaves_a_silent_follower(me, cluster, db):
    me.together(lambda: cluster.cli("transfer-leadership", "n3"))
    relay = Relay(cluster[0])
    watch = me.connect(relay, cluster[1]).watch(me.name)
    db.set(me.name, "before")
    watch.until(value="before")
    relay.is_silent = True
    db.set(me.name, "after")
    watch.until(value="after")


@pytest.mark.cluster()
@scenario(rule="Failover")
def test_a_waiter_keeps_its_place_when_its_connection_breaks_or_its_member_freezes(me, cluster):
    me.together(lambda: cluster.cli("transfer-leadership", "n3"))
    db = cluster.enter_context(sw.Client(cluster[2].endpoint))
    relay, waiters = Relay(cluster[1]), []
    with db.lock(me.name):
        for through in [relay], cluster.members[:2], [cluster[2]]:
            # No renewal is due, so only the wait itself can notice the fault.
            waiters.append(me.connect(*through).start("lock", name=me.name, ttl=600))
            wait_for_queue(db, me.name, 1 + len(waiters))
        tokens = sorted(entry.created for entry in db.range(f"{me.name}/"))[1:]
        relay.break_connections()
        me.together(cluster[0].pause)
    for waiter, token in zip(waiters, tokens, strict=True):
        assert all(later.is_silent for later in waiters[waiters.index(waiter) + 1:])
        # A stream that is merely silent would be left after 30 seconds.
        assert waiter.next(seconds=25)["token"] == token
        waiter.release()


@scenario(rule="Cleanup", cli="it exits with 2, so an operator can remove a waiter")
def test_a_waiter_whose_key_is_deleted_queues_again_with_a_new_lease(me, cluster, db):
    with db.lock(me.name):
        waiter = me.connect().start("lock", name=me.name, ttl=600)
        wait_for_queue(db, me.name, 2)
        old = max(db.range(f"{me.name}/"), key=lambda entry: entry.created)
        db.delete(old.key)
    held = waiter.until(event="held")
    assert db.entry(held["key"]).created == held["token"] > old.created
    with pytest.raises(sw.LeaseLost):
        db.set("orphan", "", lease=old.lease)


@scenario(rule="Mistakes")
def test_a_waiter_names_the_key_of_a_nested_lock(me, cluster, db):
    client = me.connect()
    with db.lock(f"{me.name}/b") as nested:
        key = nested.key.decode()
        waiter = client.start("lock", name=me.name, ttl=10)
        eventually(lambda: key in client.process.log(), "a warning names the key")
        assert key in client.start("lock", name=me.name, ttl=10, wait=0).fails("LockTimeout")
        assert waiter.is_silent
    waiter.until(event="held")


@scenario(rule="Cleanup")
def test_a_wait_of_zero_takes_a_free_lock_over_a_slow_link(me, cluster, db):
    relay = Relay(cluster[0])
    relay.delay = 0.05
    me.connect(relay).hold(me.name, wait=0).release()


@scenario(rule="Freshness", **NO_VIEWS)
def test_a_slow_callback_does_not_freeze_its_view(me, cluster, db):
    key = f"{me.name}/flag"
    db.set(key, "first")
    client = me.connect()
    view = client.start("view", prefix=f"{me.name}/", slow=True)
    assert view.next()["entries"] == {key: "first"}
    for value in "second", "third":
        db.set(key, value)
        eventually(lambda value=value: client.call("read_view", target=view.id) == {key: value}, f"the view shows {value}", 30)
        # The callback begins to wait.
        time.sleep(0.2)


@scenario(rule="Exclusion")
def test_the_id_of_a_lease_survives_a_double(me, cluster, db):
    client = me.connect()
    for _ in range(5):
        holder = client.hold(me.name)
        assert 0 < db.entry(holder.key).lease < 2**53
        holder.release()


def start_view(me, *through, timeout=BEFORE_THE_REPORT):
    """Returns a function that calls `sync` on a view of NAME/, and returns the entries."""
    client = me.connect(*through, timeout=timeout)
    view = client.start("view", prefix=f"{me.name}/")
    view.until(event="view")
    return lambda: client.call("sync_view", target=view.id)


@scenario(rule=None, **NO_VIEWS)
def test_after_sync_a_view_shows_every_earlier_write(me, cluster, db):
    relay, key = Relay(cluster[0]), f"{me.name}/k"
    sync = start_view(me, relay)
    assert sync() == {}
    relay.delay = 0.02
    for value in "abc":
        db.set(key, value)
        assert sync() == {key: value}
        db.set(f"outside-{me.name}", value)
        assert sync() == {key: value}
    db.delete(key)
    assert sync() == {}
    relay.delay = 0
    # The response to `sync` overtakes a revision that spans several messages.
    large = {f"{key}{number}": "x" * (1 << 20) for number in range(3)}
    db.transact(*(sw.txn.set(name, value) for name, value in large.items()))
    assert sync().keys() == large.keys()


@scenario(rule=None, **NO_VIEWS)
def test_sync_works_inside_the_callback(me, cluster, db):
    relay, key = Relay(cluster[0]), f"{me.name}/k"
    client = me.connect(relay, timeout=BEFORE_THE_REPORT)
    view = client.start("view", prefix=f"{me.name}/", syncs=True)
    assert view.next()["entries"] == {}
    relay.delay = 0.02
    for number in range(20):
        db.set(key, str(number))
        time.sleep(0.01)
    view.until(entries={key: "19"})
    assert not client.process.log(), "a callback failed"


@scenario(rule=None, **NO_VIEWS)
def test_sync_works_after_a_compaction(me, cluster, db):
    key = f"{me.name}/k"
    sync = start_view(me)
    for value in "ab":
        db.set(key, value)
        me.together(lambda: cluster.cli("compact", [db.set("outside", "") for _ in range(3)][-1]))
        assert sync() == {key: value}
    me.together(lambda: cluster.cli("compact", [db.set("outside", "") for _ in range(3)][-1]))
    assert sync() == {key: "b"}


@scenario(rule=None, **NO_VIEWS)
def test_sync_shows_the_store_that_has_replaced_the_old_one(me, cluster, db):
    relay = Relay(cluster[0])
    sync = start_view(me, relay, timeout=50)
    for number in range(20):
        db.set(f"{me.name}/old", str(number))
    assert sync() == {f"{me.name}/old": "19"}
    relay.delay = 0.05
    me.together(lambda: wipe(cluster))
    assert sync() == {}

"""Rules 12 and later of docs/use/clients.md, for every client. test_rules_LANGUAGE.py runs them for the other languages."""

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
from test_client_rules import FOREVER, wait_for_queue
from tls import SecureCluster, livez

pytestmark = [pytest.mark.suite(seconds=50), pytest.mark.cluster(members=1)]
clients = test_client_rules.clients
db = test_client_rules.db
COMPILED = "the compiler refuses it"


@scenario(rule=12)
def test_a_block_whose_lock_was_just_broken_ends_with_the_loss(me, cluster, db):
    client = me.connect()
    for _ in range(10):
        client.start("lock", name=me.name, ttl=60, **{"break": True}).fails("LockLost")
    client.hold(me.name).release()
    assert db.count(f"{me.name}/") == 0


@scenario(rule=12)
def test_a_block_that_ends_before_it_hears_of_its_broken_lock_ends_with_the_loss(me, cluster, db):
    relay = Relay(cluster[0])
    client = me.connect(relay)
    holder = client.hold(me.name, ttl=60)
    relay.delay = 0.3
    db.delete(holder.key)
    client.call("release", target=holder.id)
    holder.fails("LockLost")


@scenario(rule=12)
def test_a_release_whose_response_is_lost_is_no_loss(me, cluster, db):
    relay = Relay(cluster[0])
    holder = me.connect(relay).hold(me.name, ttl=60)
    relay.lose_responses_to(holder.key, times=1)
    holder.release()
    assert relay.times == 0 and db.count(f"{me.name}/") == 0


@scenario(rule=13, cli="it signals its command", swift="it cancels the block's task")
def test_a_holder_that_was_paused_beyond_its_time_to_live_reads_that_it_has_lost(me, cluster, db):
    client = me.connect()
    holder = client.hold(me.name, ttl=3, freeze=True)
    wait_for_queue(db, me.name, 0)
    client.process.child.send_signal(signal.SIGCONT)
    assert holder.until(event="resumed")["lost"] is True
    holder.fails("LockLost")


@scenario(rule=14, **dict.fromkeys(["python", "cli", "typescript", "swift"], "a client does not change its event loop"))
def test_a_release_on_another_event_loop_works_or_raises(me, cluster, db):
    try:
        me.connect().call("release_on_next_loop", name=me.name)
    except Exception as error:
        assert "event loop" in str(error)
    else:
        assert db.count(f"{me.name}/") == 0


@scenario(rule=15)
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


@scenario(rule=16)
def test_a_member_is_reached_by_its_ipv6_address_or_by_a_name_that_it_does_not_know(me, cluster):
    port = free_address().split(":")[1]
    member = Daemon(cluster, f"six-{me.name}", endpoint=f"[::1]:{port}").start().wait_until_ready()
    me.connect(member).call("set", key="k", value="v")
    assert cluster.cli("get", "k", at=[member]) == "v\n"
    Relay(cluster[0], endpoint=f"127.0.0.11:{port}")
    me.publish(11)
    assert me.connect(endpoints=[f"store.test:{port}"]).call("get", key="k") is None


@scenario(rule=17, swift=COMPILED)
def test_an_unknown_option_is_refused_before_anything_is_written(me, cluster, db):
    me.connect().start("misplace", key=me.name).fails("Error", "Refused")
    assert db.get(me.name) is None


@scenario(rule=18)
def test_a_token_or_key_that_cannot_work_fails_at_once_and_stays_secret(me, cluster):
    pem = "-----BEGIN PRIVATE KEY-----\nTOPSECRET\n-----END PRIVATE KEY-----\n"
    with SecureCluster(members=1) as secure:
        files = dict(zip(["ca", "cert", "key"], secure.cli_flags[1::2], strict=True))
        for word, settings in ("token", {"token": "TOPSECRET\nTOPSECRET"}), ("key", {"key": pem}):
            message = me.connect(*secure.members, timeout=FOREVER, **files | settings).refusal()
            assert word in message.lower() and "TOPSECRET" not in message, message


@pytest.mark.cluster()
@scenario(rule=2)
def test_a_watch_without_other_calls_leaves_a_silent_follower(me, cluster, db):
    me.together(lambda: cluster.cli("transfer-leadership", "n3"))
    relay = Relay(cluster[0])
    watch = me.connect(relay, cluster[1]).watch(me.name)
    db.set(me.name, "before")
    watch.until(value="before")
    relay.is_silent = True
    db.set(me.name, "after")
    watch.until(value="after")


@scenario(rule=19, cli="it has no views", swift="`follow` has no callback")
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


@scenario(rule=20)
def test_the_id_of_a_lease_survives_a_double(me, cluster, db):
    client = me.connect()
    for _ in range(5):
        holder = client.hold(me.name)
        assert 0 < db.entry(holder.key).lease < 2**53
        holder.release()

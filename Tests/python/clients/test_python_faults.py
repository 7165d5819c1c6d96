"""The Python package through lost responses, dead and frozen members, slow links and rate limits."""

import itertools
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import python_package
from expect import eventually
from manual_pages import blocks, page
from python_package import Link
from rig import PATIENCE, free_address
from swiftwater.v1 import kv_pb2

pytestmark = [pytest.mark.suite(seconds=60), pytest.mark.cluster(members=1)]
sw = python_package.load()


def connect(cluster, *through, **options):
    return cluster.enter_context(sw.Client([each.endpoint for each in through or cluster.members], **options))


def test_a_write_whose_response_is_lost_applies_once_or_is_unknown(cluster):
    link = Link(cluster[0])
    db, alone = connect(cluster, link, cluster[0]), connect(cluster, link)
    assert (db.append("k", "a"), alone.append("k", "b")) == (1, 2)
    link.drops_responses = True
    assert db.append("k", "c") == 3
    alone._transport.timeout = 1
    with pytest.raises(sw.OutcomeUnknown):
        alone.append("k", "d")
    eventually(lambda: db.get("k") == b"abcd", "each write is there once")


def test_a_write_that_was_never_sent_is_unavailable_and_an_expired_session_is_replaced(cluster):
    db = connect(cluster)
    db.set("k", "a")
    db._transport._session._value._id = 1
    assert db.append("k", "b") == 2
    cluster.kill()
    db._transport.timeout = 1
    for call in lambda: db.get("k"), lambda: db.set("k", "c"), db.watch, sw.Client(free_address(), timeout=1).keys:
        with pytest.raises(sw.Unavailable, match="127.0.0.1"):
            call()


def test_a_watch_that_breaks_within_a_revision_repeats_nothing(cluster):
    db = connect(cluster)
    watch = db.watch()
    revision = db.transact(sw.txn.set("a", ""), sw.txn.set("b", "")).revision
    watch._take(watch._stream, kv_pb2.WatchResponse(revision=revision - 1, changes=[kv_pb2.Change(key=b"a", revision=revision)]))
    watch._stream.call.cancel()
    assert [change.key for change in itertools.islice(watch, 2)] == [b"a", b"b"]


@pytest.mark.cluster(failover=True)
def test_the_recipes_and_a_lock_survive_a_frozen_leader(cluster):
    def recipe(name, old, new):
        program = blocks(page(name), "python")[0]
        assert old in program
        program = program.replace(old, new).replace("127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403", ",".join(cluster.endpoints))
        return cluster.spawn("recipe", sys.executable, "-uc", program, env={"PYTHONPATH": python_package.SOURCE}, stdout=subprocess.PIPE)

    cluster.cli("transfer-leadership", "n1")
    worker, watcher = recipe("use/leases", "wait(1)", "wait()"), recipe("use/watches", "break", "pass")
    db, waiter = connect(cluster), connect(cluster)
    assert worker.child.stdout.readline() and watcher.child.stdout.readline() and watcher.child.stdout.readline()
    with ThreadPoolExecutor() as pool:
        with db.lock("door") as lock:
            waiting = pool.submit(waiter.lock, "door", wait=2 * PATIENCE)
            eventually(lambda: db.count("door/") == 2, "the other client waits")
            cluster[0].pause()
            db.set("jobs/next", "x", ttl=11)
            assert [watcher.child.stdout.readline() for _ in range(2)] == [b"b'jobs/next' b'x'\n", b"b'jobs/next' None\n"]
            assert db.get("workers/b") and worker.is_running and not waiting.done()
        assert waiting.result().token > lock.token


def test_an_outage_takes_the_lock_from_its_holder_but_waiters_and_watches_go_on(cluster):
    db = connect(cluster)
    lock, watch = db.lock("door", ttl=3), db.watch(key="k")
    with ThreadPoolExecutor() as pool:
        waiting, change = pool.submit(db.lock, "door", ttl=3, wait=2 * PATIENCE), pool.submit(next, watch)
        eventually(lambda: db.count("door/") == 2, "the other thread waits")
        cluster.kill()
        assert lock.lost.wait(PATIENCE)
        eventually(lambda: all(lease.lost.is_set() for lease in db._leases), "the waiter's lease is lost too")
        cluster.start()
        assert db.set("k", "v") == change.result().revision
        with waiting.result() as second:
            assert db.transact(when=[second.fence]) and not db.transact(when=[lock.fence])


def test_values_that_take_longer_than_an_attempt_cross_a_slow_link(cluster):
    writer, reader, watcher = (connect(cluster, Link(cluster[0], rate=100_000), timeout=2 * PATIENCE) for _ in range(3))
    watch, value = watcher.watch(key="k"), bytes(350_000)
    with ThreadPoolExecutor() as pool:
        change = pool.submit(next, watch)
        connect(cluster).set("k", value)
        read = pool.submit(reader.get, "k")
        assert writer.append("other", value) == len(value)
        assert read.result() == change.result().value == value


def test_users_sign_in_again_and_wait_for_their_rate(cluster):
    root, ann = connect(cluster, user="root", password="pä ss"), connect(cluster, user="ann", password="secret")
    root.users.add("root", "pä ss")
    root.users.grant("root", "root")
    root.users.set_authentication(True)
    root.users.add("ann", "secret")
    root.users.add_role("app")
    root.users.permit("app", "readwrite", "app/")
    root.users.grant("ann", "app")
    assert root.users.list() == {"ann": ["app"], "root": ["root"]}
    watch = ann.watch("app/")
    # This ends her tokens.
    root.users.set_password("ann", "secret")
    cluster.cli("--user", "root:pä ss", "user", "limit", "ann", "--requests", "10")
    assert [ann.append("app/k", "x") for _ in range(25)] == [len(change.value) for change in itertools.islice(watch, 25)] == [*range(1, 26)]
    for client, reason in (ann, "denied"), (connect(cluster), "anonymous"), (connect(cluster, user="ann", password="no"), "wrongPassword"):
        with pytest.raises(sw.Refused) as raised:
            client.set("app0", "x")
        assert raised.value.reason == reason

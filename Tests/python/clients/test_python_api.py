"""The Python package on a healthy cluster."""

import contextvars
import dataclasses
import gc
import inspect
import itertools
import pickle
import subprocess
import sys
import threading
import tomllib
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
import python_package
from client_relay import Relay
from expect import eventually
from rig import PATIENCE, free_address
from tls import SecureCluster

pytestmark = pytest.mark.suite(basic=True)
sw = python_package.load()
txn = sw.txn


@pytest.fixture
def db(shared):
    with sw.Client(",".join(shared.endpoints)) as client:
        client.delete_all()
        yield client


def test_the_package_has_the_version_of_the_programs(rig):
    project = tomllib.loads((python_package.SOURCE.parent / "pyproject.toml").read_text())["project"]
    assert rig.swiftwater("--version").stdout.split() == ["swiftwater", project["version"]]


@pytest.mark.parametrize("value", [b"", b"\0\xff", [], ["", "ü"]])
def test_a_value_comes_back_as_it_was_stored(db, value):
    revision = db.set("ключ", value)
    assert db.entry("ключ") == sw.Entry("ключ".encode(), value, revision, revision, 1, 0)
    assert (db.get("ключ"), db.length("ключ"), db.delete("ключ")) == (value, len(value), value)
    assert (db.get("ключ"), db.entry("ключ"), db.delete("ключ"), db.get("ключ", at=revision)) == (None, None, None, value)


def test_an_entry_of_a_range_is_immutable_and_can_be_hashed_and_pickled(db):
    db.set("k", "v")
    [entry] = db.range()
    assert {entry} == {db.entry("k"), pickle.loads(pickle.dumps(entry)), dataclasses.replace(entry)}
    with pytest.raises(dataclasses.FrozenInstanceError):
        entry.value = b"other"


def test_ranges_span_many_messages(db):
    revision = [db.set(f"a/{number}", bytes(1 << 20)) for number in range(6)][-1]
    listing = db.range("a/")
    assert ([entry.key for entry in listing], listing.revision) == (db.keys(), revision)
    assert len(db.transact(txn.range("a/")).results[0]) == db.count("a/") == 6
    assert [entry.key for entry in db.range(start="a/2", end="a/4", keys_only=True)] == [b"a/2", b"a/3"]
    assert (db.delete_range(start="a/1"), db.keys("a/"), db.range("none")) == (5, [b"a/0"], [])


def test_a_transaction_runs_one_branch(db):
    done = db.transact(txn.set("a", "x"), txn.append("a", "y"), txn.get("a"), txn.get("b"), when=[txn.absent("a")])
    assert done and done.results == [done.revision, 2, b"xy", None]
    assert db.transact(when=[txn.exists("a"), txn.value("a", "==", "xy"), txn.revision("a", "==", done.revision), txn.version("a", ">", 0)])
    failed = db.transact(txn.set("a", "z"), when=[txn.absent("a")], otherwise=[txn.delete("a")])
    assert not failed and failed.results == [b"xy"]


@pytest.mark.parametrize("keys", [{"prefix": ""}, {"prefix": b""}, {"start": ""}, {"end": ""}, {"start": "", "end": "z"},
                                  {"start": "a", "end": ""}], ids=str)
def test_a_deletion_refuses_an_empty_prefix_or_bound(db, keys):
    db.set("b", "x")
    for delete in db.delete_range, txn.delete_range:
        with pytest.raises(ValueError, match="delete_all"):
            delete(**keys)
    assert db.transact(txn.delete_all()).results == [1]


def test_a_role_gets_every_key_only_by_a_call_of_its_own(db, shared):
    db.users.add_role("app")
    with pytest.raises(ValueError, match="permit_all"):
        db.users.permit("app", "readwrite", "")
    assert "all keys" not in shared.cli("role", "list").partition("app")[2].partition("\n")[0]
    db.users.permit_all("app", "read")
    assert "all keys" in shared.cli("role", "list").partition("app")[2].partition("\n")[0]


def test_mistakes_raise_and_change_nothing(db):
    db.set("a", "x")
    for error, mistake in [
        (TypeError, lambda: db.set("a", 5)), (ValueError, lambda: db.set("a", "y", ttl=0)), (ValueError, db.delete_range),
        (ValueError, lambda: db.delete_range("a", end="b")), (sw.Refused, lambda: db.append_item("a", "y")),
        (sw.Refused, lambda: db.set("a", bytes(2 << 20))), (sw.Refused, lambda: db.set("a", bytes(9 << 20))),
        (sw.LeaseLost, lambda: db.set("a", "y", lease=12345)), (ValueError, lambda: sw.Client("n1")), (ValueError, lambda: sw.Client("")),
    ]:
        with pytest.raises(error):
            mistake()
    assert db.get("a") == b"x"


def test_more_threads_than_a_session_remembers_share_a_client(db):
    with ThreadPoolExecutor(300) as pool:
        assert sorted(pool.map(lambda _: db.append("count", "x"), range(900))) == list(range(1, 901))


def test_both_clients_have_the_same_calls():
    for name in sw.aio.__all__:
        blocking, asynchronous = ({each for each in dir(getattr(module, name)) if each[0] != "_"} for module in (sw, sw.aio))
        assert blocking == asynchronous, name
    assert inspect.signature(sw.Client) == inspect.signature(sw.aio.Client)


def test_a_client_without_endpoints_reads_the_variables_of_the_command_line(monkeypatch):
    with SecureCluster(members=1) as secure:
        for name, value in zip(["ENDPOINTS", "CA", "CERT", "KEY"], [secure[0].endpoint, *secure.cli_flags[1::2]], strict=True):
            monkeypatch.setenv(f"SWIFTWATER_{name}", value)
        with sw.Client() as client:
            assert client.set("k", "v")
        with pytest.raises(sw.Unavailable):
            sw.Client(secure[0].endpoint, timeout=0.5).get("k")


def test_a_counter_keeps_its_lease(db):
    assert db.set_if_absent("hits", "0", ttl=600)
    assert (db.increment("hits", 5), db.increment("hits", -7), db.increment("new")) == (5, -2, 1)
    assert db.entry("hits").lease and not db.entry("new").lease


def test_a_counter_takes_only_an_integer_of_64_bits_and_counts_in_a_transaction(db):
    for error, options in (TypeError, {"by": 1.5}), (ValueError, {"by": 2**63}), (ValueError, {"by": -2**63 - 1}), (ValueError, {"ttl": 0}):
        with pytest.raises(error):
            db.increment("hits", **options)
    assert db.transact(txn.increment("hits", -2**63), txn.increment("hits"), txn.get("hits")).results == [
        -2**63, 1 - 2**63, b"%d" % (1 - 2**63)]
    with pytest.raises(sw.Refused) as raised:
        db.increment("hits", -2)
    assert raised.value.reason == "counterOutOfBounds"


def test_sync_lists_nothing_and_raises_on_a_closed_view(db):
    with db.view("v/") as view:
        values = view._mirror.values
        for number in range(200):
            db.set("v/a", str(number))
            db.set("outside", "")
            view.sync()
            assert view["v/a"] == b"%d" % number
        assert view._mirror.values is values
    with pytest.raises(sw.Error, match="closed"):
        view.sync()


def test_a_free_lock_and_its_release_take_two_calls_and_keep_their_connection(db, monkeypatch):
    def record(connection, name):
        if threading.current_thread() is threading.main_thread():
            calls.append(name)
        connections.add(connection)
        return method(connection, name)

    calls, connections, method = [], set(), sw._connection.Connection.method
    db.lock("door").release()
    monkeypatch.setattr(sw._connection.Connection, "method", record)
    for _ in range(50):
        calls.clear()
        with db.lock("door"):
            assert calls == ["Lease/Contend"]
        assert calls == ["Lease/Contend", "KV/Transact"]
    assert len(connections) == 1


def test_a_view_is_a_mapping_that_outlives_a_failing_callback(db):
    first = db.set("v/a", "1")
    with db.view("v/", on_change=lambda _: 1 / 0) as view:
        assert (dict(view), view["v/a"], view.revision, view.is_cut_off) == ({b"v/a": b"1"}, b"1", first, False)
        keys = iter(view)
        last = db.transact(txn.delete("v/a"), txn.set("v/b", ["x"])).revision
        eventually(lambda: view.revision == last, "the view follows")
        assert (list(keys), view.copy(), "v/a" in view) == ([b"v/a"], {b"v/b": ["x"]}, False)
    assert view.is_cut_off


def test_a_second_registration_takes_the_key_over_until_it_closes(db):
    with db.register("r", "first"):
        with db.register("r", "second"):
            assert db.get("r") == b"second"
        eventually(lambda: db.get("r") == b"first", "the first one returns")
    assert not db.exists("r")


def test_a_lock_that_was_lost_before_its_block_raises_and_can_be_entered_again(db):
    lock = db.lock("door")
    db.delete(lock.key)
    assert lock.lost.wait(PATIENCE)
    with pytest.raises(sw.LockLost), lock:
        pytest.fail("the block ran without the lock")
    with lock:
        assert db.transact(when=[lock.fence]) and not lock.lost.is_set()


def test_garbage_collection_releases_no_lock(shared, db):
    sw.Client(shared.endpoints).lock("door", ttl=2)
    gc.collect()
    with pytest.raises(sw.LockTimeout):
        db.lock("door", wait=3)
    db.delete_range("door/")


def test_a_callback_may_close_the_client(shared, db):
    client, closed = sw.Client(shared.endpoints), threading.Semaphore(0)
    lock = client.lock("door", ttl=600, on_lost=lambda: (client.close(), closed.release()))
    client.view("", on_change=lambda _: (client.close(), closed.release()))
    assert closed.acquire(timeout=PATIENCE) and closed.acquire(timeout=PATIENCE)
    assert lock.lost.is_set() and db.keys() == []


def test_a_watch_starts_before_it_is_read_and_ends_when_told(db):
    watch = db.watch("w/", with_previous=True)
    revision = db.transact(*(txn.set(f"w/{number}", bytes(1 << 20)) for number in range(3))).revision
    db.delete("w/0")
    assert [change.revision for change in itertools.islice(watch, 3)] == [revision] * 3
    assert next(watch) == sw.Change(b"w/0", None, revision + 1, bytes(1 << 20))
    threading.Timer(0.1, watch.close).start()
    assert list(watch) == list(db.watch("w/", duration=0.1)) == []


def test_a_compacted_watch_raises(db, shared):
    first, _, last = (db.set("a", "x") for _ in range(3))
    shared.cli("compact", last)
    with pytest.raises(sw.Compacted) as raised:
        next(db.watch("a", from_revision=first))
    assert raised.value.revision == last


def test_a_lease_outlives_its_ttl_and_its_holder_learns_of_a_revocation(db, shared):
    told = threading.Event()
    with pytest.raises(sw.LeaseLost, match="revoked"), db.lease(4, on_lost=told.set) as lease:
        db.set("kept", "x", lease=lease)
        db.set("timer", "x", ttl=5)
        eventually(lambda: db.keys() == [b"kept"], "only the key without renewals expires")
        shared.cli("lease", "revoke", hex(lease.id))
        assert told.wait(PATIENCE) and lease.lost.is_set()


def test_locks_exclude_those_of_the_command_line(db, shared):
    with db.lock("door") as first:
        assert shared.cli("lock", "--wait", "0", "door", "--", "echo", "ran", status=69) == ""
        other = shared.spawn("lock", shared.binaries / "swiftwater", "--endpoints", shared[0].endpoint, "lock", "door",
                             stdout=subprocess.PIPE)
    token = int(other.child.stdout.readline().split()[1])
    for wait in 0, 0.2:
        with pytest.raises(sw.LockTimeout):
            db.lock("door", wait=wait)
    assert db.count("door/") == 1
    threading.Timer(0.2, other.stop).start()
    with db.lock("door") as last:
        assert first.token < token < last.token
        assert db.transact(when=[last.fence]) and not db.transact(when=[first.fence])
    assert not first.lost.is_set()


def test_a_holder_learns_that_its_key_was_deleted(db):
    told = threading.Event()
    with pytest.raises(sw.LockLost), db.lock("door", ttl=600, on_lost=told.set) as lock:
        db.delete(lock.key)
        assert told.wait(PATIENCE)


def test_a_block_whose_lock_was_just_broken_raises(db):
    for _ in range(20):
        told = threading.Event()
        with pytest.raises(sw.LockLost, match="no longer has the key"), db.lock("door", on_lost=told.set) as lock:
            db.delete(lock.key)
        assert lock.lost.is_set() and told.wait(PATIENCE)


def test_a_release_inside_the_block_is_no_loss_and_frees_an_overwritten_key(db):
    with db.lock("door") as lock:
        db.set(lock.key, "without a lease")
        lock.release()
        assert db.keys() == []
    assert not lock.lost.is_set()


def test_closing_releases_locks_and_ends_watches_and_threads(db, shared):
    with ThreadPoolExecutor() as pool, sw.Client(shared.endpoints) as other:
        lock, changes = other.lock("door", ttl=600), pool.submit(list, other.watch("quiet"))
    assert (db.keys(), lock.lost.is_set(), changes.result()) == ([], True, [])
    with pytest.raises(sw.Error, match="closed"):
        other.get("a")
    eventually(lambda: not [each for each in threading.enumerate() if each.name.startswith("swiftwater")], "the threads end")


def test_ctrl_c_inside_a_lock_of_grpcio_leaves_the_client_usable(shared):
    def interrupt(frame, event, _):
        # grpcio's compiled part has no frames, so its caller appears in their place.
        if event == "call" and frame.f_code is threading.Condition.__exit__.__code__ and frame.f_back.f_code.co_name == "_blocking":
            raise KeyboardInterrupt

    client = sw.Client(shared.endpoints[0])
    client.get("k")
    sys.setprofile(interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            client.get("k")
    finally:
        sys.setprofile(None)
    written = []
    threading.Thread(target=lambda: written.append(client.set("k", "v")), daemon=True).start()
    eventually(lambda: written, "another thread can use the client")
    client.close()


def test_a_thread_inside_a_lock_cannot_wait_for_it_but_another_context_can(db):
    with db.scope("p/").lock("door"):
        with pytest.raises(sw.Error, match="already holds"):
            db.lock("p/door")
        with pytest.raises(sw.LockTimeout, match="already holds"):
            db.lock("p/door", wait=600)
        # As when a web framework serves another request on the same thread.
        with pytest.raises(sw.LockTimeout, match="another client"):
            contextvars.Context().run(db.lock, "p/door", wait=0)
    db.lock("p/door").release()


def test_every_call_that_waits_for_the_cluster_takes_a_timeout(db):
    local = {"scope", "queue", "work", "close", "check"}
    for kind in sw.Client, sw.Queue, sw.Members, sw.Users, sw.Lock, sw.Lease, sw.aio.Client:
        for name, method in inspect.getmembers(kind, inspect.isfunction):
            assert name[0] == "_" or name in local or "timeout" in inspect.signature(method).parameters, name
    with pytest.raises(ValueError, match="timeout"):
        db.get("k", timeout=0)
    with sw.Client(free_address(), timeout=None) as nobody:
        for call in nobody.range, nobody.view, nobody.watch, nobody.lease, nobody.members.list, partial(nobody.lock, "door"), \
                partial(nobody.register, "k", ""), partial(nobody.observe, "o"), partial(nobody.atomically, lambda tx: tx.get("k")):
            with pytest.raises(sw.Unavailable):
                call(timeout=0.02)


def test_a_lease_whose_grant_lost_its_response_is_granted_once(shared):
    relay = Relay(shared[0])
    with sw.Client(relay.endpoint) as client:
        client.get("k")
        before = {each["id"] for each in shared.json("leases")["leases"]}
        relay.lose_responses_to("Grant", 1)
        with client.lease(2.5) as lease:
            assert relay.times == 0 and {each["id"] for each in shared.json("leases")["leases"]} - before == {lease.id}

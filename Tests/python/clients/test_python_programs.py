"""The Python package in real programs: forks, gevent, signal handlers, the examples and the manual's recipes."""

import signal
import subprocess
import sys
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
import python_package
from client_relay import Relay
from expect import eventually
from manual_pages import blocks, page
from rig import PATIENCE, ROOT, free_address
from tls import SecureCluster

pytestmark = [pytest.mark.suite(seconds=70), pytest.mark.cluster(members=1)]
sw = python_package.load()
EXAMPLES = ROOT / "Examples/python"


def environment(cluster):
    return {"PYTHONPATH": f"{python_package.SOURCE}:{EXAMPLES}", "SWIFTWATER_ENDPOINTS": ",".join(cluster.endpoints),
            "PYTHONDONTWRITEBYTECODE": 1}


def output(cluster, program):
    return cluster.run(sys.executable, "-uc", textwrap.dedent(program), env=environment(cluster), status=0).stdout.splitlines()


def test_forked_workers_use_their_parents_client_while_it_holds_a_lock(shared):
    assert output(shared, """
        import multiprocessing, swiftwater
        def work(_):
            with db.lock("turn"):
                return db.append("forked", "x")
        db = swiftwater.Client()
        with db.lock("parent") as lock, db.watch(key="forked") as watch, multiprocessing.get_context("fork").Pool(4) as pool:
            print(sorted(pool.map(work, range(8))) == [len(next(watch).value) for _ in range(8)] == [*range(1, 9)])
            print(bool(db.transact(when=[lock.fence])))
    """) == ["True", "True"]


def test_a_child_leaves_its_parents_objects_alone_and_reads_no_old_view(shared):
    *errors, held = output(shared, """
        import os, sys, swiftwater
        with swiftwater.Client() as db, db.lock("door") as lock, db.lease() as lease, db.register("me", ""), db.view("") as view:
            with db.watch() as watch:
                if not os.fork():
                    for use in lock.check, lock.__enter__, lease.revoke, view.copy, watch.__next__:
                        try:
                            use()
                        except swiftwater.Error as error:
                            print(error)
                    sys.exit()
                print(os.wait()[1] == 0 and db.set("k", "", lease=lease) and db.exists("me") and bool(db.transact(when=[lock.fence])))
    """)
    assert ["fork" in error for error in errors] == [True] * 5 and held == "True"


def test_no_child_crashes_while_its_parent_has_streams_and_calls_over_tls():
    with SecureCluster(members=1) as secure:
        files = dict(zip(["ca", "cert", "key"], map(str, secure.cli_flags[1::2]), strict=True))
        assert output(secure, f"""
            import os, swiftwater, threading
            def write():
                while True:
                    db.set("busy", "")
            def fork():
                if not os.fork():
                    os._exit(0 if db.exists(lock.key) else 1)
                return os.wait()[1]
            db = swiftwater.Client("{secure[0].endpoint}", **{files})
            lock, view = db.lock("parent"), db.view("quiet/")
            threading.Thread(target=write, daemon=True).start()
            print({{fork() for _ in range(60)}}, lock.lost.is_set(), len(view))
            os._exit(0)
        """) == ["{0} False 0"]


def test_asyncio_in_a_child_of_asyncio_fails_at_once_with_the_remedy(shared):
    refusal, blocking = output(shared, """
        import asyncio, os, swiftwater
        db = swiftwater.aio.Client(timeout=None)
        asyncio.run(db.set("k", "v"))
        if not os.fork():
            try:
                asyncio.run(db.get("k"))
            except swiftwater.Error as error:
                print(error)
            print(swiftwater.Client().get("k"))
            os._exit(0)
        os.wait()
    """)
    assert "'spawn'" in refusal and blocking == "b'v'"


@pytest.mark.parametrize("worker", ["sync", "gevent"])
def test_gunicorn_preloads_a_client(shared, worker):
    (shared.directory / "web.py").write_text(textwrap.dedent(f"""
        import swiftwater
        db = swiftwater.Client()
        db.get("settings")
        def app(_, start):
            with db.lock("web"):
                start("200 OK", [])
                return [b"%d" % db.increment("{worker}")]
    """))
    address = free_address()
    shared.spawn("gunicorn", sys.executable, "-m", "gunicorn", "--preload", "-k", worker, "-w", 2, "-b", address, "web:app",
                 env=environment(shared) | {"HOME": shared.directory})
    with httpx.Client(base_url=f"http://{address}", timeout=PATIENCE, trust_env=False) as web, ThreadPoolExecutor(30) as pool:
        eventually(lambda: web.get("/").text == "1", "gunicorn serves", ignoring=httpx.ConnectError)
        assert sorted(pool.map(lambda _: int(web.get("/").text), range(30))) == [*range(2, 32)]


def test_a_greenlet_that_waits_lets_the_others_run(shared):
    assert output(shared, """
        from gevent import monkey; monkey.patch_all()
        import gevent, swiftwater
        db = swiftwater.Client()
        change = gevent.spawn(next, db.watch(key="green"))
        with db.lock("green-door", ttl=2):
            waiter = gevent.spawn(db.lock, "green-door")
            gevent.sleep(3)
            db.set("green", "x")
        print(change.get().value, waiter.get().check(), len(db.keys("green")))
    """) == ["b'x' None 2"]


def test_a_signal_handler_may_close_the_client_during_a_call(cluster):
    assert output(cluster, f"""
        import os, signal, swiftwater
        db = swiftwater.Client(timeout=None)
        db.get("k")
        signal.signal(signal.SIGALRM, lambda *_: db.close())
        os.kill({cluster[0].pid}, signal.SIGSTOP)
        signal.alarm(1)
        try:
            while True:
                db.get("k")
        except swiftwater.Error as error:
            print(error)
    """) == ["the client is closed"]


def test_calls_that_an_alarm_interrupts_leave_a_silent_member(shared):
    relay = Relay(shared[0])
    relay.is_silent = True
    assert output(shared, f"""
        import contextlib, signal, swiftwater
        def give_up(*_):
            raise TimeoutError
        db = swiftwater.Client(["{relay.endpoint}", "{shared[0].endpoint}"])
        signal.signal(signal.SIGALRM, give_up)
        for _ in range(10):
            with contextlib.suppress(TimeoutError):
                signal.alarm(1)
                db.get("k")
                signal.alarm(0)
                print("served")
                break
    """) == ["served"]


@pytest.mark.cluster(failover=True)
def test_a_view_stays_cut_off_at_a_member_without_a_quorum(cluster):
    view = cluster.enter_context(sw.Client(cluster[0].endpoint)).view("")
    for member in cluster.members[1:]:
        member.kill()
    eventually(lambda: view.is_cut_off, "the view notices", 30)
    # The member accepts watches, but cannot know of newer writes.
    for _ in range(30):
        time.sleep(0.1)
        assert view.is_cut_off
    cluster.start()
    eventually(lambda: not view.is_cut_off, "the view is current")


def through_faults(cluster):
    """Yields a client before the faults, with the leader frozen, and after a restart of all members."""
    db = cluster.enter_context(sw.Client(cluster.endpoints, timeout=PATIENCE))
    yield db
    cluster.cli("transfer-leadership", "n1", "--timeout", "60s")
    cluster[0].pause()
    yield db
    cluster.kill()
    yield None
    cluster.start()
    yield db


@pytest.mark.cluster(failover=True)
def test_the_scheduler_example_ticks_through_faults_and_hands_over(cluster):
    assert len((EXAMPLES / "scheduler.py").read_text().splitlines()) <= 15
    copies = {name: cluster.spawn(name, sys.executable, EXAMPLES / "scheduler.py", name, env=environment(cluster)) for name in "ab"}

    def next_tick(db):
        with db.watch(key="tick", duration=PATIENCE) as watch:
            return [next(watch), next(watch)][-1].value.decode().split()[0]

    for db in filter(None, through_faults(cluster)):
        leader = next_tick(db)
    copies.pop(leader).stop(signal.SIGINT)
    assert next_tick(db) in copies
    # A leader ticks at most once a second.
    last = db.entry("tick")
    ticks = [db.get("tick", at=revision) for revision in range(last.created, last.revision + 1)
             if db.entry("tick", at=revision).revision == revision]
    assert len(set(ticks)) == len(ticks)


@pytest.mark.cluster(failover=True)
def test_the_feature_flags_example_follows_the_store_and_ends_on_ctrl_c(cluster):
    assert len((EXAMPLES / "feature_flags.py").read_text().splitlines()) <= 25
    address = free_address()
    server = cluster.spawn("uvicorn", sys.executable, "-m", "uvicorn", "--port", address.split(":")[1], "feature_flags:app",
                           env=environment(cluster))

    def answers(value, may_be_outdated):
        eventually(lambda: httpx.get(f"http://{address}/dark", timeout=PATIENCE, trust_env=False).json()
                   == {"value": value, "may_be_outdated": may_be_outdated}, f"the flag is {value}", ignoring=httpx.ConnectError)

    for number, db in enumerate(through_faults(cluster)):
        if db:
            db.set("flags/dark", value := str(number))
        answers(value, may_be_outdated=not db)
    for member in cluster.members:
        member.pause()
    assert server.stop(signal.SIGINT) == 0 and "Traceback" not in server.log()


def test_the_feature_flags_example_serves_one_test_client_after_another(shared):
    shared.cli("set", "flags/dark", "on")
    assert output(shared, """
        from fastapi.testclient import TestClient
        from feature_flags import app
        for _ in range(2):
            with TestClient(app) as web:
                print(web.get("/dark").json()["value"])
    """) == ["on", "on"]


@pytest.mark.cluster(failover=True)
def test_the_recipes_of_the_manual_survive_a_frozen_leader(cluster):
    def recipe(name, old, new):
        program = blocks(page(name), "python")[0]
        assert old in program
        program = program.replace(old, new).replace("127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403", ",".join(cluster.endpoints))
        return cluster.spawn("recipe", sys.executable, "-uc", program, env={"PYTHONPATH": python_package.SOURCE}, stdout=subprocess.PIPE)

    cluster.cli("transfer-leadership", "n1")
    worker, watcher = recipe("use/leases", "wait(1)", "wait()"), recipe("use/watches", "break", "pass")
    db = cluster.enter_context(sw.Client(cluster.endpoints))
    assert worker.child.stdout.readline() and watcher.child.stdout.readline() and watcher.child.stdout.readline()
    cluster[0].pause()
    db.set("jobs/next", "x", ttl=11)
    assert [watcher.child.stdout.readline() for _ in range(2)] == [b"b'jobs/next' b'x'\n", b"b'jobs/next' None\n"]
    assert db.get("workers/b") and worker.is_running

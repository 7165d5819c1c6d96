"""The work queue, in every client. test_rules_LANGUAGE.py runs these for the other languages."""

import pytest
import test_client_rules
from client_drivers import built, scenario
from expect import eventually

pytestmark = [pytest.mark.cluster(members=1)]
db = test_client_rules.db
NO_COMMITS = {"cli": "a command has no transaction of its own"}


@pytest.fixture(scope="module")
def clients():
    return built("python,asyncio,cli")


class Jobs:
    """One queue, as one driver sees it."""

    def __init__(self, client, queue, **options):
        self.client = client
        self.options = dict(options, queue=queue)

    def call(self, op, **fields):
        return self.client.call(op, **self.options, **fields)

    def put(self, value, job, **fields):
        assert self.call("put", value=value, job=job, **fields) == {"job": job, "duplicate": False}

    def work(self, **fields):
        return self.client.start("work", **self.options, **fields)

    def proceed(self, worker, job):
        self.client.call("proceed", target=worker.id, job=job)

    def drain(self, **fields):
        """Works until no job is left, and returns the events."""
        return events_of(self.work(until_empty=True, **fields))

    def has(self, **counts):
        return self.call("counts") == dict.fromkeys(["waiting", "running", "delayed", "dead"], 0) | counts


def events_of(worker):
    """Waits until the worker has returned."""
    events = []
    while "event" in (line := worker.next()):
        events.append(line)
    return events


def starts(events):
    return [(event["job"], event["attempt"]) for event in events if event["event"] == "started"]


@pytest.mark.main_path
@scenario(rule=None)
def test_jobs_run_in_order_and_an_id_in_use_adds_nothing(me, cluster):
    jobs = Jobs(me.connect(), me.name)
    jobs.put("first", "z")
    unnamed = jobs.call("put", value="zweiter Auftrag ä")
    assert jobs.call("put", value="again", job="z") == {"job": "z", "duplicate": True}
    jobs.put("third", "a")
    assert not unnamed["duplicate"] and jobs.has(waiting=3)
    events = jobs.drain(concurrency=1)
    assert starts(events) == [("z", 1), (unnamed["job"], 1), ("a", 1)]
    assert [event["payload"] for event in events] == ["first", "zweiter Auftrag ä", "third"]
    assert events[0]["token"] < events[1]["token"] < events[2]["token"]
    assert jobs.has()
    jobs.put("the ID is free again", "z")


@scenario(rule=None)
def test_a_job_that_keeps_failing_is_buried_and_can_be_retried_or_cancelled(me, cluster):
    jobs = Jobs(me.connect(), me.name, attempts=3, backoff=0)
    jobs.put("fail", "bad")
    jobs.put("flaky", "shaky")
    assert sorted(starts(jobs.drain())) == [(job, attempt) for job in ("bad", "shaky") for attempt in (1, 2, 3)]
    [letter] = jobs.call("dead")
    assert (letter["job"], letter["payload"], letter["attempt"]) == ("bad", "fail", 3) and "boom" in letter["error"]
    assert [jobs.call("retry_job", job="bad") for _ in range(2)] == [True, False]
    assert jobs.has(waiting=1)
    assert [jobs.call("cancel_job", job="bad") for _ in range(2)] == [True, False]
    assert jobs.has()


@scenario(rule="Outcomes", **NO_COMMITS)
def test_a_commit_repeats_only_its_function_and_is_refused_after_a_cancel(me, cluster, db):
    jobs = Jobs(me.connect(), me.name, scope=["app/"], values="text")
    jobs.put("conflict", "contended")
    jobs.put("commit fail", "raises-later")
    jobs.put("hold commit", "cancelled")
    worker = jobs.work(concurrency=1, until_empty=True)
    assert [worker.next()["event"] for _ in range(5)] == ["started", "committed", "started", "committed", "started"]
    assert jobs.call("cancel_job", job="cancelled")
    jobs.proceed(worker, "cancelled")
    assert [(event["event"], event["reason"]) for event in events_of(worker)] == [("commit_failed", "claimLost")]
    assert db.scope(f"app/{me.name}-done/").get_many(["contended", "raises-later", "cancelled"]) == [b"2", b"1", None]
    assert db.count(f"app/{me.name}/") == 0


@scenario(rule="Cleanup")
def test_a_worker_that_is_stopped_finishes_its_jobs_and_takes_no_more(me, cluster, db):
    jobs = Jobs(me.connect(), me.name)
    jobs.put("hold", "running")
    worker = jobs.work(concurrency=1, ttl=600)
    worker.until(event="started")
    [claim] = db.range(f"{me.name}/.claims/")
    jobs.put("", "waiting")
    jobs.client.call("release", target=worker.id)
    assert jobs.has(running=1, waiting=1) and worker.is_silent
    jobs.proceed(worker, "running")
    assert events_of(worker) == [] and jobs.has(waiting=1)
    with pytest.raises(test_client_rules.sw.LeaseLost):
        db.set("orphan", "", lease=claim.lease)
    idle = jobs.work()
    assert idle.until(event="started")["attempt"] == 1
    eventually(jobs.has, "the job is finished")
    idle.release()

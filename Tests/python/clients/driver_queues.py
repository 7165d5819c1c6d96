"""The calls on a queue that both Python drivers make."""

import swiftwater
from swiftwater import txn

CALLS = ["put", "counts", "dead", "retry_job", "cancel_job"]


def pick(command, *names):
    return {name: command[name] for name in names if name in command}


def queue_for(db, command):
    return db.queue(command["queue"], **pick(command, "attempts", "backoff", "limit", "keep"))


def put_arguments(command):
    return {"payload": command["value"], "id": command.get("job"), **pick(command, "delay")}


def work_arguments(command):
    return pick(command, "concurrency", "ttl", "job_timeout", "until_empty")


def call(db, command):
    jobs = queue_for(db, command)
    match command["op"]:
        case "put" if command.get("in_transaction"):
            return db.transact(txn.put(jobs, **put_arguments(command)), **pick(command, "timeout"))
        case "put":
            return jobs.put(**put_arguments(command), **pick(command, "timeout"))
        case "counts" | "dead" as op:
            return getattr(jobs, op)(**pick(command, "timeout"))
        case op:
            return getattr(jobs, op.removesuffix("_job"))(command["job"], **pick(command, "timeout"))


def as_json(result):
    match result:
        case txn.Result():
            return as_json(result.results[0])
        case swiftwater.Enqueued():
            return {"job": result.id, "duplicate": result.duplicate}
        case swiftwater.QueueCounts():
            return result._asdict()
        case list():
            return [{"job": job.id, "payload": job.payload, "attempt": job.attempt, "error": job.error} for job in result]
    return result

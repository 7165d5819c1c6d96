"""One measure of `scripts/bench queue`. Arguments: a library; noop, commit or latency; a number of jobs; an address; the servers' PIDs."""

import asyncio
import contextlib
import importlib.util
import json
import os
import statistics
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any

import swiftwater.aio

LIBRARY, MEASURE, COUNT, ADDRESS, *SERVERS = sys.argv[1:]
CONCURRENCY = 64
# A handler calls it with the job's payload, after any write.
Report = Callable[[str], None]


@dataclass
class Library:
    put: Callable[[str], Awaitable[object]]
    work: Callable[[], Coroutine[Any, Any, object]]
    put_all: Callable[[list[str]], Awaitable[object]] | None = None
    count_writes: Callable[[], Awaitable[int]] | None = None
    # A plain write, for comparison with the latency.
    set: Callable[[str], Awaitable[object]] | None = None


async def open_swiftwater(report: Report) -> Library:
    async def handle(job: swiftwater.aio.Job[str, str]) -> None:
        async def write(tx: swiftwater.aio.Transaction[str, str]) -> None:
            tx.set(f"results/{job.id}", job.payload)

        if MEASURE == "commit":
            await job.commit(write)
        report(job.payload)

    async def work() -> None:
        workers = CONCURRENCY if MEASURE == "latency" else 1
        await asyncio.gather(*(consumer.queue("jobs").work(handle, concurrency=CONCURRENCY // workers) for _ in range(workers)))

    producer, consumer = (swiftwater.aio.Client(ADDRESS).scope("bench/", values=swiftwater.TEXT) for _ in range(2))
    await producer.delete_all()
    return Library(producer.queue("jobs").put, work, count_writes=lambda: producer.count("results/"),
                   set=lambda value: producer.set("key", value))


async def open_pgqueuer(report: Report) -> Library:
    async def handle(job: Any) -> None:
        if MEASURE == "commit":
            # A single statement is a transaction, and needs one round trip.
            await pool.execute("insert into results values ($1, $2)", job.id, job.payload)
        report(job.payload.decode())

    async def put_all(payloads: list[str]) -> None:
        await queries.enqueue(["job"] * len(payloads), [payload.encode() for payload in payloads], [0] * len(payloads))
        await producer.execute("analyze")

    asyncpg, pgqueuer = import_module("asyncpg"), import_module("pgqueuer")
    url = f"postgresql://postgres@{ADDRESS}/postgres"
    producer = await asyncpg.connect(url)
    await producer.execute("drop schema public cascade; create schema public; create table results (id bigint primary key, value bytea)")
    queries = pgqueuer.Queries(pgqueuer.AsyncpgDriver(producer))
    await queries.install()
    pool = await asyncpg.create_pool(url)
    worker = pgqueuer.PgQueuer(pgqueuer.AsyncpgDriver(await asyncpg.connect(url)))
    worker.entrypoint("job")(handle)
    # pgqueuer allows batches of at most half the concurrency.
    return Library(lambda payload: queries.enqueue("job", payload.encode()),
                   lambda: worker.run(batch_size=CONCURRENCY // 2, max_concurrent_tasks=CONCURRENCY),
                   put_all, lambda: producer.fetchval("select count(*) from results"))


def empty_valkey() -> str:
    url = f"redis://{ADDRESS}"
    import_module("redis").from_url(url).flushall()
    return url


async def open_saq(report: Report) -> Library:
    async def handle(_: object, payload: str) -> None:
        report(payload)

    saq = import_module("saq")
    queue = saq.Queue.from_url(empty_valkey())
    return Library(lambda payload: queue.enqueue("job", payload=payload, ttl=-1),
                   saq.Worker(queue, [("job", handle)], concurrency=CONCURRENCY).start)


async def open_arq(report: Report) -> Library:
    async def handle(_: object, payload: str) -> None:
        report(payload)

    arq = import_module("arq")
    pool = await arq.create_pool(arq.connections.RedisSettings.from_dsn(empty_valkey()))
    worker = arq.Worker([arq.func(handle, name="job")], redis_pool=pool, max_jobs=CONCURRENCY, poll_delay=0.001, keep_result=0)
    return Library(lambda payload: pool.enqueue_job("job", payload), worker.async_run)


async def open_bullmq(report: Report) -> Library:
    async def handle(job: Any, _: object) -> None:
        report(job.data["payload"])

    bullmq = import_module("bullmq")
    options = {"connection": empty_valkey()}
    queue = bullmq.Queue("jobs", options)
    worker = bullmq.Worker("jobs", handle, {**options, "concurrency": CONCURRENCY, "autorun": False})
    return Library(lambda payload: queue.add("job", {"payload": payload}, {"removeOnComplete": True}), worker.run)


async def open_dramatiq(report: Report) -> Library:
    def handle(payload: str) -> None:
        with mutex:
            report(payload)

    async def work() -> None:
        dramatiq.Worker(broker, worker_threads=CONCURRENCY).start()
        await asyncio.Event().wait()

    dramatiq = import_module("dramatiq")
    mutex = threading.Lock()
    broker = import_module("dramatiq.brokers.redis").RedisBroker(url=empty_valkey(), middleware=[dramatiq.middleware.Retries()])
    actor = dramatiq.actor(handle, broker=broker)
    return Library(lambda payload: asyncio.to_thread(actor.send, payload), work)


def clocks() -> tuple[float, float, float]:
    """The time, and the processor time of this process and of the servers with their children."""
    children = [child for pid in SERVERS for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    servers = 0.0
    for pid in SERVERS + children:
        # The clock of clock_getcpuclockid(3). A child may have exited.
        with contextlib.suppress(OSError):
            servers += time.clock_gettime(~int(pid) << 3 | 2)
    return time.perf_counter(), time.process_time(), servers


class Tally:
    """Counts the jobs that have run, and reads the clocks after a tenth and after nine tenths of them."""

    def __init__(self, count: int) -> None:
        self.marks = (count // 10, count * 9 // 10)
        self.readings: list[tuple[float, float, float]] = []
        self.seen: list[str] = []
        self.reported_at = 0.0
        self.goal = 0
        self.reached = asyncio.Event()
        self.loop = asyncio.get_running_loop()

    def report(self, payload: str) -> None:
        self.reported_at = time.perf_counter()
        self.seen.append(payload)
        if len(self.seen) in self.marks:
            self.readings.append(clocks())
        if len(self.seen) == self.goal:
            self.loop.call_soon_threadsafe(self.reached.set)

    async def wait(self, worker: asyncio.Task[object]) -> None:
        reached = asyncio.create_task(self.reached.wait())
        await asyncio.wait([reached, worker], return_when=asyncio.FIRST_COMPLETED)
        if worker.done():
            raise RuntimeError(f"the worker returned {worker.result()!r} after {len(self.seen)} jobs")
        self.reached.clear()


async def measure_rate(library: Library, tally: Tally, payloads: list[str]) -> dict[str, float]:
    if library.put_all:
        await library.put_all(payloads)
    else:
        for start in range(0, len(payloads), 40):
            await asyncio.gather(*map(library.put, payloads[start:start + 40]))
    tally.goal = len(payloads)
    await tally.wait(asyncio.create_task(library.work()))
    if MEASURE == "commit" and library.count_writes and (writes := await library.count_writes()) != len(payloads):
        raise RuntimeError(f"{len(payloads)} jobs stored {writes} writes")
    jobs = tally.marks[1] - tally.marks[0]
    seconds, worker, servers = ((after - before) / jobs for before, after in zip(*tally.readings, strict=True))
    return {f"{MEASURE}_rate": 1 / seconds, f"{MEASURE}_worker_us": 1e6 * worker, f"{MEASURE}_servers_us": 1e6 * servers}


async def measure_latency(library: Library, tally: Tally, payloads: list[str]) -> dict[str, float]:
    worker = asyncio.create_task(library.work())
    await asyncio.sleep(0.5)
    seconds: dict[str, list[float]] = {}
    for payload in payloads:
        # The pauses let the last job end, and its worker become idle.
        await asyncio.sleep(0.005)
        tally.goal += 1
        began = time.perf_counter()
        await library.put(payload)
        await tally.wait(worker)
        seconds.setdefault("latency_ms", []).append(tally.reported_at - began)
        if library.set:
            await asyncio.sleep(0.005)
            began = time.perf_counter()
            await library.set(payload)
            seconds.setdefault("set_ms", []).append(time.perf_counter() - began)
    return {name: 1000 * statistics.median(times) for name, times in seconds.items()}


async def main() -> None:
    openers = {"swiftwater": open_swiftwater, "pgqueuer": open_pgqueuer, "saq": open_saq, "arq": open_arq, "bullmq": open_bullmq,
               "dramatiq": open_dramatiq}
    payloads = [f"{number:0100}" for number in range(int(COUNT))]
    tally = Tally(len(payloads))
    figures = await (measure_latency if MEASURE == "latency" else measure_rate)(await openers[LIBRARY](tally.report), tally, payloads)
    if sorted(tally.seen) != payloads:
        raise RuntimeError("a job has run twice")
    print(json.dumps(figures), flush=True)
    # Each library has its own way to stop, and some take seconds.
    os._exit(0)


(import_module("uvloop") if importlib.util.find_spec("uvloop") else asyncio).run(main())

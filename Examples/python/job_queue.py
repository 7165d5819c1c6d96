"""Eight workers drain jobs/, and keep each result for a day. Usage: job_queue.py HOST:PORT,… [ca=FILE user=NAME password=SECRET]"""

import random
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from swiftwater import Client, LockLost, LockTimeout, txn


def work(db: Client) -> None:
    while jobs := db.keys("jobs/", limit=100):
        job = random.choice(jobs)
        with suppress(LockTimeout, LockLost), db.lock(b"locks/" + job, wait=0) as lock:
            if isinstance(task := db.get(job), bytes):
                result = txn.set(job.replace(b"jobs/", b"results/", 1), task.decode().upper(), ttl=86400)
                db.transact(txn.delete(job), result, when=[lock.fence])


options: dict[str, Any] = dict(word.split("=", 1) for word in sys.argv[2:])
with Client(sys.argv[1], timeout=None, **options) as db, ThreadPoolExecutor(8) as pool:
    list(pool.map(work, [db] * 8))

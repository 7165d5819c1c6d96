"""All libraries contend for one lock, through every kind of fault at once."""

import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor, as_completed

import pytest
from client_drivers import Driver, Failed, built
from expect import eventually
from test_client_programs import leases
from test_client_rules import FOREVER, sw

# The time limit leaves out the fixtures, because the first build takes minutes.
pytestmark = [pytest.mark.suite(slow=True, heavy=True, seconds=90, needs=("tsc",), setup=("typescript",)),
              pytest.mark.cluster(failover=True), pytest.mark.timeout(300, func_only=True)]
CONTENDERS = 200
BURST = 10_000
# Seconds that the last contender may have to wait.
QUEUE_PATIENCE = 240


@pytest.fixture(scope="module")
def clients():
    return built("python,asyncio,typescript,swift")


class Door:
    """The lock's holders, one after the other. Some of them start a burst, or freeze the leader."""

    def __init__(self, cluster, drivers):
        self.cluster, self.drivers = cluster, drivers
        self.db = cluster.enter_context(sw.Client(cluster.endpoints, timeout=60))
        self.inside = threading.Lock()
        self.tokens, self.bursts, self.abandoned = [], [], []
        self.frozen = None

    def contend(self, driver, chance):
        """Gives up a few times, in different ways, until it has held the lock once."""
        limits = [{"cancel_after": chance.uniform(0.0001, 0.02)}, {"cancel_after": chance.uniform(0, 10)}, {"wait": chance.uniform(0, 10)}]
        for limit in [*chance.sample(limits, 3), {}]:
            command = driver.start("lock", name="door", ttl=chance.choice([30, FOREVER]), stubborn=True, **limit)
            try:
                held = command.next(QUEUE_PATIENCE)
            except Failed as error:
                assert limit and error.kind in ("Cancelled", "LockTimeout"), error
                self.abandoned.append(error.kind)
                continue
            self.visit(held)
            driver.call("release", target=command.id)
            try:
                command.result()
            except Failed as error:
                assert "cancel_after" in limit and error.kind == "Cancelled", error
            return

    def visit(self, held):
        assert self.inside.acquire(blocking=False), "the lock has two holders"
        self.tokens.append(held["token"])
        if len(self.tokens) in (5, 45):
            calls = [{"op": "increment", "key": "count"}, {"op": "get", "key": "count"}]
            self.bursts += [driver.start("burst", calls=calls, times=BURST // 2) for driver in self.drivers]
        if len(self.tokens) == 50:
            self.frozen = self.cluster.leader()
            self.frozen.pause()
        if len(self.tokens) == 150:
            self.frozen.resume()
        assert min(entry.created for entry in self.db.range("door/")) == held["token"], "the holder is not the first in the queue"
        self.inside.release()


def test_two_hundred_contenders_never_share_a_lock_and_leave_no_lease(cluster, clients):
    seed = int(os.environ.get("SWIFTWATER_SEED", 1))
    drivers = [Driver(cluster, name, cluster.endpoints, timeout=QUEUE_PATIENCE) for name in clients]
    for driver in drivers:
        driver.call("get", key="count")
    door = Door(cluster, drivers)
    with ThreadPoolExecutor(CONTENDERS) as pool:
        contenders = [pool.submit(door.contend, drivers[number % len(drivers)], random.Random(f"{seed} {number}"))
                      for number in range(CONTENDERS)]
        for contender in as_completed(contenders):
            if error := contender.exception():
                # The others would wait for a lock that is never released.
                for driver in drivers:
                    driver.process.kill()
                raise error
    assert door.tokens == sorted(set(door.tokens)) and len(door.tokens) == CONTENDERS
    assert len(door.abandoned) >= CONTENDERS // 4
    for burst in door.bursts:
        assert not [line for line in burst.next(QUEUE_PATIENCE)["result"] if "error" in line]
    assert int(door.db.get("count")) == len(door.bursts) * BURST // 2
    eventually(lambda: not leases(cluster.leader()), "no lease is left", 20)
    assert door.db.count("door/") == 0

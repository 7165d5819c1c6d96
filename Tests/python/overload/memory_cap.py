"""Three members that may map 700 MiB each are filled to their quota and emptied, with a watcher, a backup and a killed member.

    memory_cap.py BINARIES [SIZE…]      one round for each value size; 262144 and 300 unless others are given
"""

import base64
import concurrent.futures
import itertools
import sys

import grpc
import httpx

from etcd_services import Watches, fails, rpc
from expect import equal, true
from runner import Runner
from sized import Sized, batch_size, count, puts

NO_SPACE = ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")


def fill_up(store, size):
    """Returns how many keys were acknowledged."""
    step = batch_size(size)
    firsts = itertools.count(0, step)

    def write(_):
        for done, first in enumerate(firsts):
            try:
                store.kv.Txn(puts(b"junk/", range(first, first + step), size), timeout=60)
            except grpc.RpcError as error:
                equal((error.code().name, error.details()), NO_SPACE)
                return done * step
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return sum(pool.map(write, range(4)))


def alarms(store):
    return {alarm.alarm for alarm in store.maintenance.Alarm(rpc.AlarmRequest()).alarms}


def list_as_json(endpoint, keys, size):
    """Lists that may be too long for this member are refused at worst, and a page is served."""
    def ask(limit):
        body = {"key": base64.b64encode(b"/junk/").decode(), "range_end": "AA==", "limit": limit}
        return httpx.post(f"http://{endpoint}/v3/kv/range", json=body, timeout=60, trust_env=False)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        equal({answer.status_code for answer in pool.map(ask, [keys, keys // 3, keys // 6, keys // 6])} - {200, 429}, set())
    page = ask(keys // 50).json()
    equal((len(page["kvs"]), page["more"], base64.b64decode(page["kvs"][-1]["value"])), (keys // 50, True, bytes(size)))


def fill_and_empty(cluster, number, size):
    """One member is down while the store fills, and so has to catch up from a snapshot."""
    absent, asked = number % 3, (number + 1) % 3
    cluster.kill(absent)
    store = cluster.stores[asked]
    equal(count(store, b"kept/"), number)
    lease = store.grant(3600).ID
    store.put(b"kept/%d" % number, lease=lease)
    written = fill_up(store, size)
    true(written * (size + 220) > 120 << 20, f"only {written} keys fit")
    cluster.restart(absent)
    cluster.connect()
    equal([count(each, b"junk/") for each in cluster.stores], [written] * 3)
    equal(alarms(store), {rpc.NOSPACE})
    fails(*NO_SPACE, store.leases.LeaseGrant, rpc.LeaseGrantRequest(TTL=60))
    equal(next(store.leases.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]))).TTL, 3600)
    true(sum(len(part.blob) for part in store.maintenance.Snapshot(rpc.SnapshotRequest())) > written * size, "a whole backup")
    list_as_json(cluster.endpoints[asked], written, size)
    with Watches(store).create(**store.all(b"junk/")) as watch:
        watch.next()
        equal(store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all(b"junk/")), timeout=60).deleted, written)
        store.put(b"resumed")
        equal(len(watch.events(written)), written)
    equal([(count(each, b"junk/"), count(each, b"kept/"), alarms(each)) for each in cluster.stores], [(0, number + 1, set())] * 3)
    print(f"      {written} keys; peak MiB: address space {cluster.mebibytes('VmPeak')}, resident {cluster.mebibytes('VmHWM')}")


def main():
    runner = Runner()
    with Sized(sys.argv[1], cap=700 << 20) as cluster:
        for number, size in enumerate(map(int, sys.argv[2:] or [262_144, 300])):
            if not runner.check(f"filled with values of {size} bytes, and emptied", fill_and_empty, cluster, number, size):
                print("exit codes:", [process.poll() for process in cluster.processes])
                break
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

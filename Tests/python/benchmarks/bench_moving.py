"""How long a store takes to move from etcd and back, while a writer goes on: values of 1 KiB in one member of etcd.

    bench_moving.py BINARIES MEBIBYTES
"""

import os
import sys
import time

from etcd_stores import ETCDCTL, Etcd
from expect import equal, eventually
from moving_clients import Client, Move, Moved, Writer, rpc, services


def measure(binaries, mebibytes):
    def timed(what, call):
        began = time.monotonic()
        result = call()
        print(f"{what}: {time.monotonic() - began:.1f} s", flush=True)
        return result

    with Etcd(1, ["--quota-backend-bytes", str(8 << 30)], binaries=binaries) as etcd:
        client = Client(etcd.endpoints)

        def fill_up():
            for start in range(0, mebibytes * 1024, 128):
                puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"%09d" % number, value=os.urandom(1024))) for number in
                        range(start, start + 128)]
                client.ask(services.KVStub, "Txn", rpc.TxnRequest(success=puts), timeout=60)

        timed(f"{mebibytes} MiB put into etcd", fill_up)
        move = Move(etcd.endpoints)
        writer = Writer(0, move)
        writer.start()
        ours = timed("imported, and three members have it",
                     lambda: etcd.enter_context(Moved(etcd.endpoints[0], "--follow", binaries=binaries)))
        move.new = ours.endpoints
        print(f"imported: {ours.import_seconds:.1f} s of that, {ours.import_mebibytes:.0f} MiB of memory")
        timed("caught up", lambda: ours.mirror("--until-caught-up").communicate())
        out, errors = timed("switched over", lambda: ours.mirror("--switch-over").communicate())
        print(out, errors)
        count = writer.count
        eventually(lambda: writer.count > count + 10, "the writer goes on", 30)
        writer.stopped = True
        equal(writer.error, None)
        etcd.run(ETCDCTL, "--endpoints", etcd.endpoints[0], "alarm", "disarm", status=0)
        print(*timed("compared, and back in etcd", lambda: ours.mirror("--switch-over", to="--to-etcd").communicate()))


if __name__ == "__main__":
    measure(sys.argv[1], int(sys.argv[2]))

"""How long writers wait when the leader is restarted on purpose.

    handover.py BINARIES [--times 20] [--writers 8] [--most 50]

Three members on loopback; writers, each at a follower, write without a pause. The leader is ended with SIGTERM and started again,
so many times. The gap is the longest time without an acknowledged write around each end. Ends with 1 when the median gap is
above `--most` milliseconds, a write that was acknowledged is gone, or a member does not exit with 0 within five seconds.
"""

import argparse
import statistics
import sys
import threading
import time

import grpc
from failover import longest_gap, settled_leader
from fleet import Fleet
from swiftwater.v1 import kv_pb2
from verdict import verdict

# docs/start/install.md promises this.
STOP_SECONDS = 5


class Writer(threading.Thread):
    """Writes numbers to a key of its own, to whoever takes them."""

    def __init__(self, number, members):
        super().__init__(daemon=True)
        self.number, self.members = number, members
        self.acknowledged, self.last, self.done = [], 0, False

    def run(self):
        place = self.number
        value = 0
        while not self.done:
            value += 1
            try:
                member = self.members[place % len(self.members)]
                member.kv.Set(kv_pb2.SetRequest(key=b"handover-%d" % self.number, value={"data": b"%d" % value}), timeout=2)
                self.last = value
                self.acknowledged.append(time.monotonic())
            except grpc.RpcError:
                place += 1
                time.sleep(0.001)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries")
    parser.add_argument("--times", type=int, default=20)
    parser.add_argument("--writers", type=int, default=8)
    parser.add_argument("--most", type=float, default=50)
    options = parser.parse_args()
    gaps, stops, codes = [], [], []
    with Fleet(failover=True, binaries=options.binaries) as cluster:
        members = cluster.start().members
        writers = [Writer(number, members) for number in range(options.writers)]
        for writer in writers:
            writer.start()
        for turn in range(options.times):
            settled_leader(members)
            time.sleep(1)
            leader = cluster.leader()
            began = time.monotonic()
            codes.append(leader.stop())
            stops.append(time.monotonic() - began)
            time.sleep(1.5)
            end = time.monotonic()
            gaps.append(longest_gap(began - 0.2, [moment for writer in writers for moment in list(writer.acknowledged)], end))
            print(f"{turn + 1:3}: {leader.name} ended with {codes[-1]} in {stops[-1]:.2f} s, {gaps[-1]:.0f} ms without a write", flush=True)
            leader.start()
        for writer in writers:
            writer.done = True
        for writer in writers:
            writer.join(5)
        settled_leader(members)
        lost = 0
        for writer in writers:
            lost += int(members[0].kv.Get(kv_pb2.GetRequest(key=b"handover-%d" % writer.number), timeout=60).value.data) < writer.last
        count = sum(len(writer.acknowledged) for writer in writers)
    print(f"median {statistics.median(gaps):.0f} ms, worst {max(gaps):.0f} ms, {count:,} writes acknowledged, {lost} keys went back")
    sys.exit(verdict(("keys that went back", lost, 0), ("median gap, ms", statistics.median(gaps), options.most),
                     ("longest stop, s", max(stops), STOP_SECONDS), ("unclean exits", sum(map(bool, codes)), 0)))


if __name__ == "__main__":
    main()

"""How long writers wait when the leader is lost.

    failover.py BINARIES [--fault kill|freeze|cut] [--times 20] [--writers 8] [--median MS] [--worst MS] [-- FLAGS…]

Three members, and writers that write without a pause, each to a member of its own; when that does not answer they try the
others at once. So many times the leader is killed (SIGKILL), frozen (SIGSTOP), or cut off so that every packet from and to it
vanishes without a word. The gap is the longest time without an acknowledged write after that. FLAGS are passed on to the members.

Ends with 1 when the median or the worst gap is above its limit, or a write that was acknowledged is gone. `cut` gives each member
a network namespace and needs root and `ip`: without them it fails.
"""

import argparse
import itertools
import os
import shutil
import statistics
import subprocess
import sys
import threading
import time

import grpc
from fleet import Connected, Fleet, until
from swiftwater.v1 import cluster_pb2, kv_pb2
from verdict import verdict

LIMITS = {"kill": (60, 400), "freeze": (800, 2500), "cut": (800, 2500)}


class Wires:
    """A network namespace for each member, and a bridge between them: pulling a plug loses packets without a word."""

    def __init__(self, members):
        self.bridge = f"sw{os.getpid() % 100000}"
        self.names = [f"{self.bridge}-{i + 1}" for i in range(members)]
        self.addresses = [f"10.177.0.{i + 1}" for i in range(members)]
        self.ip("link", "add", self.bridge, "type", "bridge")
        self.ip("address", "add", "10.177.0.254/24", "dev", self.bridge)
        self.ip("link", "set", self.bridge, "up")
        for name, address in zip(self.names, self.addresses, strict=True):
            self.ip("netns", "add", name)
            self.ip("link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
            self.ip("link", "set", name, "master", self.bridge, "up")
            self.ip("-n", name, "address", "add", f"{address}/24", "dev", "eth0")
            self.ip("-n", name, "link", "set", "eth0", "up")
            self.ip("-n", name, "link", "set", "lo", "up")

    def ip(self, *words):
        subprocess.run(["ip", *words], check=True)

    def pull(self, place):
        self.ip("link", "set", self.names[place], "nomaster")

    def plug(self, place):
        self.ip("link", "set", self.names[place], "master", self.bridge)

    def close(self):
        for name in self.names:
            subprocess.run(["ip", "netns", "delete", name], check=False)
        subprocess.run(["ip", "link", "delete", self.bridge], check=False)


class Wired(Connected):
    def __init__(self, rig, name, flags):
        place = int(name[1:]) - 1
        super().__init__(rig, name, [*flags, "--insecure"], f"{rig.wires.addresses[place]}:7401")
        self.prefix = ["ip", "netns", "exec", rig.wires.names[place]]


class Members(Fleet):
    """Three members, each behind a wire of its own when there are some."""

    def __init__(self, binaries, flags, wires):
        self.wires, self.member_type = wires, Wired if wires else Connected
        super().__init__(3, flags, failover=True, binaries=binaries)

    def strike(self, fault, member):
        {"cut": lambda: self.wires.pull(self.members.index(member)), "freeze": member.pause, "kill": member.kill}[fault]()

    def relieve(self, fault, member):
        {"cut": lambda: self.wires.plug(self.members.index(member)), "freeze": member.resume, "kill": member.start}[fault]()


class Writer(threading.Thread):
    """Writes one key after the other, to its own member; to another while that one does not answer."""

    def __init__(self, number, members):
        super().__init__(daemon=True)
        self.number, self.members = number, members
        self.acknowledged, self.done = {}, False

    def run(self):
        place, count = self.number, 0
        while not self.done:
            count += 1
            member = self.members[place % len(self.members)]
            key = b"failover/%d/%d" % (self.number, count)
            try:
                member.kv.Set(kv_pb2.SetRequest(key=key, value={"data": b"x"}), timeout=2)
                self.acknowledged[key] = time.monotonic()
                place = self.number
            except grpc.RpcError as error:
                # UNKNOWN is the answer of a member that is well: what it passed on to the leader is in doubt.
                place += error.code() != grpc.StatusCode.UNKNOWN
                time.sleep(0.001)


def settled_leader(members):
    """Waits until all follow one leader and have what it has, and returns it."""
    def find():
        seen = {member: member.status(1) for member in members}
        commits = [status.commit_index for status in seen.values()]
        leaders = [member for member, status in seen.items() if status.role == cluster_pb2.ROLE_LEADER]
        is_agreed = len(leaders) == 1 and len({status.leader for status in seen.values()}) == 1
        return is_agreed and max(commits) - min(commits) < 200 and leaders[0]
    return until(find, "the members agree on a leader")


def longest_gap(start, times, end):
    """In milliseconds. The time before the first write counts, and so does the time after the last."""
    return max(after - before for before, after in itertools.pairwise([start, *sorted(t for t in times if start < t < end), end])) * 1000


def gap_after(began, writers, fault):
    """Waits until writes go on, and gives the longest time without one, in milliseconds."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        time.sleep(0.5 if fault == "kill" else 1.5)
        times = sorted(moment for writer in writers for moment in list(writer.acknowledged.values()) if moment > began - 0.2)
        if times and times[-1] > began + (0.4 if fault == "kill" else 1.2):
            return longest_gap(began - 0.2, times, times[-1])
    sys.exit("nothing was written for a minute")


def lost_writes(members, writers):
    """How many acknowledged writes are gone."""
    kept = {key for page in members[0].kv.Keys(kv_pb2.KeysRequest(prefix=b"failover/"), timeout=60) for key in page.keys}
    return sum(key not in kept for writer in writers for key in writer.acknowledged)


def measure(cluster, chosen):
    members = cluster.start().members
    settled_leader(members)
    writers = [Writer(number, members) for number in range(chosen.writers)]
    for writer in writers:
        writer.start()
    gaps = []
    for turn in range(chosen.times):
        settled_leader(members)
        time.sleep(1)
        leader = settled_leader(members)
        began = time.monotonic()
        cluster.strike(chosen.fault, leader)
        gaps.append(gap_after(began, writers, chosen.fault))
        print(f"{turn + 1:3}: {leader.name} lost, {gaps[-1]:.0f} ms without a write", flush=True)
        cluster.relieve(chosen.fault, leader)
    for writer in writers:
        writer.done = True
    for writer in writers:
        writer.join(5)
    settled_leader(members)
    return gaps, lost_writes(members, writers), sum(len(writer.acknowledged) for writer in writers)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries")
    parser.add_argument("--fault", choices=sorted(LIMITS), default="kill")
    parser.add_argument("--times", type=int, default=20)
    parser.add_argument("--writers", type=int, default=8)
    parser.add_argument("--median", type=float, help="the limit in ms: 60 for kill, else 800")
    parser.add_argument("--worst", type=float, help="the limit in ms: 400 for kill, else 2500")
    parser.add_argument("flags", nargs="*", help="for the members, behind --")
    chosen = parser.parse_intermixed_args()
    if chosen.fault == "cut" and (os.geteuid() != 0 or not shutil.which("ip")):
        sys.exit("failover: --fault cut needs root and `ip` (iproute2)")
    median, worst = LIMITS[chosen.fault]
    median, worst = chosen.median or median, chosen.worst or worst
    wires = Wires(3) if chosen.fault == "cut" else None
    try:
        with Members(chosen.binaries, chosen.flags, wires) as cluster:
            gaps, lost, count = measure(cluster, chosen)
    finally:
        if wires:
            wires.close()
    print(f"{chosen.fault}: median {statistics.median(gaps):.0f} ms, worst {max(gaps):.0f} ms, "
          f"{count:,} writes acknowledged, {lost} of them gone")
    return verdict(("lost writes", lost, 0), ("median gap, ms", statistics.median(gaps), median), ("worst gap, ms", max(gaps), worst))


if __name__ == "__main__":
    sys.exit(main())

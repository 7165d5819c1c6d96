"""How long writers wait when the leader is lost.

    failover.py BINARIES [--fault kill|freeze|cut] [--times 20] [--writers 8] [--median MS] [--worst MS] [-- FLAGS…]

Three members, and writers that write without a pause, each to a member of its own; when that does not answer they try the
others at once. So many times the leader is killed (SIGKILL), frozen (SIGSTOP), or cut off so that every packet from and to it
vanishes without a word. The gap is the longest time without an acknowledged write after that. FLAGS are passed on to the members.

Ends with 1 when the median or the worst gap is above its limit, or a write that was acknowledged is gone. `cut` gives each member
a network namespace and needs root and `ip`: without them it fails.
"""

import argparse
import os
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time

from cluster import Cluster, generate_stubs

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
        for name, address in zip(self.names, self.addresses):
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


class Members(Cluster):
    """Three members, each behind a wire of its own when there are some."""

    def __init__(self, binaries, flags, wires):
        self.flags, self.wires = flags, wires
        super().__init__(binaries, endpoints=[f"{address}:7401" for address in wires.addresses] if wires else None)

    def arguments(self, i):
        inside = ["ip", "netns", "exec", self.wires.names[i]] if self.wires else []
        return inside + super().arguments(i) + self.flags + (["--insecure"] if self.wires else [])

    def strike(self, fault, place):
        if fault == "cut":
            self.wires.pull(place)
        else:
            self.processes[place].send_signal(signal.SIGKILL if fault == "kill" else signal.SIGSTOP)

    def relieve(self, fault, place):
        if fault == "cut":
            self.wires.plug(place)
        elif fault == "freeze":
            self.processes[place].send_signal(signal.SIGCONT)
        else:
            self.processes[place].wait(10)
            self.restart(place)


class Writer(threading.Thread):
    """Writes one key after the other, to its own member; to another while that one does not answer."""

    def __init__(self, number, members):
        super().__init__(daemon=True)
        self.number, self.members = number, members
        self.acknowledged, self.done = {}, False

    def run(self):
        import grpc
        place, count = self.number, 0
        while not self.done:
            count += 1
            member = self.members[place % len(self.members)]
            key = b"failover/%d/%d" % (self.number, count)
            try:
                member.kv.Set(member.pb.SetRequest(key=key, value=member.data(b"x")), timeout=2)
                self.acknowledged[key] = time.monotonic()
                place = self.number
            except grpc.RpcError as error:
                # UNKNOWN is the answer of a member that is well: what it passed on to the leader is in doubt.
                place += error.code() != grpc.StatusCode.UNKNOWN
                time.sleep(0.001)


def statuses(members):
    """Of all that answer."""
    import grpc
    for place, member in enumerate(members):
        try:
            yield place, member.cluster.Status(member.cluster_pb.StatusRequest(), timeout=1)
        except grpc.RpcError:
            continue


def settled_leader(members):
    """Waits until all follow one leader and have what it has; gives its place."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        seen = list(statuses(members))
        commits = [status.commit_index for _, status in seen]
        leaders = [place for place, status in seen if status.role == members[0].cluster_pb.ROLE_LEADER]
        agreed = len(seen) == len(members) and len({status.leader for _, status in seen}) == 1
        if agreed and len(leaders) == 1 and max(commits) - min(commits) < 200:
            return leaders[0]
        time.sleep(0.05)
    sys.exit("the members did not agree on a leader within a minute; check the flags after --")


def gap_after(began, writers, fault):
    """Waits until writes go on, and gives the longest time without one, in milliseconds."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        time.sleep(0.5 if fault == "kill" else 1.5)
        times = sorted(moment for writer in writers for moment in list(writer.acknowledged.values()) if moment > began - 0.2)
        if times and times[-1] > began + (0.4 if fault == "kill" else 1.2):
            return max(after - before for before, after in zip(times, times[1:])) * 1000
    sys.exit("nothing was written for a minute")


def lost_writes(members, writers):
    """How many acknowledged writes are gone."""
    kept = set(members[0].keys(prefix=b"failover/"))
    return sum(key not in kept for writer in writers for key in writer.acknowledged)


def measure(cluster, chosen):
    from member import Member
    members = [Member(endpoint) for endpoint in cluster.endpoints]
    settled_leader(members)
    writers = [Writer(number, members) for number in range(chosen.writers)]
    for writer in writers:
        writer.start()
    gaps = []
    for turn in range(chosen.times):
        settled_leader(members)
        time.sleep(1)
        place = settled_leader(members)
        began = time.monotonic()
        cluster.strike(chosen.fault, place)
        gaps.append(gap_after(began, writers, chosen.fault))
        print(f"{turn + 1:3}: n{place + 1} lost, {gaps[-1]:.0f} ms without a write", flush=True)
        cluster.relieve(chosen.fault, place)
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
    stubs = generate_stubs()
    wires = Wires(3) if chosen.fault == "cut" else None
    try:
        with Members(chosen.binaries, chosen.flags, wires) as cluster:
            gaps, lost, count = measure(cluster, chosen)
    finally:
        if wires:
            wires.close()
    del stubs
    print(f"{chosen.fault}: median {statistics.median(gaps):.0f} ms, worst {max(gaps):.0f} ms, "
          f"{count:,} writes acknowledged, {lost} of them gone")
    return 1 if lost or statistics.median(gaps) > median or max(gaps) > worst else 0


sys.exit(main())

"""Watchers and keys with a time to live, in the storm.

Each watcher follows all keys from member to member, as docs/use/watches.md does. In the end they must have heard the same,
each change once and in order, and every acknowledged write among it; and no leased key went too early or too late.
"""

import calendar
import collections
import itertools
import random
import re
import threading
import time

import grpc
from members import CHANNEL
from swiftwater.v1 import kv_pb2, kv_pb2_grpc, lease_pb2, lease_pb2_grpc

# For what the machine and the watchers' own members need beside what is promised.
SLACK_SECONDS = 5


def connect(endpoints):
    return [grpc.insecure_channel(endpoint, CHANNEL) for endpoint in endpoints]


class Watcher(threading.Thread):
    def __init__(self, number, endpoints, seed):
        super().__init__(name=f"watcher {number}", daemon=True)
        self.random = random.Random(f"{seed}/watcher/{number}")
        self.stubs = [kv_pb2_grpc.KVStub(channel) for channel in connect(endpoints)]
        self.at = number % len(endpoints)
        self.next = 0            # the revision to ask for; 0: from now on
        self.heard = []          # (revision, key, whether it was deleted), in order
        self.gone = {}           # leased keys: when their end was heard of
        self.spans = []          # [first revision, last that is told whole]: what was compacted lies between two of them
        self.streams = 0
        self.call, self.stopping = None, threading.Event()

    def run(self):
        while not self.stopping.is_set():
            begun = []
            try:
                self.call = self.stubs[self.at].Watch(kv_pb2.WatchRequest(prefix=b"", from_revision=self.next))
                self.streams += 1
                for message in self.call:
                    if message.compacted_revision:
                        self.next = message.compacted_revision + 1
                        self.spans.append([self.next, self.next - 1])
                        break
                    if not self.spans:
                        self.spans.append([message.revision + 1, message.revision])
                    begun += message.changes
                    while begun and begun[0].revision <= message.revision:
                        self.take(begun.pop(0))
                    self.spans[-1][1] = max(self.spans[-1][1], message.revision)
                    self.next = message.revision + 1
            except grpc.RpcError:
                pass
            self.at = self.random.randrange(len(self.stubs))
            time.sleep(0.05)

    def take(self, change):
        is_deleted = change.type == kv_pb2.Change.DELETE
        self.heard.append((change.revision, change.key, is_deleted))
        if is_deleted and change.key.startswith(b"lease/"):
            self.gone.setdefault(change.key, time.monotonic())

    def stop(self, revision):
        """When it has heard of this revision."""
        until = time.monotonic() + 30
        while (not self.spans or self.spans[-1][1] < revision) and time.monotonic() < until:
            time.sleep(0.05)
        self.stopping.set()
        self.call.cancel()
        self.join(30)


class Lessee(threading.Thread):
    """Sets keys that go by themselves, and keeps some of them alive for a while."""

    def __init__(self, endpoints, seed):
        super().__init__(name="lessee", daemon=True)
        self.random = random.Random(f"{seed}/lessee")
        channels = connect(endpoints)
        self.kv = [kv_pb2_grpc.KVStub(channel) for channel in channels]
        self.leases = [lease_pb2_grpc.LeaseStub(channel) for channel in channels]
        self.keys = {}           # key → [time to live, surely alive from, perhaps kept alive until]
        self.stopping = threading.Event()

    def run(self):
        count = 0
        while not self.stopping.wait(0.2):
            count += 1
            key, ttl, at = b"lease/%d" % count, self.random.choice([1, 2, 4]), self.random.randrange(len(self.kv))
            asked = time.monotonic()
            entry = [ttl, None, None]
            try:
                self.kv[at].Set(kv_pb2.SetRequest(key=key, value=kv_pb2.Value(data=b"v"), ttl_ms=1000 * ttl), timeout=2)
                entry[1] = asked
            except grpc.RpcError:
                pass
            entry[2] = time.monotonic()
            self.keys[key] = entry
            if entry[1] and self.random.random() < 0.5:
                self.keep_alive(key, entry)

    def keep_alive(self, key, entry):
        for _ in range(self.random.randrange(1, 5)):
            at, asked = self.random.randrange(len(self.kv)), time.monotonic()
            try:
                lease = self.kv[at].Get(kv_pb2.GetRequest(key=key), timeout=1).lease
                if not lease:
                    return
                asked = time.monotonic()
                answer = next(self.leases[at].KeepAlive(iter([lease_pb2.LeaseKeepAliveRequest(id=lease)]), timeout=1))
                if answer.ttl_ms:
                    entry[1] = asked
            except grpc.RpcError:
                pass
            entry[2] = time.monotonic()
            self.stopping.wait(0.3)


def same_story(watchers, revisions, timeline):
    """Everybody has heard the same, once and in order, and of every acknowledged write."""
    told = collections.defaultdict(dict)
    for watcher in watchers:
        if any(one[0] > other[0] for one, other in itertools.pairwise(watcher.heard)):
            timeline.complain(f"{watcher.name} heard of revisions out of order")
        for revision, key, is_deleted in watcher.heard:
            told[revision][key] = is_deleted
    for watcher in watchers:
        count = collections.Counter(event[:2] for event in watcher.heard)
        if twice := [event for event, times in count.items() if times > 1]:
            timeline.complain(f"{watcher.name} heard {len(twice)} changes twice: {twice[:3]}")
        missing = [(revision, key) for revision, keys in told.items() for key in keys
                   if (revision, key) not in count and any(first <= revision <= last for first, last in watcher.spans)]
        if missing:
            timeline.complain(f"{watcher.name} missed {len(missing)} changes: {sorted(missing)[:3]}")
    known = [(first, last) for watcher in watchers for first, last in watcher.spans]
    lost = [revision for revision in revisions if revision not in told and any(first <= revision <= last for first, last in known)]
    if lost:
        timeline.complain(f"nobody heard of {len(lost)} acknowledged writes: revisions {lost[:5]}")
    return sum(len(watcher.heard) for watcher in watchers)


def elections(cluster):
    """When somebody became leader, by this process's clock, to the second."""
    offset = time.monotonic() - time.time()
    found = []
    for member in cluster.members:
        for stamp in re.findall(r"^(\S+) .*became leader", member.log_file.read_text(errors="replace"), re.M):
            found.append(calendar.timegm(time.strptime(stamp[:19], "%Y-%m-%dT%H:%M:%S")) + offset)
    return found


def heard_everything(watchers):
    """Whether each revision was told to somebody: a full disk forgets the past, and who was behind has a gap."""
    spans = sorted(span for watcher in watchers for span in watcher.spans)
    reached = spans[0][1]
    for first, last in spans:
        if first > reached + 1:
            return False
        reached = max(reached, last)
    return True


def lease_ends(lessee, watchers, elected, able, held, timeline):
    """A key stays for its time to live from when it was last kept alive on, and goes a second later at most: while there is a
    leader, and with a time to live more for each new one."""
    gone = {}
    for watcher in watchers:
        for key, at in watcher.gone.items():
            gone[key] = min(at, gone.get(key, at))
    latest, is_whole = 0, heard_everything(watchers)
    for key, (ttl, sure, perhaps) in lessee.keys.items():
        if key not in gone:
            if key.decode() in held:
                timeline.complain(f"{key.decode()} is still there")
            # An unknown write may never have been applied.
            elif sure and is_whole:
                timeline.complain(f"nobody heard of the end of {key.decode()}")
            continue
        if sure and gone[key] < sure + ttl:
            timeline.complain(f"{key.decode()} went {sure + ttl - gone[key]:.2f} s too early")
        changes = sum(perhaps - 1 <= at <= gone[key] + 1 for at in elected)
        leaderless = gone[key] - perhaps - sum(
            max(0.0, min(until / 1e9, gone[key]) - max(since / 1e9, perhaps)) for since, until in able)
        late = gone[key] - perhaps - ttl * (1 + changes) - leaderless
        latest = max(latest, late)
        if late > 1 + SLACK_SECONDS:
            timeline.complain_of_delay(f"{key.decode()} outlived its {ttl} s by {late:.1f} s, with {changes} new leaders")
    return len(gone), latest

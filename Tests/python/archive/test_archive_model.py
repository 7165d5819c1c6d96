"""Random outages, restarts, key changes, restores and retention. Each restore or revert by time equals a model, or is refused.

SWIFTWATER_ARCHIVE_SEEDS=FIRST..LAST runs other seeds. Even seeds begin with three members.
"""

import collections
import json
import os
import random
import shutil

import pytest

from archive_rig import FAST, Keys, Restored, now
from expect import eventually
from rig import free_address

pytestmark = pytest.mark.suite(seconds=40)
FIRST, LAST = map(int, os.environ.get("SWIFTWATER_ARCHIVE_SEEDS", "1..1").split(".."))
Moment = collections.namedtuple("Moment", "time values key cluster")


class Story:
    def __init__(self, rig, seed):
        self.rig, self.dice, self.bucket = rig, random.Random(seed), rig.bucket()
        self.all_keys = [[], *(["--archive-key-file", str(rig.key(name))] for name in "ab")]
        self.key, self.retention = self.dice.choice(self.all_keys), "1h"
        self.cluster, self.client = rig.cluster(*FAST, *self.key, members=1 if seed % 2 else 3, url=self.bucket.url)
        self.values, self.moments, self.outcomes = {}, [], collections.Counter()

    def flags(self):
        return ["--archive", self.bucket.url, *FAST, "--archive-retention", self.retention, *self.key]

    def write(self):
        for _ in range(self.dice.randint(1, 3)):
            key = b"k%d" % self.dice.randrange(6)
            if key in self.values and self.dice.random() < 0.3:
                self.client.delete(key)
                del self.values[key]
            else:
                self.values[key] = b"%d" % self.dice.getrandbits(32)
                self.client.put(key, self.values[key])
        self.moments.append(Moment(now(), dict(self.values), self.key, self.cluster.status(0)["cluster_id"]))

    def restart(self):
        self.cluster.stop()
        self.client = self.cluster.resume(self.flags())

    def crash(self):
        self.cluster.kill()
        self.restart()

    def crash_leader(self):
        self.cluster.leader().kill()
        self.client = self.cluster.resume()

    def change_key(self):
        self.key = self.dice.choice([key for key in self.all_keys if key and key != self.key])
        self.crash()

    def outage(self, event=None):
        self.bucket.denies = lambda request: True
        self.write()
        (event or self.dice.choice([self.write, self.crash_leader, self.change_key]))()
        self.bucket.denies = lambda request: False

    def outage_and_crash(self):
        self.outage(self.crash)

    def expire(self):
        bases, self.retention = set(self.bucket.names("base")), "1s"
        self.restart()
        eventually(lambda: bases - set(self.bucket.names("base")), "retention removes a base")
        self.retention = "1h"
        self.restart()

    def replace_cluster(self):
        """Goes on with a restored cluster, under the same URL."""
        moment = self.moments[-1]
        self.cluster.stop()
        member = self.restore(moment, ["--timeline", moment.cluster, *moment.key], self.flags())
        assert member, "the last healthy moment was refused"
        self.cluster, self.client = self.rig.enter_context(member), Keys(member.endpoints[0])
        self.values = dict(moment.values)

    def run(self, *words):
        """The result, or None for a refusal, which must name a point or a timeline."""
        done = self.rig.swiftwater("--endpoints", self.cluster.endpoints[0], "--output", "json", *words)
        print(*words, "->", done.stdout, done.stderr)
        assert done.returncode == 0 or done.returncode in (2, 64) and any(word in done.stderr for word in ("revision", "key", "timeline"))
        return json.loads(done.stdout) if done.returncode == 0 else None

    def restore(self, moment, options, flags=()):
        data, endpoint = self.rig.directory / f"restored-{self.dice.getrandbits(64)}", free_address()
        if not self.run("restore", self.bucket.reader_url, "--at", moment.time, "--data-dir", data, "--advertise", endpoint, *options):
            return None
        return Restored(self.rig.binaries, data, endpoint, flags)

    def check(self, moment, options):
        """Returns how many of the restore and the revert were done."""
        if member := self.restore(moment, options):
            with member:
                assert Keys(member.endpoints[0]).values() == moment.values
            shutil.rmtree(member[0].data)
        return bool(member) + self.revert(moment, "--from", self.bucket.reader_url, *options)

    def revert(self, moment, *options):
        if result := self.run("revert", "k", "--to", moment.time, "--yes", *options):
            self.values = dict(moment.values)
        assert self.client.values() == self.values
        return bool(result)

    def step(self, event):
        print("event:", event.__name__)
        first = len(self.moments)
        event()
        self.cluster.wait_for_archive()
        self.write()
        self.cluster.wait_for_archive()
        for moment in [*self.moments[first:], self.dice.choice(self.moments)]:
            done = self.check(moment, ["--timeline", moment.cluster, *moment.key])
            assert done == 2 or moment is not self.moments[-1], "a time on a healthy cluster was refused"
            self.outcomes.update(done=done, refused=2 - done)
        # A runbook that was never updated.
        self.check(self.dice.choice(self.moments[-3:]), self.dice.choice(self.moments).key)
        self.revert(self.dice.choice(self.moments[-3:]))
        self.cluster.wait_for_archive()


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_each_restore_and_revert_by_time_equals_the_model_or_is_refused(archiving, seed):
    story = Story(archiving, seed)
    events = [story.crash_leader, story.change_key, story.outage, story.outage_and_crash, story.expire, story.replace_cluster]
    for event in [story.write, *story.dice.sample(events, len(events))]:
        story.step(event)
    print("outcomes:", dict(story.outcomes))
    assert story.outcomes["done"] > story.outcomes["refused"]

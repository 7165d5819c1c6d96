"""A real cluster in a storm: members are killed, frozen, cut off and robbed of their disks while clients write and read.

    storm.py BINARIES --minutes 10 [--members 5] [--seed N] [--clients 12] [--rate 40] [--directory DIR] [--keep]

Afterwards everything is healed, and then: a write succeeds soon, all members hold the same, every acknowledged write is
there, watchers have heard of each change once, keys with a time to live went in time, and the history of what the clients were
told has an order in which it is right (`swiftwater check-history`).
Prints figures. Exit status 1 when anything is wrong; the data, the logs, the history and the timeline are kept then.

The seed decides which faults come in which order; what they meet, chance decides.
"""

import argparse
import contextlib
import pathlib
import random
import resource
import signal
import sys
import time

import grpc
import storm_verdict
import storm_watchers
from expect import eventually
from rig import ROOT
from storm_faults import FailingSync, FullDisk, SlowDisk
from storm_load import Client, History
from storm_members import StormCluster
from storm_weather import Weather, give_small_disk, tracing_reason


def arguments(words=None):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", help="where swiftwaterd and swiftwater are")
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--members", type=int, default=5, choices=(3, 5, 7))
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--clients", type=int, default=12)
    parser.add_argument("--rate", type=float, default=40, help="operations a second of each client at most")
    parser.add_argument("--directory", type=pathlib.Path, default=None, help="where members keep their data: on a real disk")
    parser.add_argument("--keep", action="store_true", help="keep everything even when nothing is wrong")
    parser.add_argument("--skip-unavailable", action="store_true", help="run without the disk faults that need mount or strace")
    chosen = parser.parse_args(words)
    if chosen.minutes <= 0 or chosen.clients < 1 or chosen.rate <= 0:
        parser.error("minutes, clients and rate are positive")
    if chosen.seed is None:
        chosen.seed = random.SystemRandom().randrange(1 << 32)
    if chosen.directory is None:
        chosen.directory = ROOT / ".build" / "storms" / f"{chosen.seed}-{time.time_ns() // 1_000_000}"
    return chosen


def run(chosen, judges_delays=True):
    """Returns what is wrong."""
    with StormCluster(chosen.members, chosen.binaries, chosen.directory, judges_delays) as cluster:
        print(f"storm: {chosen.members} members, {chosen.clients} clients, {chosen.minutes:g} minutes, seed {chosen.seed}, "
              f"in {cluster.directory}", flush=True)
        without = set()
        if reason := give_small_disk(cluster):
            print(f"SKIP  full disks: {reason}", flush=True)
            without.add(FullDisk)
        if reason := tracing_reason(cluster):
            print(f"SKIP  slow and failing syncs: {reason}", flush=True)
            without |= {SlowDisk, FailingSync}
        if without and not chosen.skip_unavailable:
            sys.exit("storm: some faults are unavailable; run as root, or pass --skip-unavailable")
        storm(chosen, cluster, without)
        cluster.keeps_directory = chosen.keep or bool(cluster.timeline.wrong)
    if wrong := cluster.timeline.wrong:
        print(f"\nstorm: {len(wrong)} things are wrong\n"
              f"storm: again: scripts/bench storm --minutes {chosen.minutes:g} --members {chosen.members} --seed {chosen.seed}")
    return wrong


def wait_for_leases(cluster):
    """Until the last leased key is gone. The verdict names those that stay."""
    with contextlib.suppress(AssertionError):
        eventually(lambda: not any(key.startswith(b"lease/") for member in cluster.members for key in storm_verdict.listing(member.kv)),
                   "no leased key is left", 30, pause=0.25, ignoring=grpc.RpcError)


def storm(chosen, cluster, without):
    directory, endpoints, timeline = cluster.directory, cluster.endpoints, cluster.timeline
    seconds = chosen.minutes * 60
    for member in cluster.members:
        member.start()
    storm_verdict.first_write(cluster, timeline)
    history = History(directory / "history.jsonl")
    clients = [Client(number, endpoints, history, chosen.seed, chosen.rate) for number in range(chosen.clients)]
    watchers = [storm_watchers.Watcher(number, endpoints, chosen.seed) for number in range(4)]
    lessee = storm_watchers.Lessee(endpoints, chosen.seed)
    for thread in [*clients, *watchers, lessee]:
        thread.start()
        cluster.callback(thread.stopping.set)
    weather = Weather(cluster, chosen.seed, seconds, without)
    began = time.monotonic()
    told = 0
    # When this much is wrong more of it tells nothing.
    while (passed := time.monotonic() - began) < seconds and len(timeline.wrong) < 5:
        weather.blow()
        if passed // 60 > told:
            told = passed // 60
            print(f"storm: {told:.0f} min: {history.lines} operations, {sum(timeline.counts.values())} faults, "
                  f"{storm_verdict.roles(cluster)}", flush=True)
        time.sleep(0.02)

    weather.end()
    timeline.note("calm")
    cluster.bring_back_all()
    written = storm_verdict.first_write(cluster, timeline)
    for client in clients:
        client.stopping.set()
    for client in clients:
        client.join(60)
        if client.is_alive() or client.failure:
            timeline.complain(f"{client.name} did not end in order: {client.failure}")
    lessee.stopping.set()
    lessee.join(60)
    wait_for_leases(cluster)
    same = storm_verdict.same_state(cluster, timeline)
    held = storm_verdict.agree(cluster, timeline)
    for watcher in watchers:
        watcher.stop(cluster.members[0].status().revision)
    events = storm_watchers.same_story(watchers, history.revisions, timeline)
    ended, latest = storm_watchers.lease_ends(lessee, watchers, storm_watchers.elections(cluster), weather.able, held, timeline)
    storm_verdict.nothing_lost(history, held, timeline)
    storm_verdict.record_final_reads(history, held)
    history.file.close()
    verdict = storm_verdict.check_history(cluster, directory / "history.jsonl", timeline)
    lines = storm_verdict.figures(history, cluster, timeline, seconds, weather.able)
    print(f"\nstorm: seed {chosen.seed}: {'WRONG' if timeline.wrong else 'ok'}")
    for line in lines:
        print(line)
    print(f"calm: a write after {written if written is None else round(written, 2)} s, "
          f"all members the same after {same if same is None else round(same, 2)} s")
    print(f"held: {len(held)} keys, the same on {len(cluster.members)} members; {len(history.once)} single sets and "
          f"{sum(1 for items in history.items.values() for _, outcome in items if outcome == 'ok')} items acknowledged, all there"
          if not timeline.wrong else f"held: {len(held)} keys")
    print(f"watchers: {len(watchers)} heard {events} changes in {sum(watcher.streams for watcher in watchers)} streams; "
          f"leases: {ended} keys went, at most {latest:.1f} s late")
    print(f"history: {history.lines} lines: {verdict}", flush=True)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    # Whoever ends the storm ends its members too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.exit(1 if run(arguments()) else 0)

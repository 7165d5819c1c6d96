"""What the past costs in memory: three members with a million keys, each overwritten five times, that remember all of it, beside three
that remember nothing. Then the past is compacted at one go.

    resident memory beside the bytes of all versions that are kept
    the same at rest after the compaction, beside the members that remember nothing
    turns of the members' loops through the compaction
"""

import argparse
import json
import pathlib
import subprocess
import sys
import tempfile
import time

from bench_vs_etcd import ROOT, Broken
from big_state import Swiftwater, key, wait_for


def ask(store, *words):
    done = subprocess.run(
        [str(store.chosen.binaries / "swiftwater"), "--endpoints", f"127.0.0.1:{store.ports[store.leader()]}", "--output", "json", *words],
        capture_output=True, text=True, check=False)
    if done.returncode:
        raise Broken(f"{' '.join(words)}: {done.stderr}")
    return json.loads(done.stdout)


def fill(store, limit):
    """Each key has six versions. The largest member's resident bytes, at rest."""
    for i in range(3):
        store.start(i)
    ask(store, "history", "--age", "1d", "--bytes", limit)
    for _ in range(6):
        store.load(None)
    mark = store.position(store.leader())
    for i in range(3):
        wait_for(f"all keys at {i}", lambda i=i: store.has_all(i, mark))
    return at_rest(store)


def at_rest(store):
    """Once no member grows or shrinks by more than a hundredth in five seconds."""
    last = 0
    while True:
        now = max(store.resident().values())
        if abs(now - last) < now / 100:
            return now
        last = now
        time.sleep(5)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", type=pathlib.Path, help="where swiftwaterd and swiftwater are")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--value-size", type=int, default=256)
    chosen = parser.parse_args()
    chosen.snapshot_after = None
    (ROOT / ".build").mkdir(exist_ok=True)
    found = {}
    for name, limit in [("all of the past", "16GiB"), ("no past", "0")]:
        with tempfile.TemporaryDirectory(prefix="bench-history-", dir=ROOT / ".build") as directory:
            store = Swiftwater(pathlib.Path(directory), chosen)
            try:
                resident = found[name] = fill(store, limit)
                print(f"{name}: {resident >> 20} MiB resident", flush=True)
                if limit == "0":
                    continue
                kept = 6 * chosen.keys * (len(key(0)) + chosen.value_size)
                print(f"  {resident / kept:.2f} times the {kept >> 20} MiB of all versions")
                before = [store.turns(i) for i in range(3)]
                began = time.monotonic()
                ask(store, "compact", str(ask(store, "history")["revision"]))
                found["compacted"] = at_rest(store)
                turns = [{bound: count - old[bound] for bound, count in store.turns(i).items()} for i, old in enumerate(before)]
                worst = max((bound for each in turns for bound, count in each.items() if count), default=0)
                print(f"  compacted: {found['compacted'] >> 20} MiB after {time.monotonic() - began:.0f} s; no turn of a loop took longer than "
                      f"the bound after {worst * 1000:.0f} ms")
            finally:
                store.stop()
    print(f"at rest after the compaction: {found['compacted'] / found['no past']:.2f} times the members without a past")


if __name__ == "__main__":
    try:
        main()
    except Broken as broken:
        print(f"bench-history: {broken}", file=sys.stderr)
        sys.exit(1)

"""Small disks, full disks, and system calls that fail, under real members. It mounts a tmpfs, in a mount namespace of its own.

    full_disks.py .build/release                                    a sample
    full_disks.py .build/release --overwrites 1000000 --faults 0    every fault
"""

import argparse
import collections
import contextlib
import errno
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import time
import unittest.mock

if "SWIFTWATER_TEST_MOUNTS" not in os.environ:
    os.environ["SWIFTWATER_TEST_MOUNTS"] = "own"
    os.execvp("unshare", ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else []), sys.executable, *sys.argv])

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

from cluster import generate_stubs  # noqa: E402

STUBS = generate_stubs()

import grpc  # noqa: E402
from disks import Store, flip, http, says, snapshots  # noqa: E402
from expect import equal, true  # noqa: E402
from fleet import bench, wait_for  # noqa: E402
from runner import Runner, checks_of  # noqa: E402
from swiftwater.v1 import cluster_pb2, kv_pb2  # noqa: E402


@contextlib.contextmanager
def small_disk(store, member):
    """Gives the member a disk of 100 MB, and the caller the path of a foreign file on it."""
    disk = store.scratch / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100000000", "tmpfs", disk], check=True)
    member.data = disk / "data"
    try:
        yield disk / "foreign"
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


def fill_and_write(foreign, member):
    """Takes all space, also what the member has given back, and then writes. Gives the status of that write."""
    with open(foreign, "ab", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(1 << 16))
    try:
        member.kv.Set(kv_pb2.SetRequest(key=b"large", value=kv_pb2.Value(data=bytes(50_000))), timeout=20)
    except grpc.RpcError as error:
        return error.code()
    return grpc.StatusCode.OK


def check_a_disk_of_100_mb_carries_20_mb_through_any_number_of_overwrites_and_a_foreign_file(options):
    with Store(options.binaries, 1) as store, small_disk(store, store["n1"]) as foreign:
        member = store["n1"]
        store.start()
        store.write("k", 100)
        load = ["--keys", 74_000, "--reads", 0, "--seconds", 2, "--timeout", "30s"]
        equal(bench(options.binaries, member.endpoint, *load, "--fill")["errors"], 0)
        while member.status(20).applied_index < 74_000 + options.overwrites:
            equal(bench(options.binaries, member.endpoint, *load, "--seed", time.time_ns())["errors"], 0)
        wait_for("writes are refused", lambda: fill_and_write(foreign, member) == grpc.StatusCode.RESOURCE_EXHAUSTED, pause=0)
        foreign.unlink()
        began = time.monotonic()
        store.wait_for_leader(seconds=5)
        print(f"      {member.status(20).applied_index} entries; writes went on {time.monotonic() - began:.1f} s after the file was gone")
        store.verify()


def check_three_large_values_that_are_overwritten_never_fill_the_disk(options):
    with Store(options.binaries, 1) as store, small_disk(store, store["n1"]):
        store.start()
        member = store.wait_for_leader()
        for number in range(300):
            member.kv.Set(kv_pb2.SetRequest(key=b"k%d" % (number % 3), value=kv_pb2.Value(data=bytes(700_000))), timeout=20)


def check_a_disk_that_is_filled_at_one_stroke_is_given_back_the_log_before_a_write_is_refused(options):
    with Store(options.binaries, 1) as store, small_disk(store, store["n1"]) as foreign:
        store.start()
        member = store.wait_for_leader()
        for number in range(1_000):
            if number == 400:
                member.kv.Compact(kv_pb2.CompactRequest(revision=revision), timeout=20)
                foreign.write_bytes(bytes(shutil.disk_usage(foreign.parent).free - 1_000_000))
            request = kv_pb2.SetRequest(key=b"k%d" % (number % 3), value=kv_pb2.Value(data=bytes(20_000)))
            revision = member.kv.Set(request, timeout=20).revision


def check_a_member_says_that_a_snapshot_has_no_space(options):
    with Store(options.binaries, 1, "--snapshot-after", "25MiB") as store, small_disk(store, store["n1"]) as foreign:
        foreign.write_bytes(bytes(shutil.disk_usage(foreign.parent).free - 50_000_000))
        store.start()
        store.write("k", 30, size=1_000_000)
        says(store["n1"], "no space for a snapshot")
        store.verify()


def check_the_leader_keeps_no_more_past_than_a_followers_small_disk_holds(options):
    with Store(options.binaries, 3) as store, small_disk(store, store["n3"]):
        store.start()
        store.transfer(store["n1"])
        for number in range(80):
            store.write(f"k{number % 8}", 100, size=25_000)
            store.wait_until_caught_up(store["n3"], 20)
        store.verify()


def check_a_leader_with_a_full_disk_hands_over_and_catches_up_when_there_is_room(options):
    with Store(options.binaries, 3) as store, small_disk(store, store["n1"]) as foreign:
        member = store["n1"]
        store.start()
        store.transfer(member)
        wait_for("another member leads", lambda: fill_and_write(foreign, member) and store.find_leader() not in (None, member), pause=0)
        store.write("k", 100)
        foreign.unlink()
        store.verify(member, seconds=5)


def check_a_repeat_gets_its_first_answer_though_the_disk_is_full(options):
    with Store(options.binaries, 1) as store, small_disk(store, store["n1"]) as foreign:
        store.start()
        member = store.wait_for_leader()
        session = member.cluster.OpenSession(cluster_pb2.OpenSessionRequest(), timeout=20).session_id
        request = kv_pb2.AppendRequest(key=b"once", suffix=bytes(60_000), request_id={"session_id": session, "sequence": 1})
        first = member.kv.Append(request, timeout=20)
        wait_for("writes are refused", lambda: fill_and_write(foreign, member) == grpc.StatusCode.RESOURCE_EXHAUSTED, pause=0)
        equal(member.kv.Append(request, timeout=20), first)


def check_a_follower_without_room_for_the_snapshot_that_it_needs_says_that_its_disk_is_full(options):
    with Store(options.binaries, 3, "--snapshot-after", "1MiB") as store, small_disk(store, store["n3"]) as foreign:
        member = store["n3"]
        store.start()
        store.transfer(store["n1"])
        member.stop()
        foreign.write_bytes(bytes(shutil.disk_usage(member.data).free - 100_000))
        wait_for("the log is cut", lambda: store.write("k", 20, size=100_000) or store["n2"].status().first_log_index > 40)
        store.transfer(store["n2"])
        store.start(member)
        says(member, "the disk is full")
        true("swiftwater_disk_full 1" in http(member, "/metrics")[1], "its metrics do not say so")
        foreign.unlink()
        store.verify(member)
        says(member, "the disk has space again")


def expect_watchers_of_etcd_are_sent_away(member):
    """A Go mutex that waits at this member holds up all behind it."""
    with grpc.insecure_channel(member.endpoint) as channel:
        # A create_request for the key "a".
        watch = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([b"\n\x03\n\x01a"]), timeout=30)
        with contextlib.suppress(grpc.RpcError):
            list(watch)
        equal(watch.details(), "there is no connection available")


def check_a_full_follower_that_is_left_behind_says_so_and_gets_a_common_snapshot_afterwards(options):
    """It takes a snapshot of its own to make room, which no other member could repair."""
    with Store(options.binaries, 3) as store, small_disk(store, store["n3"]) as foreign:
        member = store["n3"]
        store.start()
        store.transfer(store["n1"])
        wait_for("it is not ready", lambda: fill_and_write(foreign, store["n1"]) and http(member, "/readyz")[0] == 503, pause=0)
        true("disk is full" in http(member, "/readyz")[1], "it does not say why")
        # Sooner than a member that merely lags gives up.
        equal(member.kv.Get.future(kv_pb2.GetRequest(key=b"large"), timeout=2.5).code(), grpc.StatusCode.UNAVAILABLE)
        expect_watchers_of_etcd_are_sent_away(member)
        foreign.unlink()
        newest = lambda: {path.name for each in store.members for path in snapshots(each)[-1:] or [each.data]}  # noqa: E731
        wait_for("all have the same snapshot", lambda: len(newest()) == 1 and snapshots(member))
        equal(http(member, "/readyz")[0], 200)


def check_a_repair_needs_no_room_for_a_second_copy_while_a_quorum_runs(options):
    with Store(options.binaries, 3, "--snapshot-after", "1MiB") as store, small_disk(store, store["n3"]) as foreign:
        member = store["n3"]
        store.start()
        store.transfer(store["n1"])
        wait_for("there is a snapshot", lambda: store.write(f"k{len(store.written)}", 20, size=100_000) or snapshots(member))
        member.stop()
        flip(snapshots(member)[-1], 30_000)
        # Drafts would give it room.
        for draft in member.data.glob("*.new"):
            draft.unlink()
        foreign.write_bytes(bytes(shutil.disk_usage(member.data).free - 100_000))
        store.start(member)
        says(member, "discarding the local copies", "is repaired")
        foreign.unlink()
        store.verify(member, seconds=30)


def start_with(store, member, library, name, nth, code):
    settings = {"LD_PRELOAD": library, "DISK_CALLS": store.scratch / "calls", "DISK_FAIL": name, "DISK_FAIL_NTH": nth, "DISK_FAIL_WITH": code}
    with unittest.mock.patch.dict(os.environ, {key: str(value) for key, value in settings.items()}):
        store.start(member)


def live_with(store, library, name="", nth=0, code=0):
    """n3 starts behind the others, installs a snapshot, rotates its log and takes snapshots. Gives how often it made each call."""
    member, calls = store["n3"], store.scratch / "calls"
    calls.write_text("")
    for _ in range(4):
        store.write("k", 20, size=100_000)
    # A leader keeps its log for a member that has just gone. The other one has cut its own.
    store.transfer(store["n2" if store.wait_for_leader().name == "n1" else "n1"])
    start_with(store, member, library, name, nth, code)
    for _ in range(5):
        wanted = store.wait_for_leader().status().commit_index
        wait_for("n3 is in step, or has ended", lambda: not member.runs or member.status().applied_index >= wanted, pause=0.01)
        store.write("k", 20, size=100_000)
    true(member.process.poll() in (None, 74), f"it ended with {member.process.poll()}: {member.last_words()}")
    member.kill()
    return collections.Counter(calls.read_text().splitlines())


def failing_disk(store):
    """Builds the library, and returns its path."""
    library = store.scratch / "failing_disk.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("failing_disk.c")], check=True)
    return library


def start_with_a_hung_follower(store):
    """n1 leads. Returns n3, whose disk finishes no write."""
    member, calls, hanging = store["n3"], store.scratch / "calls", "pwrite segment-.log"
    store.start()
    store.transfer(store["n1"])
    member.stop()
    calls.write_text("")
    start_with(store, member, failing_disk(store), hanging, 20, 0)
    wait_for("the disk hangs", lambda: store.write("k", 1) or calls.read_text().splitlines().count(hanging) >= 20, pause=0.01)
    return member


def check_the_log_that_is_kept_for_a_hung_follower_does_not_fill_the_leaders_disk(options):
    with Store(options.binaries, 3) as store, small_disk(store, store["n1"]):
        member = start_with_a_hung_follower(store)
        equal(store.run("--endpoints", store["n1"].endpoint, "history", "--bytes", "0").returncode, 0)
        for _ in range(300):
            store["n1"].kv.Set(kv_pb2.SetRequest(key=b"large", value=kv_pb2.Value(data=bytes(500_000))), timeout=20)
        member.kill()
        true("disk is full" not in store["n1"].log.read_text(), "the leader's disk was full")


def check_a_member_whose_disk_hangs_sends_watchers_of_etcd_away_and_ends_at_sigterm(options):
    with Store(options.binaries, 3) as store:
        member = start_with_a_hung_follower(store)
        wait_for("it lags", lambda: store.write("k", 1) or http(member, "/readyz")[0] == 503, pause=0.1)
        expect_watchers_of_etcd_are_sent_away(member)
        member.process.terminate()
        equal(member.process.wait(10), -signal.SIGALRM)


def check_the_next_start_is_clean_whichever_system_call_fails(options):
    with Store(options.binaries, 3, "--snapshot-after", "1MiB") as store:
        library, member = failing_disk(store), store["n3"]
        store.start()
        store.transfer(store["n1"])
        equal(store.run("--endpoints", store.endpoints(), "history", "--bytes", "1MiB").returncode, 0)
        member.stop()
        calls = live_with(store, library)
        true("installed a snapshot from the leader" in member.log.read_text(), "no snapshot was installed")
        faults = [(name, nth, code) for name, count in sorted(calls.items()) for nth in sorted({1, min(2, count), -(-count // 2), count})
                  for code in ([errno.EIO] if name.startswith("pread") else [errno.ENOSPC, errno.EIO, errno.EDQUOT])]
        chosen, struck = random.sample(faults, options.faults or len(faults)), 0
        for name, nth, code in chosen:
            struck += live_with(store, library, name, nth, code)[name] >= nth
            member.log.unlink()
            store.start(member)
            store.verify(member)
            true("damaged" not in member.log.read_text(), f"{name}, call {nth}, errno {code}: {member.log.read_text()}")
            member.stop()
        true(struck > 0, "no fault struck")
        print(f"      {len(calls)} kinds of calls, {len(chosen)} faults, of which {struck} struck")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries")
    parser.add_argument("--overwrites", type=int, default=300_000)
    parser.add_argument("--faults", type=int, default=8, help="how many are drawn; 0 for all")
    parser.add_argument("--only", default="", help="the checks with these words in their names")
    options, runner = parser.parse_args(), Runner()
    for title, check in checks_of(sys.modules[__name__]):
        if options.only in title:
            runner.check(title, check, options)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

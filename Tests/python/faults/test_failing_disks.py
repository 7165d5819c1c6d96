"""System calls that fail or hang, under real members."""

import collections
import errno
import pathlib
import random
import signal

import pytest
from disks import IS_LONG_RUN, Store, expect_watchers_of_etcd_are_sent_away, http, small_disk
from expect import equal, true
from fleet import until
from swiftwater.v1 import kv_pb2

pytestmark = pytest.mark.suite(seconds=50, io_threads=2, long_run=True)


def start_with(store, member, library, name, nth, code):
    member.env = {"LD_PRELOAD": library, "DISK_CALLS": store.directory / "calls", "DISK_FAIL": name, "DISK_FAIL_NTH": nth,
                  "DISK_FAIL_WITH": code}
    member.start()
    member.env = {}


def live_with(store, library, name="", nth=0, code=0):
    """n3 starts behind the others, installs a snapshot, rotates its log and takes snapshots. Gives how often it made each call."""
    member, calls = store["n3"], store.directory / "calls"
    calls.write_text("")
    for _ in range(4):
        store.write("k", 20, size=100_000)
    # A leader keeps its log for a member that has just gone. The other one has cut its own.
    store.transfer(store["n2" if store.wait_for_leader().name == "n1" else "n1"])
    start_with(store, member, library, name, nth, code)
    for _ in range(5):
        wanted = store.wait_for_leader().status().commit_index
        until(lambda wanted=wanted: not member.is_running or member.status().applied_index >= wanted, "n3 is in step, or has ended",
              pause=0.01)
        store.write("k", 20, size=100_000)
    true(member.child.poll() in (None, 74), f"it ended with {member.child.poll()}: {member.last_words()}")
    member.kill()
    return collections.Counter(calls.read_text().splitlines())


def failing_disk(store):
    """Builds the library, and returns its path."""
    library = store.directory / "failing_disk.so"
    store.run("cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("failing_disk.c"), status=0)
    return library


def start_with_a_hung_follower(store):
    """n1 leads. Returns n3, whose disk finishes no write."""
    member, calls, hanging = store["n3"], store.directory / "calls", "pwrite segment-.log"
    store.start()
    store.transfer(store["n1"])
    member.shut_down()
    calls.write_text("")
    start_with(store, member, failing_disk(store), hanging, 20, 0)
    until(lambda: store.write("k", 1) or calls.read_text().splitlines().count(hanging) >= 20, "the disk hangs", pause=0.01)
    return member


def test_the_log_that_is_kept_for_a_hung_follower_does_not_fill_the_leaders_disk():
    with Store(3) as store:
        small_disk(store["n1"])
        member = start_with_a_hung_follower(store)
        store.cli("history", "--bytes", "0", at=[store["n1"]])
        for _ in range(300):
            store["n1"].kv.Set(kv_pb2.SetRequest(key=b"large", value=kv_pb2.Value(data=bytes(500_000))), timeout=60)
        member.kill()
        true("disk is full" not in store["n1"].log_file.read_text(), "the leader's disk was full")


def test_a_member_whose_disk_hangs_serves_from_memory_then_sends_watchers_of_etcd_away_and_ends_at_sigterm():
    with Store(3) as store:
        member = start_with_a_hung_follower(store)
        until(lambda: store.write("k", 1) or http(member, "/readyz")[0] == 503, "it lags", pause=0.1)
        store.write("ahead", 10)
        store.verify(member)
        until(lambda: store.write("k", 1) or "it has a slow disk" in store.try_cli("status").stdout, "status names the disk", pause=0.1)
        store.write("beyond the bound", 100, size=100_000)
        expect_watchers_of_etcd_are_sent_away(member)
        equal(member.stop(), -signal.SIGALRM)
        true("do not restore a cluster from this directory" in member.log(), member.last_words())
        refusal = store.swiftwater("etcd-snapshot", member.data, "back.db", status=65).stderr
        true("stopped before its slow disk had the entries" in refusal, refusal)


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EDQUOT])
def test_a_member_outlives_a_file_system_that_has_no_room_to_overwrite(code):
    with Store(1) as store:
        member, calls, refused = store["n1"], store.directory / "calls", "pwrite segment-.log"
        calls.write_text("")
        start_with(store, member, failing_disk(store), refused, 30, code)
        until(lambda: member.assert_running() or store.write(f"k{len(store.written)}", 1) or calls.read_text().count(refused) > 40,
              "writes go on")
        member.kill()
        store.start()
        store.verify()


def test_the_next_start_is_clean_whichever_system_call_fails():
    with Store(3, "--snapshot-after", "1MiB") as store:
        library, member = failing_disk(store), store["n3"]
        store.start()
        store.transfer(store["n1"])
        store.cli("history", "--bytes", "1MiB")
        member.shut_down()
        calls = live_with(store, library)
        true("installed a snapshot from the leader" in member.log_file.read_text(), "no snapshot was installed")
        faults = [(name, nth, code) for name, count in sorted(calls.items()) for nth in sorted({1, min(2, count), -(-count // 2), count})
                  for code in ([errno.EIO] if name.startswith("pread") else [errno.ENOSPC, errno.EIO, errno.EDQUOT])]
        # The number of calls varies between runs, so a fault that waits for a late call may not strike.
        struck = 0
        for name, nth, code in random.sample(faults, len(faults)):
            if struck == 8 and not IS_LONG_RUN:
                break
            struck += live_with(store, library, name, nth, code)[name] >= nth
            store.start(member)
            store.verify(member)
            true("damaged" not in member.log(), f"{name}, call {nth}, errno {code}: {member.log()}")
            member.shut_down()
        true(struck >= (len(faults) // 2 if IS_LONG_RUN else 8), f"only {struck} of {len(faults)} faults struck")
        print(f"      {len(calls)} kinds of calls, {len(faults)} faults, of which {struck} struck")

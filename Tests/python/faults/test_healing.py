"""Disks that lie, under real members: each case ends by itself where some member has the data, and else with what to do."""

import contextlib
import random
import re
import shutil
import struct
import time

import pytest
from disks import BLOCK, IS_LONG_RUN, Store, ends, find, flip, http, overwrite, says, segments, snapshots
from expect import equal, true
from fleet import until
from latency import timed

pytestmark = pytest.mark.suite(slow=True, seconds=90, io_threads=2, long_run=True)

SMALL_LOG = ("--snapshot-after", "1MiB")
FLIPS, SEEDS, KEYS = (200, 50, 100_000) if IS_LONG_RUN else (15, 3, 10_000)


def settle(store):
    """Waits until all members have the same newest snapshot, and write no other."""
    store.verify()

    def same():
        drafts = [path for member in store.members for path in member.data.glob("snapshot-*.new")]
        return not drafts and all(map(snapshots, store.members)) and len({snapshots(member)[-1].name for member in store.members}) == 1
    # A member that lagged may have taken one of its own: then the next mark brings them together.
    for _ in range(20):
        with contextlib.suppress(AssertionError):
            return until(same, "all have the same snapshot", 5)
        store.write("filler", 2_000)
    raise AssertionError("the members never have the same snapshot")


def test_a_restored_cluster_repairs_its_first_snapshot_block_by_block():
    with Store(1, newcomers=2) as store:
        first, backup = store["n1"], store.directory / "backup"
        store.start(first)
        store.write("k", 1000)
        store.cli("backup", backup, at=[first])
        store.kill()
        shutil.rmtree(first.data)
        equal(store.swiftwater("restore", backup, "--data-dir", first.data, "--advertise", first.endpoint).returncode, 0)
        store.start()
        store.wait_for_voters(["n1", "n2", "n3"])
        store.verify()
        store.kill()
        for place, member in enumerate(store.members):
            flip(snapshots(member)[-1], 30_000 + place * 10_000)
        store.start()
        store.verify()


def test_a_leader_outlives_a_flipped_byte_in_an_old_entry_that_a_follower_needs():
    with Store(3) as store:
        leader, _, lagging = store.members
        store.start()
        store.transfer(leader)
        store.verify()
        lagging.shut_down()
        store.write("k", 120, size=100_000)
        flip(*find(segments(leader), "k/000003"))
        store.start(lagging)
        store.verify()
        says(leader, "the data directory is damaged", "replaced the damaged data")
        leader.kill()
        store.start(leader)
        store.verify()


def lose_last_segment(store, member):
    store.start()
    store.write("k", 31, size=100_000)
    store.verify()
    member.kill()
    for path in segments(member)[1:]:
        path.unlink()
    found = store.swiftwater("inspect", member.data)
    true(found.returncode == 65 and "the end of the log is missing" in found.stdout, found.stdout)
    store.start(member)
    return found.stdout


@pytest.mark.main_path
def test_a_vanished_last_segment_comes_back_from_the_others():
    with Store(3) as store:
        true("repairs itself" in lose_last_segment(store, store["n2"]), "inspect does not say what a start does")
        says(store["n2"], "the data directory is repaired")
        store.verify()


def test_the_only_member_misses_its_last_segment_and_says_what_to_do():
    with Store(1) as store:
        true("only member" in lose_last_segment(store, store["n1"]), "inspect does not say that nobody can help")
        ends(store["n1"], "any entries after", "use the code in the log")


def test_members_that_all_lose_their_last_segments_stop_rather_than_serve_less():
    with Store(3) as store:
        store.start()
        store.write("k", 31, size=100_000)
        store.verify()
        store.kill()
        for member in store.members:
            for path in segments(member)[1:]:
                path.unlink()
        store.start()
        for member in store.members:
            ends(member, "no member has an intact copy of")


def test_no_write_is_acknowledged_into_a_segment_that_was_removed():
    with Store(1) as store:
        store.start()
        store.write("k", 1)
        segments(store["n1"])[0].unlink()
        true(store.try_cli("--timeout", "5s", "set", "k", "v").returncode != 0, "it was acknowledged")
        equal(store["n1"].wait_for_exit(), 74)


def test_a_founder_that_lost_the_names_of_its_peers_waits_for_their_call():
    with Store(1, newcomers=2) as store:
        founder, *others = store.members
        store.start()
        store.wait_for_voters(["n1", "n2", "n3"])
        store.write("k", 10)
        store.verify()
        store.kill()
        segments(founder)[0].unlink()
        store.start(founder)
        says(founder, "waiting for another member to call")
        store.start(*others)
        store.verify()


def test_the_only_member_starts_with_a_destroyed_spare_segment():
    with Store(1) as store:
        store.start()
        store.write("k", 50)
        until(lambda: len(segments(store["n1"])) == 2, "a spare")
        store.kill()
        overwrite(segments(store["n1"])[-1], 0, random.Random(1).randbytes(8 * BLOCK))
        store.start()
        store.verify()


def test_a_repair_waits_for_the_member_with_the_last_copy_and_says_so_everywhere():
    with Store(3) as store:
        store.start()
        store.write("k", 50)
        store.verify()
        store.kill()
        for member in store.members[:2]:
            flip(*find(segments(member), "k/000020"))
            store.start(member)
        first = store["n1"]
        says(first, "waiting for a leader, or for n3")
        equal(http(first, "/livez")[0], 200)
        status, text = http(first, "/readyz")
        true(status == 503 and "is repairing" in text, text)
        true("\nswiftwater_disk_repairing 1" in http(first, "/metrics")[1], "the metrics do not say it")
        told = store.try_cli("--timeout", "5s", "status", at=[first])
        true("is repairing" in told.stdout + told.stderr, told)
        store.start(store["n3"])
        store.verify()
        says(first, "fetched_entries=1 ")


def test_an_entry_that_is_damaged_everywhere_stops_all_members_and_is_named():
    with Store(3) as store:
        store.start()
        store.write("k", 50)
        store.verify()
        store.kill()
        records = store.swiftwater("inspect", store["n1"].data, "--records").stdout.splitlines()
        index = next(line.split()[0] for line in records if "k/000020" in line)
        for member in store.members:
            flip(*find(segments(member), "k/000020"))
        before = [path.read_bytes() for path in segments(store["n1"])]
        store.start()
        for member in store.members:
            ends(member, f"no member has an intact copy of entry {index}.")
        true([path.read_bytes() for path in segments(store["n1"])] == before, "the directory has changed")


def test_a_member_that_lost_both_copies_of_its_vote_does_not_run_again():
    with Store(3) as store:
        store.start()
        store.verify()
        store["n3"].kill()
        for offset in 24, BLOCK + 24:
            flip(store["n3"].data / "state", offset)
        store.start(store["n3"])
        ends(store["n3"], "term and vote", "must not vote again", "empty data directory")


@pytest.mark.parametrize("founders", [1, 2])
def test_the_last_member_rebuilds_the_cluster_although_it_has_lost_its_vote(founders):
    with Store(founders) as store:
        survivor, state = store["n1"], store["n1"].data / "state"
        store.start()
        store.write("k", 20)
        store.verify()
        store.kill()
        overwrite(state, 0, b"\x55" * state.stat().st_size)
        store.start(survivor)
        says(survivor, "never votes again", "restart n1 with --recovery-choice rebuild-")
        if founders == 1:
            ends(survivor, "term and vote", "use the code in the log")
        else:
            survivor.kill()
        survivor.flags += ["--recovery-choice", re.findall(r"rebuild-\w+", survivor.log())[-1]]
        store.start(survivor)
        store.wait_for_leader()
        store.verify(survivor)


def test_the_scrubber_finds_and_replaces_damage_before_anybody_needs_the_data():
    with Store(1, "--scrub-period", "1s") as store:
        member = store["n1"]
        store.start()
        store.write("k", 500)
        for count, files in (1, segments), (2, snapshots):
            flip(*find(reversed(files(member)), "k/000100"))
            until(lambda count=count: member.log().count("replaced the damaged data") == count, "mended")
        true("\nswiftwater_disk_damage_found_total 2" in http(member, "/metrics")[1], "the metrics do not count it")
        store.kill()
        store.start()
        store.verify()


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def test_a_member_whose_store_differs_steps_aside_and_takes_that_of_the_others():
    with Store(3, "--scrub-period", "4s") as store:
        store.start()
        store.write("k", 20)
        settle(store)
        member = store["n3"]
        until(lambda: b"<k/000007>" in snapshots(member)[-1].read_bytes(), "a snapshot of the keys")
        member.shut_down()
        # As bad memory would leave it: another value under checksums that hold.
        data, offset, crc = bytearray(snapshots(member)[-1].read_bytes().replace(b"<k/000007>", b"<changed!>")), BLOCK, 0
        while offset < len(data):
            end = offset + 16 + struct.unpack_from("<I", data, offset + 8)[0]
            crc = crc32c(struct.pack("<I", crc) + data[offset:offset + 12] + data[offset + 16:end])
            struct.pack_into("<I", data, offset + 12, crc)
            offset = end
        snapshots(member)[-1].write_bytes(data)
        store.start(member)
        store.write("more", 1)
        says(member, "store differs from the majority")
        store.verify()


@pytest.mark.latency
def test_a_flipped_byte_anywhere_in_one_member_never_keeps_it_from_starting():
    with Store(3, *SMALL_LOG) as store:
        store.start()
        for _ in range(2):
            store.write("k", 3_000)
        settle(store)
        dice = random.Random(3)
        for number in range(FLIPS):
            store.write(f"round-{number % 10}", 100)
            member = store.members[number % 3]
            member.shut_down()
            # Each file as often as another, and mostly where it holds something.
            path = dice.choice([path for path in sorted(member.data.iterdir()) if path.suffix != ".new"])
            data = path.read_bytes()
            offset, wants_content = dice.randrange(len(data)), dice.random() < 0.9
            while wants_content and not data[offset]:
                offset = dice.randrange(len(data))
            flip(path, offset)
            with timed("a member with a flipped byte starts and catches up", 10):
                store.start(member)
                store.wait_until_caught_up(member)
            store.verify(member)
        repairs = sum(member.log_file.read_text().count("is repaired") for member in store.members)
        print(f"      {FLIPS} starts, {repairs} of them with a repair")


def test_five_members_heal_each_other_when_a_hundredth_of_all_their_blocks_is_destroyed():
    with Store(5, *SMALL_LOG) as store:
        store.start()
        store.write("k", KEYS)
        # A store that only grows has no snapshot for long.
        while not snapshots(store["n1"]):
            store.bench("--reads", 0, "--seconds", 0.3)
        store.write("behind-the-snapshot", KEYS // 10)
        settle(store)
        store.kill()
        copies, slowest, destroyed = [store.keep(member) for member in store.members], 0, 0
        for seed in range(SEEDS):
            dice = random.Random(seed)
            for member, put_back in zip(store.members, copies, strict=True):
                put_back()
                blocks = [(path, offset) for path in segments(member) + snapshots(member)
                          for offset in range(0, path.stat().st_size, BLOCK)]
                for path, offset in dice.sample(blocks, len(blocks) // 100):
                    size = min(BLOCK, path.stat().st_size - offset)
                    overwrite(path, offset, dice.randbytes(size) if dice.random() < 0.5 else bytes(size))
                    destroyed += 1
            began = time.monotonic()
            store.start()
            store.wait_for_leader()
            slowest = max(slowest, time.monotonic() - began)
            store.verify()
            store.kill()
        print(f"      {SEEDS} seeds, {destroyed} blocks; the slowest cluster took writes after {slowest:.1f} s")

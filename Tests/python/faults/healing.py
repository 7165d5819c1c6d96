"""Disks that lie, under real members: each case ends by itself where some member has the data, and else with what to do.

    healing.py .build/release                                        a few seeds of each
    healing.py .build/release --flips 200 --seeds 50 --keys 100000   the long run
"""

import argparse
import contextlib
import pathlib
import random
import shutil
import struct
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

from cluster import free_ports, generate_stubs  # noqa: E402

STUBS = generate_stubs()

from disks import BLOCK, Store, ends, find, flip, http, overwrite, says, segments, snapshots  # noqa: E402
from expect import equal, true  # noqa: E402
from fleet import Wrong, bench, wait_for  # noqa: E402
from runner import Runner, checks_of  # noqa: E402

SMALL_LOG = ("--snapshot-after", "1MiB")


def settle(store):
    """Waits until all members have the same newest snapshot, and write no other."""
    store.verify()

    def same():
        drafts = [path for member in store.members for path in member.data.glob("snapshot-*.new")]
        return not drafts and all(map(snapshots, store.members)) and len({snapshots(member)[-1].name for member in store.members}) == 1
    # A member that lagged may have taken one of its own: then the next mark brings them together.
    for _ in range(20):
        with contextlib.suppress(Wrong):
            return wait_for("all have the same snapshot", same, seconds=5)
        store.write("filler", 2_000)
    raise Wrong("the members never have the same snapshot")


def cut_logs(store, index):
    """Without history the store stays small. A leader would keep a log of the store's size for the stopped member."""
    equal(store.run("--endpoints", store.wait_for_leader().endpoint, "history", "--bytes", "0").returncode, 0)
    wait_for("their logs are cut", lambda: store.write("k", 20, size=100_000) or min(
        member.status().first_log_index for member in store.running) > index)


def check_a_member_keeps_and_names_committed_entries_that_the_others_went_on_without(options):
    with Store(options.binaries, 3, *SMALL_LOG) as store:
        leader, restored, away = store.members
        store.start()
        store.transfer(leader)
        store.verify()
        restored.stop()
        put_back = store.keep(restored)
        store.start(restored)
        store.verify()
        away.stop()
        store.write("only-here", 100)
        store.write("last", 1)
        store.kill()
        put_back()
        store.start(restored, away)
        store.wait_for_leader()
        store.start(leader)
        ends(leader, "continued without entries", "preserve those entries", "replace this member")
        # Nor does their snapshot replace them, nor a repair.
        cut_logs(store, 150)
        store.start(leader)
        ends(leader, "continued without entries")
        flip(*find(segments(leader), "last/000000"))
        store.start(leader)
        ends(leader, "continued without entries")
        equal(sum("only-here/" in line for line in store.run("inspect", leader.data, "--records").stdout.splitlines()), 100)


def check_a_fork_is_seen_whatever_the_terms_and_after_the_others_have_cut_their_logs(options):
    """The old copy has forgotten its votes too: the others begin the holder's term again, or stay below it."""
    for transfers, cuts in (0, False), (2, False), (0, True):
        with Store(options.binaries, 3, *SMALL_LOG) as store:
            holder, restored, away = store.members
            store.start()
            says(holder, "feature level")
            store.verify()
            store.kill()
            put_back = store.keep(restored)
            store.start(holder, restored)
            for member in [restored, holder] * transfers:
                store.transfer(member)
            store.write("only-here", 100)
            store.write("last", 1)
            store.kill()
            put_back()
            store.written.clear()
            store.start(restored, away)
            store.write("new", 150)
            if cuts:
                cut_logs(store, 200)
                store.kill()
                store.start(restored, away)
            store.start(holder)
            ends(holder, "continued without entries")
            records = store.run("inspect", holder.data, "--records").stdout.splitlines()
            equal([sum(prefix in line for line in records) for prefix in ("only-here/", "new/")], [100, 0])
            store.verify(restored, away)


def check_a_repair_does_not_stop_for_one_member_on_the_other_side_of_a_fork(options):
    with Store(options.binaries, 3) as store:
        holder, restored, damaged = store.members
        store.start()
        says(holder, "feature level")
        store.verify()
        store.kill()
        put_back = store.keep(restored)
        store.start(holder, restored)
        for member in restored, holder, restored, holder:
            store.transfer(member)
        store.write("only-here", 10)
        store.kill()
        put_back()
        store.written.clear()
        store.start(restored, damaged)
        store.write("new", 150)
        store.write("last", 1)
        store.verify(restored, damaged)
        store.kill()
        # A start leaves a witness of the log's end, which the repair may then trust.
        store.start(damaged)
        wait_for("it runs", damaged.status)
        damaged.stop()
        flip(*find(segments(damaged), "new/000003"))
        store.start(holder, restored)
        says(restored, "has committed different entries")
        store.start(damaged)
        store.verify(restored, damaged, seconds=30)
        ends(holder, "continued without entries")


def check_a_restored_cluster_repairs_its_first_snapshot_block_by_block(options):
    with Store(options.binaries, 1, newcomers=2) as store:
        first, backup = store["n1"], store.scratch / "backup"
        store.start(first)
        store.write("k", 1000)
        equal(store.run("--endpoints", first.endpoint, "backup", backup).returncode, 0)
        store.kill()
        shutil.rmtree(first.data)
        equal(store.run("restore", backup, "--data-dir", first.data, "--advertise", first.endpoint).returncode, 0)
        store.start()
        store.wait_for_voters(["n1", "n2", "n3"])
        store.verify()
        store.kill()
        for place, member in enumerate(store.members):
            flip(snapshots(member)[-1], 30_000 + place * 10_000)
        store.start()
        store.verify(seconds=30)


def check_a_member_whose_old_copy_is_put_back_is_told_by_its_leader_and_heals(options):
    with Store(options.binaries, 3) as store:
        store.start()
        store.transfer(store["n1"])
        store.verify()
        store["n3"].stop()
        put_back = store.keep(store["n3"])
        store.start(store["n3"])
        store.write("k", 100)
        store.verify()
        store["n3"].stop()
        put_back()
        store.start(store["n3"])
        says(store["n3"], "this member lost entries that it had acknowledged")
        store.verify()


def check_a_founders_copy_from_when_it_was_alone_stops_and_the_others_go_on(options):
    with Store(options.binaries, 1, newcomers=2) as store:
        founder, *others = store.members
        store.start(founder)
        store.write("alone", 10)
        founder.stop()
        put_back = store.keep(founder)
        store.start(founder)
        store.wait_for_leader()
        store.start(*others)
        store.wait_for_voters(["n1", "n2", "n3"])
        store.transfer(others[0])
        store.write("together", 50)
        founder.kill()
        put_back()
        store.start(founder)
        ends(founder, "continued without")
        store.verify(*others)


def check_a_leader_outlives_a_flipped_byte_in_an_old_entry_that_a_follower_needs(options):
    with Store(options.binaries, 3) as store:
        leader, _, lagging = store.members
        store.start()
        store.transfer(leader)
        store.verify()
        lagging.stop()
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
    found = store.run("inspect", member.data)
    true(found.returncode == 65 and "the end of the log is missing" in found.stdout, found.stdout)
    store.start(member)
    return found.stdout


def check_a_vanished_last_segment_comes_back_from_the_others(options):
    with Store(options.binaries, 3) as store:
        true("repairs itself" in lose_last_segment(store, store["n2"]), "inspect does not say what a start does")
        says(store["n2"], "the data directory is repaired")
        store.verify()


def check_the_only_member_misses_its_last_segment_and_says_what_to_do(options):
    with Store(options.binaries, 1) as store:
        true("only member" in lose_last_segment(store, store["n1"]), "inspect does not say that nobody can help")
        ends(store["n1"], "any entries after", "swiftwater restore")


def check_members_that_all_lose_their_last_segments_stop_rather_than_serve_less(options):
    with Store(options.binaries, 3) as store:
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


def check_no_write_is_acknowledged_into_a_segment_that_was_removed(options):
    with Store(options.binaries, 1) as store:
        store.start()
        store.write("k", 1)
        segments(store["n1"])[0].unlink()
        true(store.run("--endpoints", store.endpoints(), "--timeout", "1s", "set", "k", "v").returncode != 0, "it was acknowledged")
        equal(store["n1"].process.wait(60), 74)


def check_a_founder_that_lost_the_names_of_its_peers_waits_for_their_call(options):
    with Store(options.binaries, 1, newcomers=2) as store:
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


def check_the_only_member_starts_with_a_destroyed_spare_segment(options):
    with Store(options.binaries, 1) as store:
        store.start()
        store.write("k", 50)
        wait_for("a spare", lambda: len(segments(store["n1"])) == 2)
        store.kill()
        overwrite(segments(store["n1"])[-1], 0, random.Random(1).randbytes(8 * BLOCK))
        store.start()
        store.verify()


def check_a_copy_does_not_start_beside_its_original_nor_a_new_member_among_foreign_files(options):
    with Store(options.binaries, 3) as store:
        store.start()
        store.verify()
        store["n2"].stop()
        copy = shutil.copytree(store["n2"].data, store.scratch / "copy")
        store.start(store["n2"])
        store.verify()
        address = f"127.0.0.1:{free_ports(1)[0]}"
        for words, text in ([copy], "already running"), ([copy, "--advertise", address], "already running"), ([store.scratch], "other files"):
            done = subprocess.run([store.binaries / "swiftwaterd", "--listen", address, "--data-dir", *words],
                                  capture_output=True, text=True, timeout=60, check=False)
            true(done.returncode == 65 and text in done.stderr, done.stderr)
        store.verify()


def check_a_repair_waits_for_the_member_with_the_last_copy_and_says_so_everywhere(options):
    with Store(options.binaries, 3) as store:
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
        told = store.run("--endpoints", first.endpoint, "--timeout", "1s", "status")
        true("is repairing" in told.stdout + told.stderr, told)
        store.start(store["n3"])
        store.verify()
        says(first, "fetched_entries=1 ")


def check_an_entry_that_is_damaged_everywhere_stops_all_members_and_is_named(options):
    with Store(options.binaries, 3) as store:
        store.start()
        store.write("k", 50)
        store.verify()
        store.kill()
        index = next(line.split()[0] for line in store.run("inspect", store["n1"].data, "--records").stdout.splitlines() if "k/000020" in line)
        for member in store.members:
            flip(*find(segments(member), "k/000020"))
        before = [path.read_bytes() for path in segments(store["n1"])]
        store.start()
        for member in store.members:
            ends(member, f"no member has an intact copy of entry {index}.")
        true([path.read_bytes() for path in segments(store["n1"])] == before, "the directory has changed")


def check_a_member_that_lost_both_copies_of_its_vote_does_not_run_again(options):
    with Store(options.binaries, 3) as store:
        store.start()
        store.verify()
        store["n3"].kill()
        for offset in 24, BLOCK + 24:
            flip(store["n3"].data / "state", offset)
        store.start(store["n3"])
        ends(store["n3"], "term and vote", "must not vote again", "empty data directory")


def check_the_scrubber_finds_and_replaces_damage_before_anybody_needs_the_data(options):
    with Store(options.binaries, 1, "--scrub-period", "1s") as store:
        member = store["n1"]
        store.start()
        store.write("k", 500)
        for count, files in (1, segments), (2, snapshots):
            flip(*find(reversed(files(member)), "k/000100"))
            wait_for("mended", lambda: member.log.read_text().count("replaced the damaged data") == count)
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


def check_a_member_whose_store_differs_steps_aside_and_takes_that_of_the_others(options):
    with Store(options.binaries, 3, "--scrub-period", "4s") as store:
        store.start()
        store.write("k", 20)
        settle(store)
        member = store["n3"]
        wait_for("a snapshot of the keys", lambda: b"<k/000007>" in snapshots(member)[-1].read_bytes())
        member.stop()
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


def check_a_flipped_byte_anywhere_in_one_member_never_keeps_it_from_starting(options):
    with Store(options.binaries, 3, *SMALL_LOG) as store:
        store.start()
        for _ in range(2):
            store.write("k", 3_000)
        settle(store)
        dice, slowest = random.Random(3), 0
        for number in range(options.flips):
            store.write(f"round-{number % 10}", 100)
            member = store.members[number % 3]
            member.stop()
            # Each file as often as another, and mostly where it holds something.
            path = dice.choice([path for path in sorted(member.data.iterdir()) if path.suffix != ".new"])
            data = path.read_bytes()
            offset, wants_content = dice.randrange(len(data)), dice.random() < 0.9
            while wants_content and not data[offset]:
                offset = dice.randrange(len(data))
            flip(path, offset)
            began = time.monotonic()
            store.start(member)
            store.wait_until_caught_up(member, seconds=10)
            slowest = max(slowest, time.monotonic() - began)
            store.verify(member)
        repairs = sum(member.log.read_text().count("is repaired") for member in store.members)
        print(f"      {options.flips} starts, {repairs} of them with a repair; the slowest was in step after {slowest:.2f} s")


def check_five_members_heal_each_other_when_a_hundredth_of_all_their_blocks_is_destroyed(options):
    with Store(options.binaries, 5, *SMALL_LOG) as store:
        store.start()
        store.write("k", options.keys)
        # A store that only grows has no snapshot for long.
        while not snapshots(store["n1"]):
            bench(options.binaries, store.endpoints(), "--reads", 0, "--seconds", 0.3)
        store.write("behind-the-snapshot", options.keys // 10)
        settle(store)
        store.kill()
        copies, slowest, destroyed = [store.keep(member) for member in store.members], 0, 0
        for seed in range(options.seeds):
            dice = random.Random(seed)
            for member, put_back in zip(store.members, copies):
                put_back()
                blocks = [(path, offset) for path in segments(member) + snapshots(member) for offset in range(0, path.stat().st_size, BLOCK)]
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
        print(f"      {options.seeds} seeds, {destroyed} blocks; the slowest cluster took writes after {slowest:.1f} s")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries")
    parser.add_argument("--flips", type=int, default=15)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--keys", type=int, default=10_000)
    parser.add_argument("--only", default="", help="the checks with these words in their names")
    options, runner = parser.parse_args(), Runner()
    for title, check in checks_of(sys.modules[__name__]):
        if options.only in title:
            runner.check(title, check, options)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

"""Members whose directories are replaced by old copies: they heal, or stop and keep what only they have."""

import shutil

import pytest
from disks import Store, ends, find, flip, says, segments
from expect import equal, true
from fleet import until
from rig import free_address

pytestmark = pytest.mark.suite(slow=True, seconds=60)

SMALL_LOG = ("--snapshot-after", "1MiB")


def cut_logs(store, index):
    """Without history the store stays small. A leader would keep a log of the store's size for the stopped member."""
    store.cli("history", "--bytes", "0", at=[store.wait_for_leader()])
    until(lambda: store.write("k", 20, size=100_000) or min(member.status().first_log_index for member in store.running) > index,
          "their logs are cut")


def test_a_member_keeps_and_names_committed_entries_that_the_others_went_on_without():
    with Store(3, *SMALL_LOG) as store:
        leader, restored, away = store.members
        store.start()
        store.transfer(leader)
        store.verify()
        restored.shut_down()
        put_back = store.keep(restored)
        store.start(restored)
        store.verify()
        away.shut_down()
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
        equal(sum("only-here/" in line for line in store.swiftwater("inspect", leader.data, "--records").stdout.splitlines()), 100)
        store.kill()
        store.start(leader)
        says(leader, "restart n1 with --recovery-choice rebuild-")


@pytest.mark.parametrize("transfers, cuts", [(0, False), (2, False), (0, True)], ids=["same_term", "lower_term", "cut_logs"])
def test_a_fork_is_seen_whatever_the_terms_and_after_the_others_have_cut_their_logs(transfers, cuts):
    """The old copy has forgotten its votes too: the others begin the holder's term again, or stay below it."""
    with Store(3, *SMALL_LOG) as store:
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
        records = store.swiftwater("inspect", holder.data, "--records").stdout.splitlines()
        equal([sum(prefix in line for line in records) for prefix in ("only-here/", "new/")], [100, 0])
        store.verify(restored, away)


def test_a_repair_does_not_stop_for_one_member_on_the_other_side_of_a_fork():
    with Store(3) as store:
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
        until(damaged.status, "it runs")
        damaged.shut_down()
        flip(*find(segments(damaged), "new/000003"))
        store.start(holder, restored)
        says(restored, "has committed different entries")
        store.start(damaged)
        store.verify(restored, damaged)
        ends(holder, "continued without entries")


def test_a_member_whose_old_copy_is_put_back_is_told_by_its_leader_and_heals():
    with Store(3) as store:
        store.start()
        store.transfer(store["n1"])
        store.verify()
        store["n3"].shut_down()
        put_back = store.keep(store["n3"])
        store.start(store["n3"])
        store.write("k", 100)
        store.verify()
        store["n3"].shut_down()
        put_back()
        store.start(store["n3"])
        says(store["n3"], "this member lost entries that it had acknowledged")
        store.verify()


def test_a_founders_copy_from_when_it_was_alone_stops_and_the_others_go_on():
    with Store(1, newcomers=2) as store:
        founder, *others = store.members
        store.start(founder)
        store.write("alone", 10)
        founder.shut_down()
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


def test_a_copy_does_not_start_beside_its_original_nor_a_new_member_among_foreign_files():
    with Store(3) as store:
        store.start()
        store.verify()
        store["n2"].shut_down()
        copy = shutil.copytree(store["n2"].data, store.directory / "copy")
        store.start(store["n2"])
        store.verify()
        address = free_address()
        for words, text in [([copy], "already running"), ([copy, "--advertise", address], "already running"),
                            ([store.directory], "other files")]:
            done = store.run(store.binaries / "swiftwaterd", "--listen", address, "--data-dir", *words)
            true(done.returncode == 65 and text in done.stderr, done.stderr)
        store.verify()

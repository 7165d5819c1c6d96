"""`swiftwater bench --batch` sends transactions, and counts their keys."""

import pytest
from rig import free_address

pytestmark = pytest.mark.cluster(members=1)
SHORT = ["--seconds", "0.2", "--clients", "2", "--inflight", "2", "--timeout", "60s"]


def revision(cluster):
    return cluster.json("set", "probe", "value")["revision"]


def test_a_batch_writes_distinct_keys_at_one_revision_and_each_key_counts(cluster):
    before = revision(cluster)
    report = cluster.json("bench", *SHORT, "--batch", "7", "--keys", "7", "--reads", "0")
    transactions = revision(cluster) - before - 1
    assert (report["batch"], report["errors"], report["reads"]["count"]) == (7, 0, 0)
    assert report["writes"]["count"] == sum(report["per_second"]) == 7 * transactions
    assert cluster.cli("keys", "bench/").count("bench/") == 7


def test_a_batch_of_reads_writes_nothing_and_the_report_names_its_units(cluster):
    before = revision(cluster)
    text = cluster.cli("bench", *SHORT, "--batch", "32", "--reads", "1")
    assert revision(cluster) == before + 1
    for words in ("batches of 32", "KEYS/S", "Latencies, retries and errors are those of whole transactions", "no errors"):
        assert words in text


def test_a_batch_of_reads_may_return_more_than_four_mib(cluster):
    report = cluster.json("bench", *SHORT, "--batch", "50", "--keys", "50", "--value-size", "90KiB", "--fill", "--reads", "1")
    assert report["errors"] == 0


def test_a_batch_over_the_members_limit_shows_their_error(cluster):
    report = cluster.json("bench", *SHORT, "--batch", "20000", "--keys", "20000", "--value-size", "1", "--reads", "0", status=2)
    assert report["writes"]["count"] == 0
    assert all("20000 operations" in error for error in report["errors_by_kind"]) and report["errors"] > 0


@pytest.mark.parametrize(("words", "message"), [
    ("--batch 0", "--batch must be from 1 to 30,000"),
    ("--batch 30001 --keys 40000", "--batch must be from 1 to 30,000"),
    ("--batch 16 --value-size 1MiB", "at most 15 MiB"),
    ("--batch 11 --keys 10", "raise --keys"),
    ("--batch 2 --consistency local", "transactions are always linearizable"),
    ("--batch 2 --watch", "omit --watch or --batch"),
    ("--batch 2 --workload kubernetes", "--batch applies only to --workload simple"),
])
def test_bad_batches_are_refused(rig, words, message):
    assert message in rig.swiftwater("--endpoints", free_address(), "bench", *words.split(), status=64).stderr

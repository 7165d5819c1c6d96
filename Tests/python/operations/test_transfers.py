"""Snapshots, repairs and backups of a store that takes most of a member's memory."""

import os
import re
import time

import grpc
import pytest
from etcd import rpc_pb2 as rpc
from expect import eventually
from process_memory import memory_of
from sized import Sized, count, fill

pytestmark = pytest.mark.suite(quick=True, seconds=40, io_threads=2)
VALUE = 64 << 10
KEYS_PER_MIB = 16


def restart_and_compare(cluster, member):
    """Returns the member's peak memory in MiB, once it has the same store as the others."""
    member.start()
    samples = []

    def is_ready():
        samples.append(memory_of(member, "RssAnon") >> 20)
        return "ready to serve" in member.log()
    eventually(is_ready, f"{member.name} is ready", pause=0.005)
    stores = cluster.start().stores
    assert len({store.maintenance.HashKV(rpc.HashKVRequest(), timeout=60, wait_for_ready=True).hash for store in stores}) == 1
    return max(samples)


def stop_follower(cluster):
    member = cluster.followers()[0]
    count(cluster.store(member), b"")
    member.kill()
    return member


def test_a_lagging_follower_never_holds_two_stores():
    with Sized(flags=["--memory", "128MiB", "--quota", "80MiB"]) as cluster:
        cluster.cli("history", "--bytes", "0")
        fill(cluster.stores[0], b"k", 64 * KEYS_PER_MIB, VALUE)
        lagging = stop_follower(cluster)
        # The leader keeps its log for the stopped member, but the other follower does not.
        (heir,) = cluster.followers()
        missed = cluster.leader().status().last_log_index + 1
        while not any(int(index) > missed for index in re.findall(r"compacted the log.*through=(\d+)", heir.log())):
            fill(cluster.store(heir), b"k", 16 * KEYS_PER_MIB, VALUE)
        cluster.cli("transfer-leadership", heir.name)
        term = heir.status().term
        assert restart_and_compare(cluster, lagging) < 128
        assert lagging.log().count("restarting to load the leader's snapshot") == 1
        assert heir.log().count("has installed a snapshot") == 1
        assert heir.status().term == term


def test_a_repair_does_not_hold_the_log_in_memory():
    with Sized(flags=["--snapshot-after", "1GiB"]) as cluster:
        cluster.cli("history", "--bytes", "0")
        for _ in range(80):
            fill(cluster.stores[0], b"k", KEYS_PER_MIB, VALUE)
        damaged = stop_follower(cluster)
        segments = sorted(damaged.data.glob("*.log"))
        segments[len(segments) // 2].unlink()
        assert restart_and_compare(cluster, damaged) < 80
        assert "the data directory is repaired" in damaged.log()


def test_a_slow_backup_logs_progress_and_ends_only_when_memory_runs_out():
    with Sized(1, ["--memory", "256MiB", "--quota", "200MiB"]) as cluster:
        store = cluster.stores[0]
        cluster.cli("history", "--bytes", "0")
        fill(store, b"k", 140 * KEYS_PER_MIB, VALUE)
        pieces = store.maintenance.Snapshot(rpc.SnapshotRequest(), timeout=120)
        for _ in range(20):
            next(pieces)
            fill(store, b"k", KEYS_PER_MIB, VALUE)
        while "sending a backup: " not in cluster[0].log():
            next(pieces)
            time.sleep(0.02)
        fill(store, b"k", 140 * KEYS_PER_MIB, VALUE)
        eventually(lambda: "backup cancelled" in cluster[0].log(), "the backup is cancelled")
        with pytest.raises(grpc.RpcError, match="do not fit in --memory"):
            list(pieces)


@pytest.mark.cluster(members=1)
def test_a_backup_goes_through_a_named_pipe(cluster, tmp_path):
    pipe, copy = tmp_path / "pipe", tmp_path / "copy"
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        cluster.cli("backup", pipe)
        copy.write_bytes(reader.read())
    assert pipe.is_fifo()
    cluster.swiftwater("inspect", copy, status=0)

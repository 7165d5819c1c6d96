"""Snapshots, repairs and backups of a store that takes most of a member's memory."""

import os
import re
import subprocess
import time

import grpc
import pytest
from etcd_services import rpc
from expect import eventually
from process_memory import memory_of
from sized import Sized, count, fill

from conftest import programs_directory

VALUE = 64 << 10
KEYS_PER_MIB = 16


def log(cluster, i):
    return (cluster.directory / f"n{i + 1}.log").read_text()


def swiftwater(cluster, *words):
    return [programs_directory() / "swiftwater", "--endpoints", ",".join(cluster.endpoints), *words]


def restart_and_compare(cluster, i):
    """Returns the member's peak memory in MiB, once it has the same store as the others."""
    cluster.restart(i)
    peak, deadline = 0, time.monotonic() + 60
    while log(cluster, i).count("ready to serve") < 2:
        assert time.monotonic() < deadline, cluster.logs()
        peak = max(peak, memory_of(cluster.processes[i], "RssAnon") >> 20)
        time.sleep(0.005)
    cluster.connect()
    assert len({store.maintenance.HashKV(rpc.HashKVRequest(), timeout=20, wait_for_ready=True).hash for store in cluster.stores}) == 1
    return peak


def stop_follower(cluster):
    i = cluster.stores.index(cluster.follower())
    count(cluster.stores[i], b"")
    cluster.kill(i)
    return i


def test_a_lagging_follower_never_holds_two_stores():
    with Sized(programs_directory(), "--memory", "128MiB", "--quota", "80MiB") as cluster:
        subprocess.run(swiftwater(cluster, "history", "--bytes", "0"), check=True)
        fill(cluster.stores[0], b"k", 64 * KEYS_PER_MIB, VALUE)
        i = stop_follower(cluster)
        # The leader keeps its log for the stopped member, but the other follower does not.
        leader = next(j for j in range(3) if j != i and (s := cluster.status(j)).leader == s.header.member_id)
        heir = 3 - i - leader
        missed = cluster.status(leader).raftIndex + 1
        while not any(int(index) > missed for index in re.findall(r"compacted the log.*through=(\d+)", log(cluster, heir))):
            fill(cluster.stores[heir], b"k", 16 * KEYS_PER_MIB, VALUE)
        subprocess.run(swiftwater(cluster, "transfer-leadership", f"n{heir + 1}"), check=True)
        term = cluster.status(heir).raftTerm
        assert restart_and_compare(cluster, i) < 128
        assert log(cluster, i).count("restarting to load the leader's snapshot") == 1
        assert log(cluster, heir).count("has installed a snapshot") == 1
        assert cluster.status(heir).raftTerm == term


def test_a_repair_does_not_hold_the_log_in_memory():
    with Sized(programs_directory(), "--snapshot-after", "1GiB") as cluster:
        subprocess.run(swiftwater(cluster, "history", "--bytes", "0"), check=True)
        for _ in range(80):
            fill(cluster.stores[0], b"k", KEYS_PER_MIB, VALUE)
        i = stop_follower(cluster)
        segments = sorted((cluster.directory / f"n{i + 1}").glob("*.log"))
        segments[len(segments) // 2].unlink()
        assert restart_and_compare(cluster, i) < 80
        assert "the data directory is repaired" in log(cluster, i)


def test_a_slow_backup_logs_progress_and_ends_only_when_memory_runs_out():
    with Sized(programs_directory(), "--memory", "256MiB", "--quota", "200MiB", members=1) as cluster:
        store = cluster.stores[0]
        subprocess.run(swiftwater(cluster, "history", "--bytes", "0"), check=True)
        fill(store, b"k", 140 * KEYS_PER_MIB, VALUE)
        pieces = store.maintenance.Snapshot(rpc.SnapshotRequest(), timeout=120)
        for _ in range(20):
            next(pieces)
            fill(store, b"k", KEYS_PER_MIB, VALUE)
        while "sending a backup: " not in log(cluster, 0):
            next(pieces)
            time.sleep(0.02)
        fill(store, b"k", 140 * KEYS_PER_MIB, VALUE)
        eventually(lambda: "backup cancelled" in log(cluster, 0), "the backup is cancelled")
        with pytest.raises(grpc.RpcError, match="do not fit in --memory"):
            list(pieces)


@pytest.mark.cluster(members=1)
def test_a_backup_goes_through_a_named_pipe(cluster, tmp_path):
    pipe, copy = tmp_path / "pipe", tmp_path / "copy"
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        subprocess.run(swiftwater(cluster, "backup", pipe), check=True)
        copy.write_bytes(reader.read())
    assert pipe.is_fifo()
    subprocess.run([programs_directory() / "swiftwater", "inspect", copy], check=True)

"""Leases keep their promise while the leader is killed: no key goes early, and none stays for long. Locks, which are made of them,
have one holder at a time."""

import subprocess
import time

import pytest
from expect import equal, eventually, true
from member import Member
from swiftwater.v1 import lease_pb2, lease_pb2_grpc
from latency import timed

pytestmark = pytest.mark.suite(seconds=40, io_threads=2)
TTL = 3


def kill_leader(cluster):
    """`kill -9`; a client of the next leader."""
    cluster.leader().kill()
    client = Member(cluster.leader().wait_until_ready().endpoint)
    cluster.callback(client.channel.close)
    return client


def left_ms(member, lease):
    return lease_pb2_grpc.LeaseStub(member.channel).TimeToLive(lease_pb2.LeaseTimeToLiveRequest(id=lease), timeout=60).left_ms


def wait_until_gone(member, key):
    eventually(lambda: not member.get(key).HasField("value"), f"{key} expires", pause=0.05)


def start(cluster, *words, **options):
    return cluster.spawn(words[0], cluster.binaries / "swiftwater", "--endpoints", ",".join(cluster.endpoints), *words, **options)


@pytest.mark.latency
def test_a_key_lives_for_its_time_whoever_leads(cluster):
    asked = time.monotonic()
    cluster.cli("set", "k", "v", "--ttl", f"{TTL}s")
    time.sleep(TTL / 2)
    left = kill_leader(cluster)
    # The new leader begins to count when it is elected.
    if lease := left.get(b"k").lease:
        true(left_ms(left, lease) <= TTL * 1000, "the new leader gives it more than its time")
    with timed(f"a lease of {TTL} s expires after a failover", TTL + 1):
        wait_until_gone(left, b"k")
    true((took := time.monotonic() - asked) >= TTL, f"a key with {TTL} s to live went after {took:.2f} s")


def test_who_keeps_a_lease_alive_keeps_it_over_the_death_of_a_leader(cluster):
    lease = cluster.json("lease", "grant", "12s")["id"]
    cluster.cli("set", "--lease", lease, "worker", "here")
    worker = start(cluster, "lease", "keep-alive", lease)

    def wait_for_a_renewal(member):
        seen = []

        def has_risen():
            worker.assert_running()
            true(member.get(b"worker").HasField("value"), "the key is gone though somebody kept its lease alive")
            seen.append(left_ms(member, int(lease)))
            return seen[-1] > min(seen) + 500
        eventually(has_risen, "the lease is renewed", pause=0.1)

    first = Member(cluster.leader().endpoint)
    with first.channel:
        wait_for_a_renewal(first)
    wait_for_a_renewal(left := kill_leader(cluster))
    worker.kill()
    wait_until_gone(left, b"worker")
    true("not found or expired" in cluster.try_cli("lease", "show", lease, status=1).stderr, "the reason is not told")


@pytest.mark.main_path
def test_a_lock_has_one_holder_at_a_time_and_ascending_tokens_though_the_leader_dies(cluster):
    counter, tokens = cluster.directory / "counter", cluster.directory / "tokens"
    counter.write_text("0")
    work = f"n=$(cat {counter}); sleep 0.2; echo $((n + 1)) > {counter}; echo $SWIFTWATER_LOCK_TOKEN >> {tokens}"
    workers = [start(cluster, "lock", "--ttl", "5m", "counter", "--", "sh", "-c", work) for _ in range(12)]
    eventually(lambda: counter.read_text().strip() not in ("", "0", "1"), "somebody gets the lock")
    cluster.leader().kill()
    equal([worker.wait_for_exit() for worker in workers], [0] * 12)
    seen = [int(line) for line in tokens.read_text().split()]
    equal((counter.read_text().strip(), seen), ("12", sorted(set(seen))))


def test_a_command_is_told_when_its_holder_is_cut_off(cluster):
    told = "trap 'echo told; exit 7' TERM; echo ready; while :; do sleep 0.1; done"
    holder = start(cluster, "lock", "--ttl", f"{TTL}s", "job", "--", "sh", "-c", told, stdout=subprocess.PIPE, text=True)
    equal(holder.child.stdout.readline(), "ready\n")
    cluster.kill()
    equal((holder.wait_for_exit(), holder.child.stdout.read()), (2, "told\n"))
    true(f"no member responded for {TTL}s" in holder.log(), holder.log())

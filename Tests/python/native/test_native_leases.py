"""Leases: keys that go when nobody keeps them alive."""

import time

import pytest
from expect import equal, eventually, true
from grpc import StatusCode
from member import fails, op_append, op_set
from swiftwater.v1 import lease_pb2 as pb
from swiftwater.v1 import lease_pb2_grpc

pytestmark = pytest.mark.suite(quick=True, io_threads=2)

INVALID, NOT_FOUND = StatusCode.INVALID_ARGUMENT, StatusCode.NOT_FOUND


def leases(member):
    return lease_pb2_grpc.LeaseStub(member.channel)


def grant(member, ttl_ms=60_000, **more):
    return leases(member).Grant(pb.LeaseGrantRequest(ttl_ms=ttl_ms, **more), timeout=60).id


def time_to_live(member, lease, **more):
    return leases(member).TimeToLive(pb.LeaseTimeToLiveRequest(id=lease, **more), timeout=60)


def missing(member, key):
    return not member.get(key).HasField("value")


def test_a_key_goes_after_its_time(member):
    key, asked = member.key(), time.monotonic()
    member.set(key, b"v", ttl_ms=1000)
    eventually(lambda: missing(member, key), "the key is still there")
    took = time.monotonic() - asked
    true(took >= 1, f"it went after {took:.2f} s")
    for other in member.others:
        true(missing(other, key), "another member still has it")


def test_a_lease_has_keys_and_takes_them_with_it(member):
    lease, keys = grant(member), sorted(member.key() for _ in range(3))
    for key in keys:
        member.set(key, b"v", lease=lease)
    member.set(keys[0], b"stays")
    member.append(keys[1], suffix=b"w")
    equal([member.get(key).lease for key in keys], [0, lease, lease])
    for other in [member, *member.others]:
        answer = time_to_live(other, lease, with_keys=True)
        equal((answer.ttl_ms, list(answer.keys), answer.more), (60_000, keys[1:], False))
        true(0 < answer.left_ms <= 60_000, f"{answer.left_ms} ms are left")
        true(lease in [found.id for found in leases(other).List(pb.LeaseListRequest(), timeout=60).leases], "it is not listed")
    before = member.get(keys[2]).revision
    revision = leases(member).Revoke(pb.LeaseRevokeRequest(id=lease), timeout=60).revision
    true(revision >= before + 3, f"revision {revision} after {before}")
    equal([missing(member, key) for key in keys], [False, True, True])
    equal(time_to_live(member, lease).ttl_ms, 0)
    fails(lambda: leases(member).Revoke(pb.LeaseRevokeRequest(id=lease), timeout=60), NOT_FOUND)


def test_a_stream_keeps_leases_alive_and_answers_in_order(member):
    """A slow machine may renew too late, but a key never goes sooner than its time after a renewal that succeeded."""
    lasting, unknown, key, sent = grant(member), (1 << 63) + 5, member.key(), [time.monotonic()]
    member.set(key, b"v", ttl_ms=1500)
    lease = member.get(key).lease

    def beats():
        for _ in range(8):
            sent.append(time.monotonic())
            yield from (pb.LeaseKeepAliveRequest(id=each) for each in (lease, lasting, unknown))
            time.sleep(0.25)

    heard = [(answer.id, answer.ttl_ms, time.monotonic()) for answer in leases(member).KeepAlive(beats(), timeout=60)]
    answers = [answer[:2] for answer in heard]
    renewals = answers.count((lease, 1500))
    equal(answers, [answer for beat in range(8) for answer in [(lease, 1500 * (beat < renewals)), (lasting, 60_000), (unknown, 0)]])
    true(renewals == 8 or heard[3 * renewals][2] - sent[renewals] >= 1.5, "a lease that was alive was not renewed")
    eventually(lambda: missing(member, key), "nobody keeps it alive any more")
    true(time.monotonic() - sent[renewals] >= 1.5, "it was kept alive, and is gone")


def test_an_id_of_ones_own(member):
    lease = time.time_ns()
    equal(grant(member, id=lease), lease)
    fails(lambda: grant(member, id=lease), StatusCode.ALREADY_EXISTS)


def test_what_is_no_lease(member):
    for ttl_ms in (0, 999, 366 * 86_400_000):
        fails(lambda ttl_ms=ttl_ms: grant(member, ttl_ms), INVALID)
    key = member.key()
    fails(lambda: member.set(key, b"v", ttl_ms=10), INVALID)
    fails(lambda: member.set(key, b"v", ttl_ms=5000, lease=1), INVALID)
    fails(lambda: member.set(key, b"v", lease=1), NOT_FOUND)
    fails(lambda: member.transact(op_set(key, b"v"), op_set(key, b"v", lease=1)), NOT_FOUND)
    true(missing(member, key), "it was written all the same")


def test_a_transaction_that_fails_leaves_no_lease(member):
    key, other = member.key(), member.key()
    member.set(other, b"data")
    fails(lambda: member.transact(op_set(key, b"v", ttl_ms=5000), op_append(other, item="no list")), StatusCode.FAILED_PRECONDITION)
    member.transact(op_set(key, b"v", ttl_ms=500_000), op_set(other, b"v", ttl_ms=600_000))
    mine, others = member.get(key).lease, member.get(other).lease
    true(mine and others and mine != others, "they share a lease")
    member.delete(key)
    equal([time_to_live(member, lease).ttl_ms for lease in (mine, others)], [0, 600_000])
    member.delete(other)

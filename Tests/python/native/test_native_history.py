"""What keys were, and for how long it can be read."""

import pytest
from expect import equal, true
from grpc import StatusCode
from member import fails, op, op_delete, op_get, op_keys, op_set
from swiftwater.v1 import cluster_pb2, kv_pb2

pytestmark = pytest.mark.suite(quick=True, io_threads=2)

OUT_OF_RANGE, INVALID = StatusCode.OUT_OF_RANGE, StatusCode.INVALID_ARGUMENT


def get(member, key, revision, **more):
    return member.kv.Get(kv_pb2.GetRequest(key=key, at_revision=revision, **more), timeout=60)


def strlen(member, key, revision):
    return member.kv.Strlen(kv_pb2.StrlenRequest(key=key, at_revision=revision), timeout=60).length


def test_what_a_key_was(member):
    key = member.key()
    first = member.set(key, b"one").revision
    second = member.append(key, suffix=b" two").revision
    third = member.delete(key).revision
    for other in [member, *member.others]:
        equal(get(other, key, first - 1).HasField("value"), False)
        answer = get(other, key, first)
        equal((answer.value.data, answer.revision, answer.created, answer.version), (b"one", first, first, 1))
        equal(get(other, key, second).value.data, b"one two")
        equal((strlen(other, key, first), strlen(other, key, second), strlen(other, key, third)), (3, 7, 0))
        equal(get(other, key, third, consistency=kv_pb2.LEASE).HasField("value"), False)


def test_keys_of_one_moment_in_pages(member):
    prefix = member.key() + b"/"
    names = [prefix + b"%03d" % number for number in range(200)]
    member.transact(*(op_set(name, b"") for name in names))
    first = next(member.kv.Keys(kv_pb2.KeysRequest(prefix=prefix, limit=50), timeout=60))
    found, page = [], list(first.keys)
    while page:
        found += page
        # Between two pages some go and others come.
        member.transact(op_delete(page[0]), op_delete(names[-1 - len(found) // 50]), op_set(page[-1] + b"new", b""))
        page = member.keys(prefix=prefix, start_after=page[-1], limit=50, at_revision=first.revision)
    equal(found, names)


def ranged(member, **more):
    """All of a Range's messages as one."""
    whole = kv_pb2.RangeResponse()
    for message in member.kv.Range(kv_pb2.RangeRequest(**more), timeout=60):
        whole.MergeFrom(message)
    return whole


def test_keys_with_all_that_is_known_of_them(member):
    prefix = member.key() + b"/"
    names = [prefix + b"%02d" % number for number in range(20)]
    first = member.transact(*(op_set(name, name[-2:]) for name in names)).revision
    second = member.set(names[3], b"new").revision
    last = member.delete(names[4]).revision
    for other in [member, *member.others]:
        now = ranged(other, prefix=prefix)
        equal([entry.key for entry in now.entries], names[:4] + names[5:])
        equal([(entry.value.data, entry.revision, entry.created, entry.version) for entry in now.entries[2:5]],
              [(b"02", first, first, 1), (b"new", second, first, 2), (b"05", first, first, 1)])
        true(now.revision >= last, f"{now.revision} is before {last}")
        then = ranged(other, prefix=prefix, at_revision=first)
        equal([entry.value.data for entry in then.entries], [name[-2:] for name in names])
        page = ranged(other, prefix=prefix, start_after=names[1], limit=3, keys_only=True)
        equal([(entry.key, entry.HasField("value"), entry.version) for entry in page.entries],
              [(names[2], False, 1), (names[3], False, 2), (names[5], False, 1)])
        span = kv_pb2.KeySpan(start=names[2], end=names[6])
        counts = [ranged(other, count_only=True, **more).count
                  for more in ({"prefix": prefix}, {"prefix": prefix, "at_revision": first}, {"span": span}, {"prefix": b"no such prefix"})]
        equal(counts, [19, 20, 3, 0])
    equal(ranged(member, prefix=prefix, count_only=True, start_after=names[5], limit=10).count, 10)
    for wrong in ({}, {"prefix": b"a" * 70_000}):
        fails(lambda wrong=wrong: ranged(member, **wrong), INVALID)
    fails(lambda: ranged(member, prefix=prefix, at_revision=2**60), OUT_OF_RANGE)


def test_the_first_message_tells_the_revision_without_a_key(member):
    written = member.set(member.key(), b"").revision
    answers = list(member.kv.Keys(kv_pb2.KeysRequest(prefix=member.key()), timeout=60))
    equal(len(answers), 1)
    true(answers[0].revision >= written, f"{answers[0].revision} is before {written}")


def test_the_past_in_a_transaction(member):
    key = member.key()
    first = member.set(key, b"old").revision
    member.set(key, b"new")
    answer = member.transact(
        op_set(key, b"newest"), op_get(key, at_revision=first), op_get(key), op_keys(prefix=key, at_revision=first - 1))
    equal([result.get.value.data for result in answer.results[1:3]], [b"old", b"newest"])
    equal(list(answer.results[3].keys.keys), [])
    fails(lambda: member.transact(op_set(key, b"lost"), op(get=kv_pb2.GetRequest(key=key, at_revision=2**60))), OUT_OF_RANGE)
    equal(member.get(key).value.data, b"newest")


def test_what_is_over_or_still_to_come(member):
    key = member.key()
    first = member.set(key, b"1").revision
    second = member.set(key, b"2").revision
    fails(lambda: get(member, key, second + 10**9), OUT_OF_RANGE)
    fails(lambda: member.kv.Compact(kv_pb2.CompactRequest(revision=second + 10**9), timeout=60), OUT_OF_RANGE)
    answer = member.kv.Compact(kv_pb2.CompactRequest(revision=second), timeout=60)
    equal((answer.revision, answer.compacted), (second, second))
    again = member.kv.Compact(kv_pb2.CompactRequest(revision=first), timeout=60)
    equal(again.compacted, second)
    fails(lambda: get(member, key, first), OUT_OF_RANGE)
    fails(lambda: member.keys(at_revision=first), OUT_OF_RANGE)
    equal(get(member, key, second).value.data, b"2")
    equal(member.status().compacted_revision, second)


def test_how_much_is_kept(member):
    def change(**limits):
        return member.cluster.SetHistory(cluster_pb2.SetHistoryRequest(**limits), timeout=60)

    before = member.status().history
    try:
        change(age_ms=3_600_000)
        # A read that is served here has the change in this member's store.
        member.get(member.key())
        now = member.status().history
        equal((now.age_ms, now.bytes), (3_600_000, before.bytes))
        for limits in [{"age_ms": 1}, {"bytes": 1}, {"bytes": 2**50}]:
            fails(lambda limits=limits: change(**limits), INVALID)
        answer = change(bytes=0)
        equal(answer.compacted, answer.revision)
        key = member.key()
        first = member.set(key, b"1").revision
        member.set(key, b"2")
        fails(lambda: get(member, key, first), OUT_OF_RANGE)
    finally:
        change(age_ms=before.age_ms, bytes=before.bytes)

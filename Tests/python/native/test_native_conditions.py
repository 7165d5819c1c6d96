"""Comparisons before a transaction, and the branch that they choose."""

import pytest
from expect import equal, true
from grpc import StatusCode
from member import fails, op, op_append, op_get, op_set
from swiftwater.v1 import kv_pb2

pytestmark = pytest.mark.suite(quick=True, io_threads=2)

INVALID, PRECONDITION = StatusCode.INVALID_ARGUMENT, StatusCode.FAILED_PRECONDITION
Comparison = kv_pb2.Comparison


def create(member, key, content):
    return member.transact(op_set(key, content), compare=[Comparison(key=key, created=0)], otherwise=[op_get(key)])


def test_a_key_is_created_once(member):
    key = member.key()
    first = create(member, key, b"mine")
    true(first.succeeded, "a missing key was not created")
    for other in [member, *member.others]:
        again = create(other, key, b"yours")
        true(not again.succeeded, "a key was created twice")
        equal((again.results[0].get.value.data, again.results[0].get.revision, again.revision), (b"mine", first.revision, first.revision))


def test_get_tells_the_history_of_a_key(member):
    key = member.key()
    created = member.set(key, b"1").revision
    changed = member.append(key, suffix=b"2").revision
    answer = member.get(key)
    equal((answer.created, answer.revision, answer.version, answer.lease), (created, changed, 2, 0))
    answer = member.get(member.key())
    equal((answer.created, answer.revision, answer.version), (0, 0, 0))


def test_every_target_and_relation(member):
    key = member.key()
    created = member.set(key, b"a").revision
    modified = member.set(key, b"m").revision
    for target, below, own, above in [("created", created - 1, created, created + 1), ("modified", modified - 1, modified, modified + 1),
                                      ("version", 1, 2, 3),
                                      ("value", kv_pb2.Value(data=b"l"), kv_pb2.Value(data=b"m"), kv_pb2.Value(data=b"n"))]:
        for given, holding in [(below, {"GREATER", "NOT_EQUAL"}), (own, {"EQUAL"}), (above, {"LESS", "NOT_EQUAL"})]:
            for name, relation in Comparison.Relation.items():
                answer = member.transact(compare=[Comparison(key=key, relation=relation, **{target: given})])
                equal((target, given, name, answer.succeeded), (target, given, name, name in holding))


def test_ranges(member):
    prefix = member.key()
    revisions = [member.set(prefix + name, b"").revision for name in [b"/a", b"/b", b"/c"]]

    def unchanged_since(revision, **keys):
        return member.transact(compare=[Comparison(relation="LESS", modified=revision + 1, **keys)]).succeeded

    true(unchanged_since(revisions[2], prefix=prefix), "nothing has changed since")
    true(not unchanged_since(revisions[1], prefix=prefix), "the last key has changed since")
    span = kv_pb2.KeySpan(start=prefix, end=prefix + b"/c")
    true(unchanged_since(revisions[1], span=span), "the last key is not in it")


def test_a_transaction_within_another(member):
    first, second = member.key(), member.key()
    inner = kv_pb2.TransactRequest(
        compare=[Comparison(key=first, value=kv_pb2.Value(data=b"new"))], operations=[op_set(second, b"seen")], otherwise=[op_get(first)])
    answer = member.transact(op_set(first, b"new"), op(transact=inner))
    true(not answer.results[1].transact.succeeded, "it compared after the first write")
    equal(answer.results[1].transact.results[0].get.value.data, b"new")
    failing = kv_pb2.TransactRequest(operations=[op_set(first, b"lost"), op_append(second, item="no list")])
    fails(lambda: member.transact(op_set(second, b"lost"), op(transact=failing)), PRECONDITION)
    equal((member.get(first).value.data, member.get(second).value.data), (b"new", b""))


def test_what_is_no_comparison(member):
    key = member.key()
    fails(lambda: member.transact(compare=[Comparison()]), INVALID)
    fails(lambda: member.transact(compare=[Comparison(key=b"", created=0)]), INVALID)
    fails(lambda: member.transact(compare=[Comparison(key=key, created=0, relation=9)]), INVALID)
    fails(lambda: member.transact(compare=[Comparison(key=key, relation="LESS", value=member.list("a"))]), INVALID)
    request = kv_pb2.TransactRequest(operations=[op_get(key)])
    for _ in range(9):
        request = kv_pb2.TransactRequest(operations=[op(transact=request)])
    member.kv.Transact(request, timeout=60)
    fails(lambda: member.transact(op(transact=request)), INVALID)


def test_a_repeated_condition_gets_its_first_answer(member):
    key = member.key()
    session = member.cluster.OpenSession(member.cluster_pb.OpenSessionRequest(), timeout=60).session_id
    request = kv_pb2.TransactRequest(
        compare=[Comparison(key=key, created=0)], operations=[op_set(key, b"once")],
        request_id=kv_pb2.RequestId(session_id=session, sequence=1))
    answers = [other.kv.Transact(request, timeout=60) for other in [member, *member.others]]
    true(all(answer == answers[0] and answer.succeeded for answer in answers), f"a repeat got another answer: {answers}")

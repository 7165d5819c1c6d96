"""Watching keys: what any gRPC client hears from a member, whichever it is."""

import concurrent.futures

import pytest
from expect import equal, eventually, true
from grpc import StatusCode
from member import fails, op_delete, op_set
from swiftwater.v1 import kv_pb2

pytestmark = pytest.mark.suite(quick=True, io_threads=2)

SET, DELETE = kv_pb2.Change.SET, kv_pb2.Change.DELETE


class Watch:
    """A stream of changes. `begun`: the revision that its first message tells."""

    def __init__(self, member, **request):
        self.call = member.kv.Watch(kv_pb2.WatchRequest(**request), timeout=60)
        first = next(self.call)
        self.begun, self.told, self.ready = first.revision, first.revision, list(first.changes)

    def take(self, count):
        """The next changes; a revision counts as told only when it is whole."""
        while len(self.ready) < count:
            message = next(self.call)
            true(message.revision >= self.told, "the revision that is told goes back")
            self.told = message.revision
            self.ready += message.changes
        taken, self.ready = self.ready[:count], self.ready[count:]
        return taken

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.call.cancel()


def told(changes):
    return [(change.revision, change.type, change.key, change.value.data) for change in changes]


def test_changes_come_in_order_and_once(member):
    prefix = member.key()
    with Watch(member, prefix=prefix) as watch, Watch(member, key=prefix + b"2") as single:
        wanted = []
        for number in range(60):
            writer = [member, *member.others][number % (1 + len(member.others))]
            key = prefix + b"%d" % (number % 3)
            if number % 10 == 9:
                wanted.append((writer.delete(key).revision, DELETE, key, b""))
            else:
                wanted.append((writer.set(key, b"%d" % number).revision, SET, key, b"%d" % number))
            member.set(member.key("other"), b"")
        equal(told(watch.take(60)), wanted)
        own = [change for change in wanted if change[2].endswith(b"2")]
        equal(told(single.take(len(own))), own)


def test_the_past_and_then_the_present(member):
    prefix = member.key()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        first = member.set(prefix, b"0").revision
        writing = pool.submit(lambda: [member.set(prefix, b"%d" % number).revision for number in range(1, 400)])
        eventually(lambda: member.get(prefix).version > 10, "there is a past")
        with Watch(member, prefix=prefix, from_revision=first) as watch:
            found = watch.take(400)
        equal([change.revision for change in found], [first, *writing.result()])
        equal([change.value.data for change in found], [b"%d" % number for number in range(400)])


def test_from_now_on_is_after_what_is_acknowledged(member):
    for number in range(10):
        key = member.key()
        revision = [member, *member.others][number % (1 + len(member.others))].set(key, b"old").revision
        with Watch(member, key=key) as watch:
            true(watch.begun >= revision, f"it begins at {watch.begun}, after a write of {revision}")
            member.set(key, b"new")
            equal(watch.take(1)[0].value.data, b"new")


def test_a_revision_to_come(member):
    key = member.key()
    revision = member.set(key, b"1").revision
    with Watch(member, key=key, from_revision=revision + 3) as watch:
        revisions = [member.set(key, b"").revision for _ in range(6)]
        equal([change.revision for change in watch.take(4)], [each for each in revisions if each >= revision + 3][:4])


def test_a_transaction_is_one_revision(member):
    prefix = member.key()
    member.set(prefix + b"b", b"gone")
    with Watch(member, prefix=prefix, with_previous=True) as watch:
        answer = member.transact(op_set(prefix + b"a", b"1"), op_set(prefix + b"a", b"2"), op_delete(prefix + b"b"))
        changes = watch.take(2)
        equal(sorted(told(changes)), [(answer.revision, SET, prefix + b"a", b"2"), (answer.revision, DELETE, prefix + b"b", b"")])
        equal({change.key: change.previous.data for change in changes}, {prefix + b"a": b"", prefix + b"b": b"gone"})


def test_a_slow_reader_costs_nobody_else(member):
    prefix = member.key()
    value = bytes(100_000)
    with Watch(member, prefix=prefix) as slow, Watch(member, prefix=prefix) as quick:
        for number in range(300):
            member.set(prefix + b"%d" % number, value)
            equal(quick.take(1)[0].key, prefix + b"%d" % number)
        equal([change.key for change in slow.take(300)], [prefix + b"%d" % number for number in range(300)])


def test_a_large_transaction_comes_in_parts(member):
    prefix = member.key()
    keys = [prefix + b"%02d" % number for number in range(12)]
    for key in keys:
        member.set(key, bytes(900_000))
    with Watch(member, prefix=prefix) as watch:
        appends = [kv_pb2.Operation(append=kv_pb2.AppendRequest(key=key, suffix=b"x")) for key in keys]
        revision = member.transact(*appends).revision
        equal([(change.revision, change.key, len(change.value.data)) for change in watch.take(12)],
              [(revision, key, 900_001) for key in keys])


def test_what_cannot_be_watched(member):
    def first(**request):
        return lambda: next(member.kv.Watch(kv_pb2.WatchRequest(**request), timeout=60))
    fails(first(), StatusCode.INVALID_ARGUMENT)
    fails(first(key=b""), StatusCode.INVALID_ARGUMENT)
    fails(first(key=bytes(65_537)), StatusCode.INVALID_ARGUMENT)

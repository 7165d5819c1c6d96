"""Where a watch of etcd's API starts, at a follower that is far from its leader."""

import pytest
from etcd import rpc_pb2 as rpc
from etcd_services import Store, Watches
from expect import equal
from swiftwater.v1 import fault_pb2, fault_pb2_grpc

pytestmark = pytest.mark.cluster(flags=["--enable-faults"])


def test_a_watch_sees_every_later_write_and_none_that_its_member_has_acknowledged(cluster):
    leader = cluster.leader()
    follower = next(member for member in cluster.members if member is not leader)
    store = Store(follower.endpoint)
    with leader.channel() as channel:
        link = fault_pb2.Link(peer=follower.name, delay_ms=200)
        fault_pb2_grpc.FaultStub(channel).SetLinks(fault_pb2.SetLinksRequest(links=[link]), timeout=60)
    with Watches(store) as stream:
        stream.create(key=store.prefix + b"other").next()
        for number in range(5):
            name = b"%d" % number
            before = store.put(name)
            # The progress request waits for the leader. The watch behind it does not.
            stream.progress()
            stream.create(key=store.prefix + name)
            while not (created := stream.next()).created:
                assert number > 0, "the watch waited for the progress request"
            equal(created.header.revision, before)
            after = store.put(name)
            equal([event.kv.mod_revision for event in stream.events(1)], [after])


def test_a_watch_respects_a_compaction_that_its_member_has_acknowledged(cluster):
    store = Store(next(member for member in cluster.members if member is not cluster.leader()).endpoint)
    with Watches(store) as stream:
        for _ in range(100):
            first, second = store.put(b"k"), store.put(b"k")
            store.kv.Compact(rpc.CompactionRequest(revision=second), timeout=60)
            assert stream.create(key=store.prefix + b"k", start_revision=first).next().created
            equal(stream.next().compact_revision, second)

"""The cluster ID in ranges and watches, by which clients notice that the store is another one."""

import json
import shutil

import httpx
import pytest
from expect import eventually
from member import Member
from swiftwater.v1 import kv_pb2

pytestmark = [pytest.mark.suite(seconds=20), pytest.mark.cluster(members=1)]


def reported_id(member):
    """Checks that ranges and watches have the ID of the member's status, over gRPC and as JSON."""
    client, url = Member(member.endpoint), f"http://{member.endpoint}/v1/kv"
    with client.channel:
        expected = client.status().cluster_id
        for count_only in False, True:
            assert next(client.kv.Range(kv_pb2.RangeRequest(prefix=b"", count_only=count_only), timeout=60)).cluster_id == expected
            assert httpx.post(f"{url}/range", json={"count_only": count_only}, timeout=60).json()["cluster_id"] == str(expected)
        assert next(client.kv.Watch(kv_pb2.WatchRequest(prefix=b""), timeout=60)).cluster_id == expected
    with httpx.stream("GET", f"{url}/watch", timeout=60) as events:
        data = next(line for line in events.iter_lines() if line.startswith("data: "))
    assert json.loads(data.removeprefix("data: "))["cluster_id"] == str(expected)
    return expected


def test_every_message_of_a_watch_has_the_id(cluster):
    first = cluster.json("set", "k", "1")["revision"]
    last = cluster.json("set", "other", "2")["revision"]
    client, expected = Member(cluster[0].endpoint), reported_id(cluster[0])
    with client.channel:
        watch = client.kv.Watch(kv_pb2.WatchRequest(prefix=b"", from_revision=first), timeout=60)
        while not (message := next(watch)).changes:
            assert message.cluster_id == expected
        assert message.cluster_id == expected
        cluster.cli("compact", last)
        watch = client.kv.Watch(kv_pb2.WatchRequest(prefix=b"", from_revision=first), timeout=60)
        assert next(message for message in watch if message.compacted_revision).cluster_id == expected


def test_the_id_outlasts_restarts_and_changes_of_members(cluster):
    founder, expected = cluster[0], reported_id(cluster[0])
    cluster.kill()
    assert reported_id(cluster.start()[0]) == expected
    newcomer = cluster.newcomer().start()
    eventually(lambda: cluster.try_cli("add-server", newcomer.name, newcomer.endpoint).returncode == 0, "the newcomer is added")
    cluster.cli("--timeout", "60s", "remove-server", founder.name)
    assert reported_id(newcomer.wait_until_ready()) == expected


def test_with_etcds_flags_a_wipe_a_restore_and_a_force_each_give_a_new_id(etcd):
    [member] = etcd.cluster(1)
    seen = [reported_id(member)]
    member.ctl("snapshot", "save", "snapshot")
    for replace in (lambda: shutil.rmtree(member.data), lambda: etcd.restore("snapshot", [member]),
                    lambda: member.flags.update({"force-new-cluster": "true"})):
        member.kill()
        replace()
        seen.append(reported_id(member.start()))
    assert len(set(seen) - {0}) == 4


def test_a_watch_ends_if_the_store_was_replaced_after_its_listing(cluster):
    cluster.cli("set", "k", "v")
    words = ["watch", "--initial", "--exec", "echo listed; until [ -e replaced ]; do sleep 0.05; done"]
    watch = cluster.spawn("watch", cluster.binaries / "swiftwater", "--endpoints", cluster[0].endpoint, *words)
    eventually(lambda: "listed" in watch.log(), "the listing is reported")
    cluster.kill()
    shutil.rmtree(cluster[0].data)
    cluster.start()
    (cluster.directory / "replaced").touch()
    assert watch.wait_for_exit() == 2 and "the store was wiped" in watch.log()


def test_an_observer_and_a_holder_notice_another_store(cluster):
    program = [cluster.binaries / "swiftwater", "--endpoints", cluster[0].endpoint]
    # The next renewal is hours away, so only the holder's watch can tell.
    holder = cluster.spawn("holder", *program, "elect", "--ttl", "24h", "office", "first")
    observer = cluster.spawn("observer", *program, "elect", "office")
    eventually(lambda: "token" in holder.log() and observer.log().endswith("first\n"), "both know the leader")
    cluster.kill()
    shutil.rmtree(cluster[0].data)
    cluster.start()
    assert holder.wait_for_exit() == 2
    eventually(lambda: observer.log().endswith("first\n(nobody)\n"), "the observer reads the new store")

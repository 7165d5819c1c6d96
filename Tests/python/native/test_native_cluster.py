"""The cluster's commands: status, the log, membership."""

import pytest
from expect import equal, eventually, true
from grpc import StatusCode
from member import Member, fails, op_append, op_set
from rig import free_address
from swiftwater.v1 import cluster_pb2

pytestmark = pytest.mark.suite(quick=True)


def log(member, **more):
    return list(member.cluster.RequestLog(cluster_pb2.RequestLogRequest(**more), timeout=60))


def test_status(member):
    member.set(member.key(), b"so that there is something")
    status = member.status()
    equal(status.address, member.endpoint)
    true(member.role(status) in ("LEADER", "FOLLOWER"), f"a healthy member is {member.role(status)}")
    true(status.term >= 1 and status.last_log_index >= 1 and status.revision >= 1, f"counters are missing: {status}")
    true(status.last_log_index >= status.commit_index >= status.applied_index >= 1, f"the indices are out of order: {status}")
    true(status.first_log_index >= 1 and status.version and status.cluster_id and status.member_id, f"something is missing: {status}")
    equal(len(status.members), 1 + len(member.others))
    true(all(other.voter and other.name and other.address and other.id for other in status.members), f"incomplete: {status.members}")
    mine = [other for other in status.members if other.name == status.name]
    equal([(other.id, other.address) for other in mine], [(status.member_id, status.address)])
    equal([other.id for other in status.members], sorted(other.id for other in status.members))
    later = member.status()
    true(later.uptime_ms >= status.uptime_ms > 0, "uptime stands still")


def test_everybody_names_one_leader(member):
    everybody = [member, *member.others]

    def agreed():
        statuses = [other.status() for other in everybody]
        leaders = [status for status in statuses if member.role(status) == "LEADER"]
        return (len(leaders) == 1 and all(status.leader == leaders[0].name and status.leader_address == leaders[0].address
                and status.term == leaders[0].term and status.cluster_id == leaders[0].cluster_id for status in statuses))

    eventually(agreed, "one leader, named by all in one term")


def test_every_member_applies(member):
    member.set(member.key(), b"v")
    wanted = member.status().commit_index
    for other in member.others:
        eventually(lambda other=other: other.status().applied_index >= wanted, f"{other.endpoint} does not apply")


def test_request_log_shows_what_was_written(member):
    key, items = member.key(), member.key()
    before = member.status().last_log_index
    member.set(key, b"fox")
    member.append(items, item="cat")
    member.delete(key)
    member.transact(op_set(key, b"a"), op_append(key, suffix=b"b"))

    def committed(other):
        """A member may learn of a commit before its own disk has the entry, and the leader adds entries of its own."""
        found = [entry for entry in log(other, from_index=before + 1) if entry.kind == cluster_pb2.ENTRY_KIND_COMMAND and entry.committed]
        return found[-4:] if found and found[-1].transaction and found[-1].operations[0].set.key == key else None
    for other in [member, *member.others]:
        commands = eventually(lambda other=other: committed(other), f"{other.endpoint} does not follow")
        equal([[operation.WhichOneof("request") for operation in entry.operations] for entry in commands],
              [["set"], ["append"], ["delete"], ["set", "append"]])
        equal([entry.transaction for entry in commands], [False, False, False, True])
        equal(commands[0].operations[0].set.key, key)
        equal(commands[0].operations[0].set.value.data, b"fox")
        equal(commands[1].operations[0].append.item, "cat")
        equal(commands[3].operations[1].append.suffix, b"b")
        true(all(entry.committed and entry.size > 0 for entry in commands), "committed or size is missing")


def test_request_log_is_in_order(member):
    status = member.status()
    entries, first = log(member, limit=500), status.first_log_index
    equal([entry.index for entry in entries], list(range(first, first + len(entries))))
    # The last ones may still be on their way to the disk.
    eventually(lambda: len(log(member, limit=500)) >= min(status.last_log_index - first + 1, 500), "entries are missing at the end")
    true(all(a.term <= b.term and a.time_ms <= b.time_ms for a, b in zip(entries, entries[1:], strict=False)),
         "terms or times run backwards")
    true(first > 1 or any(entry.kind == cluster_pb2.ENTRY_KIND_NO_OPERATION for entry in entries), "no term's first entry in sight")
    true(all(entry.kind != cluster_pb2.ENTRY_KIND_UNSPECIFIED for entry in entries), "an entry of no kind")


def test_request_log_pages(member):
    for _ in range(4):
        member.set(member.key(), b"")
    member.get(member.key())
    first = member.status().first_log_index
    equal([entry.index for entry in log(member, from_index=first + 1, limit=3)], [first + 1, first + 2, first + 3])
    equal([entry.index for entry in log(member, from_index=1, limit=1)], [first])
    equal(log(member, from_index=member.status().last_log_index + 1000), [])
    equal(log(member, from_index=2**63), [])


def test_membership_changes(member):
    """What cannot be done is refused and changes nothing, at any member."""
    before = member.status()
    for call in (lambda: member.cluster.AddServer(cluster_pb2.AddServerRequest(name="n9", address=free_address()), timeout=60),
                 lambda: member.cluster.RemoveServer(cluster_pb2.RemoveServerRequest(name="n9"), timeout=60)):
        fails(call, StatusCode.FAILED_PRECONDITION)
    equal(member.status().members, before.members)


def test_transfer_leadership(member):
    """To this member, which may be a follower."""
    status = member.status()
    name = status.name
    request = cluster_pb2.TransferLeadershipRequest(name=name)
    answer = member.cluster.TransferLeadership(request, timeout=60)
    equal(answer.status, cluster_pb2.CHANGE_STATUS_OK)
    eventually(lambda: member.role(member.status()) == "LEADER", f"{name} does not lead")
    member.set(member.key(), b"under the new leader")


def test_sigterm_ends_every_member_without_a_timeout(cluster):
    clients = [Member(endpoint) for endpoint in cluster.endpoints]
    for client in clients:
        cluster.callback(client.channel.close)
        client.set(client.key(), b"over a connection that stays open")
    equal(cluster.stop(), [0, 0, 0])
    true("shutdown timed out" not in cluster.logs(), "a member gave up waiting")

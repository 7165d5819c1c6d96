"""A cluster survives when most or all of its members restart at new addresses."""

import pytest
from expect import equal, eventually
from member import Member
from rig import free_address

pytestmark = pytest.mark.suite(seconds=40, io_threads=2)


@pytest.fixture(autouse=True)
def with_data(cluster):
    cluster.cli_flags = ["--timeout", "60s"]
    cluster.cli("set", "k", "before")


def move(cluster, endpoints, lists_members=True):
    """Restarts all members. Each must have the earlier data, and take a write."""
    cluster.stop()
    founders = ",".join(f"{member.name}={endpoint}" for member, endpoint in zip(cluster.members, endpoints, strict=True))
    for member, endpoint in zip(cluster.members, endpoints, strict=True):
        member.endpoint = endpoint
        member.flags = [*cluster.flags, "--advertise", member.endpoint, *(["--initial-cluster", founders] if lists_members else [])]
    for i, member in enumerate(cluster.start().members):
        equal(cluster.cli("get", "k", at=[member]), "before" + "+" * i + "\n")
        cluster.cli("append", "k", "+", at=[member])


def expect_addresses_in_configuration(cluster):
    def addresses(member):
        return [listed["address"] for listed in cluster.json("members", at=[member])["members"]]
    eventually(lambda: all(addresses(member) == cluster.endpoints for member in cluster.members), "the new addresses are recorded")


def unused(count):
    return [free_address() for _ in range(count)]


@pytest.mark.main_path
def test_all_members_move(cluster):
    move(cluster, unused(3))
    expect_addresses_in_configuration(cluster)


def test_members_take_over_addresses_of_others(cluster):
    move(cluster, cluster.endpoints[1:] + unused(1))
    expect_addresses_in_configuration(cluster)


def test_members_swap_addresses(cluster):
    move(cluster, cluster.endpoints[1:] + cluster.endpoints[:1])


def test_a_majority_moves_without_a_list_and_the_longest_log_stays(cluster):
    cluster.cli("transfer-leadership", "n1")
    first, *others = cluster.members
    client = Member(first.endpoint)
    client.set(b"leads", b"n1")
    before = first.status().last_log_index
    for member in others:
        member.kill()
    # Only n1 gets this entry, so it refuses its vote to the others.
    write = client.kv.Set.future(client.pb.SetRequest(key=b"a", value=client.data(b"")))
    eventually(lambda: first.status().last_log_index > before, "n1 has logged the write")
    write.cancel()
    move(cluster, cluster.endpoints[:1] + unused(2), lists_members=False)
    expect_addresses_in_configuration(cluster)

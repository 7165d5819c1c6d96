"""In this folder, the last member of a cluster has a second port for HTTP."""

import pytest
from expect import eventually
from http_member import HTTPCluster


def options(node):
    marker = node.get_closest_marker("cluster")
    return marker.kwargs if marker else {}


@pytest.fixture
def cluster(request):
    with HTTPCluster(**options(request.node)) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def module_cluster(request, suite):
    with HTTPCluster(**options(request.node)) as cluster:
        yield cluster


@pytest.fixture
def members(shared):
    """HTTP clients of the shared cluster, whose members have all met."""
    def have_met(member):
        return all(each.get("connected", True) and each.get("http_address") for each in member.get("/v1/cluster/status").json()["members"])
    eventually(lambda: all(map(have_met, shared.clients)), "the members are connected")
    return shared.clients


@pytest.fixture(params=range(3), ids=["n1", "n2", "n3"])
def member(request, members):
    """Runs the test against each member."""
    return members[request.param]

import pytest
from member import Member


@pytest.fixture(scope="module")
def clients(module_cluster):
    clients = {member.name: Member(member.endpoint) for member in module_cluster.members}
    for client in clients.values():
        client.others = [other for other in clients.values() if other is not client]
        module_cluster.callback(client.channel.close)
    return clients


@pytest.fixture(params=["n1", "n2", "n3"])
def member(request, shared, clients):
    """Runs the test against each member, once that member has applied all earlier writes."""
    clients[request.param].get(b"any")
    return clients[request.param]

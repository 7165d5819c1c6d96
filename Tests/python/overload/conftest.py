import resource

import pytest
from etcd_services import Store
from floods import World


@pytest.fixture(scope="module", autouse=True)
def descriptors():
    """Floods open thousands of connections."""
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (before[1], before[1]))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, before)


@pytest.fixture
def world(shared):
    world = World(shared)
    yield world
    for member in world.members:
        member.channel.close()


@pytest.fixture
def store(cluster):
    store = Store(cluster[0].endpoint)
    with store.channel:
        yield store

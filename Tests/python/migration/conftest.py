"""The fixtures of the migration tests."""

import pytest
from etcd_stores import Etcd


@pytest.fixture
def rig():
    """A rig that can also start Debian's etcd."""
    with Etcd(members=0) as rig:
        yield rig

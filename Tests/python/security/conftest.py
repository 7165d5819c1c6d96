"""In this folder, the `shared` cluster requires TLS."""

import pytest
from tls import SecureCluster


@pytest.fixture(scope="module")
def module_cluster():
    with SecureCluster() as cluster:
        yield cluster


@pytest.fixture
def certificates(shared):
    return shared.certificates

import pytest


@pytest.fixture
def plane(etcd):
    """A Kubernetes control plane that kubeadm has yet to set up. The test runs in its network."""
    from kubeadm_nodes import KubeadmCluster
    cluster = KubeadmCluster(etcd)
    with cluster.first.network():
        yield cluster

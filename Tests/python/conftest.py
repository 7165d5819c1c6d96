"""The fixtures that all suites share, and the totals that scripts/test reads. A folder's own fixtures are in its conftest.py."""

import os
import sys

import pytest
import stubs
import suites
from rig import Rig

sys.path[:0] = [*suites.FOLDERS, str(stubs.directory())]


@pytest.fixture(scope="module", autouse=True)
def suite(request):
    """Applies the module's `suite` marker. Members inherit the number of I/O threads from the environment."""
    described = suites.describe(request.path)
    if reason := described.skip_reason():
        pytest.skip(reason)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SWIFTWATER_IO_THREADS", os.environ.get("SWIFTWATER_IO_THREADS", str(described.io_threads)))
        yield


@pytest.fixture
def rig():
    with Rig() as rig:
        yield rig


def start_cluster(node):
    from members import Cluster
    marker = node.get_closest_marker("cluster")
    return Cluster(**marker.kwargs if marker else {})


@pytest.fixture
def cluster(request):
    """A cluster for one test. Options: @pytest.mark.cluster(members=1, flags=["--quota", "16MiB"], failover=True)."""
    with start_cluster(request.node) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def module_cluster(request):
    with start_cluster(request.node) as cluster:
        yield cluster


@pytest.fixture
def shared(module_cluster):
    """One cluster for all tests of a module, with the options in its `pytestmark`. No member may exit."""
    yield module_cluster
    for member in module_cluster.members:
        member.assert_running()


@pytest.fixture
def etcd():
    """Starts members with etcd's command lines: `etcd.cluster(3)`, or `etcd.cluster(3, real=True)` for real etcd."""
    from etcd_rig import EtcdRig
    with EtcdRig() as rig:
        yield rig


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    report = yield
    if report.failed:
        report.sections += [("logs", rig.logs()) for rig in Rig.open]
    return report


def pytest_terminal_summary(terminalreporter):
    stats = terminalreporter.stats
    for report in stats.get("skipped", []):
        terminalreporter.write_line(f"SKIP  {report.longrepr[2].removeprefix('Skipped: ')}")
    terminalreporter.write_line(f"{len(stats.get('passed', []))} passed, {len(stats.get('failed', []) + stats.get('error', []))} failed")

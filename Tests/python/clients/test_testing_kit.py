"""`swiftwater up --test`, its wrappers for Python and Node, and their manual page. test_packages installs the server's wheel."""

import concurrent.futures
import errno
import importlib
import json
import os
import signal
import socket
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
import python_package
from expect import eventually
from manual_pages import blocks, page
from npm_project import install_tarball
from rig import ROOT, Rig
from up import is_running, wait_until_gone

pytestmark = pytest.mark.suite(needs=("tsc",), setup=("typescript",))
sw = python_package.load()
Cluster = importlib.import_module("swiftwater.testing").Cluster


@pytest.fixture
def settings(rig, monkeypatch):
    """The clusters' directories go to `tmp`, which must end up empty."""
    temporary = rig.directory / "tmp"
    temporary.mkdir()
    variables = {"SWIFTWATER_BIN_DIR": str(rig.binaries), "TMPDIR": str(temporary), "PYTHONPATH": str(python_package.SOURCE)}
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    yield variables
    eventually(lambda: not any(temporary.iterdir()), "the directories are removed")


@pytest.fixture(scope="module")
def project():
    """A folder with the npm tarball installed."""
    with Rig() as rig:
        install_tarball(rig, "1.2.3", {})
        yield rig.directory


def test_the_manuals_pytest_example_passes(rig, settings):
    entry_points = tomllib.loads((python_package.SOURCE.parent / "pyproject.toml").read_text())["project"]["entry-points"]
    (rig.directory / "test_failover.py").write_text(*blocks(page("use/testing"), "python"))
    plugin = ["--disable-plugin-autoload", "-p", entry_points["pytest11"]["swiftwater"]]
    assert "1 passed" in rig.run(sys.executable, "-m", "pytest", *plugin, "test_failover.py", env=settings, status=0).stdout


def test_the_package_imports_without_pytest(rig, settings):
    rig.run(sys.executable, "-c", "import sys; sys.modules['pytest'] = None; import swiftwater.testing", env=settings, status=0)


def test_the_plugin_loads_neither_grpcio_nor_protobuf(rig, settings):
    program = "import sys, swiftwater._pytest_plugin; print([name for name in ('grpc', 'google.protobuf') if name in sys.modules])"
    assert rig.run(sys.executable, "-c", program, env=settings, status=0).stdout == "[]\n"


def test_the_manuals_node_example_passes(rig, settings, project):
    (project / "failover.test.mjs").write_text(*blocks(page("use/testing"), "js"))
    assert "ok 1" in rig.run("node", "--test", "failover.test.mjs", cwd=project, env=settings, status=0).stdout


def test_node_controls_members_and_exits_without_closing(rig, settings, project):
    code = (ROOT / "Tests/typescript/kit.mjs").read_text()
    assert rig.run("node", "--input-type=module", input=code, cwd=project, env=settings, status=0).stdout == "done\n"


def test_python_controls_members(settings):
    with Cluster() as cluster, sw.Client(cluster.endpoints) as db:
        db.set("k", "v")
        frozen = cluster.leader()
        cluster.freeze(frozen)
        successor = cluster.leader()
        assert successor != frozen
        cluster.stop(successor)
        assert "shutting down" in Path(cluster.directory, f"{successor}.log").read_text()
        with pytest.raises(sw.Error, match="only 1 of 3 members are running"):
            cluster.leader()
        with pytest.raises(sw.Error, match="is not running; restart it first"):
            cluster.freeze(successor)
        with pytest.raises(sw.Error, match="members are n1, n2, n3"):
            cluster.kill("n1\nleader")
        cluster.resume(frozen)
        assert cluster.leader() != successor
        for name in set(cluster.members) - {successor}:
            cluster.kill(name)
            assert "shutting down" not in Path(cluster.directory, f"{name}.log").read_text()
        for name in cluster.members:
            cluster.restart(name)
        cluster.leader()
        assert db.get("k") == b"v"
    assert not Path(cluster.directory).exists()
    cluster.close()
    with pytest.raises(sw.Error, match="is closed"):
        cluster.leader()


def test_a_killed_member_keeps_its_port_and_listens_once_restarted(settings):
    with Cluster(members=1) as cluster:
        host, port = cluster.endpoints.split(":")
        cluster.kill("n1")
        with socket.socket() as other, pytest.raises(OSError, match=os.strerror(errno.EADDRINUSE)):
            other.bind((host, int(port)))
        cluster.restart("n1")
        socket.create_connection((host, int(port))).close()


def test_clusters_start_side_by_side_and_outlive_the_threads_that_started_them(rig, settings):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        clusters = list(pool.map(lambda _: rig.enter_context(Cluster(members=2)), range(4)))
    assert len({address for cluster in clusters for address in cluster.members.values()}) == 8
    for cluster in clusters:
        assert cluster.leader() in cluster.members
        cluster.close()


@pytest.mark.parametrize("cause", ["parent", "input", "SIGTERM", "SIGKILL"])
def test_nothing_remains_of_a_cluster(rig, settings, cause):
    shell = ["sh", "-c", '"$@"; true', "sh"] if cause == "parent" else []
    command = [*shell, rig.binaries / "swiftwater", "up", "--test", "--nodes=1"]
    process = rig.spawn("up", *command, env=settings, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0).child
    [member] = json.loads(process.stdout.readline())["members"]
    process.stdin.write(b"explode n1\nfreeze n1\n")
    assert "unknown command" in json.loads(process.stdout.readline())["error"]
    assert json.loads(process.stdout.readline()) == {"message": "n1 is frozen"}
    assert is_running(member["process"])
    if cause == "input":
        process.stdin.close()
    else:
        process.send_signal(signal.SIGTERM if cause == "SIGTERM" else signal.SIGKILL)
    wait_until_gone([member["process"]])
    assert process.stdout.read() == b""


def test_a_cluster_that_cannot_start_says_why(rig, settings, monkeypatch):
    with pytest.raises(sw.Error, match="--nodes must be from 1 to 9"):
        Cluster(members=0)
    assert "chooses its own directory" in rig.swiftwater("up", "--test", "--data-dir=mine", env=settings, status=64).stderr
    assert "set TMPDIR" in rig.swiftwater("up", "--test", env={"TMPDIR": "missing"}, status=2).stderr
    monkeypatch.setenv("SWIFTWATER_BIN_DIR", str(rig.directory))
    with pytest.raises(sw.Error, match="pip install swiftwater_server"):
        Cluster()

"""The `cluster`, `etcd` and `archiving` fixtures, and the collection of stand-alone test programs as one test each."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
import suites
from outcome import judge
from supervise import supervised

sys.path[:0] = suites.FOLDERS
SUITES = suites.discover()


def programs_directory():
    directory = Path(os.environ.get("SWIFTWATER_BIN_DIR", suites.ROOT / ".build/release")).resolve()
    if not (directory / "swiftwaterd").exists():
        pytest.exit(f"no swiftwaterd in {directory}: run `swift build -c release`, or set SWIFTWATER_BIN_DIR")
    return directory


@pytest.fixture
def cluster(request):
    """A new cluster that has a leader. Options: @pytest.mark.cluster(members=1, flags=["--quota", "16MiB"])."""
    from fixture_cluster import FixtureCluster
    marker = request.node.get_closest_marker("cluster")
    failures = request.session.testsfailed
    with FixtureCluster(programs_directory(), **(marker.kwargs if marker else {})) as members:
        members.wait_until_ready()
        yield members
        if request.session.testsfailed > failures:
            print(members.logs())


@pytest.fixture
def etcd(request):
    """Starts members with etcd's command lines: `etcd.cluster(3)`, or `etcd.cluster(3, real=True)` for real etcd."""
    from etcd_rig import EtcdRig
    failures = request.session.testsfailed
    rig = EtcdRig(programs_directory())
    yield rig
    if request.session.testsfailed > failures:
        print(rig.logs())
    rig.close()


@pytest.fixture
def archiving(tmp_path, monkeypatch):
    """Starts clusters with --archive, and restores them. None of the user's AWS settings apply."""
    from archive_rig import Rig
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    rig = Rig(programs_directory(), tmp_path)
    with rig.stack:
        yield rig


class Program(pytest.Item):
    def runtest(self):
        if self.name not in suites.PROGRAMS:
            pytest.fail(f"FAIL  nothing runs {self.path.name}: list it in Tests/python/harness/suites.py", pytrace=False)
        suite = SUITES[self.path]
        if reason := suite.skip_reason():
            pytest.skip(reason)
        arguments = [str(programs_directory()) if word == "BIN" else word for word in suite.arguments.split()]
        command = supervised(["scripts/python", self.name, *arguments], self.config.getoption("timeout") or suites.PROGRAM_TIMEOUT)
        lines = []
        print()
        with subprocess.Popen(command, cwd=suites.ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace") as process:
            try:
                for line in process.stdout:
                    print(line, end="", flush=True)
                    lines.append(line)
            except KeyboardInterrupt:
                process.terminate()
                process.communicate()
                raise
        outcome = judge("".join(lines), process.returncode)
        self.user_properties += [("passed", outcome.passed), ("failed", outcome.failed), ("skips", outcome.skips)]
        if outcome.failed:
            pytest.fail("\n".join(outcome.problems), pytrace=False)

    def reportinfo(self):
        return self.path, 0, self.name


class ProgramFile(pytest.File):
    def collect(self):
        if self.path in SUITES:
            program = Program.from_parent(self, name=self.path.stem)
            # The supervisor keeps the time instead, because it can end the program's processes.
            program.add_marker(pytest.mark.timeout(0))
            yield program


@pytest.hookimpl(wrapper=True)
def pytest_collect_file(file_path, parent):
    """Replaces pytest's own collector, which would import a program that is named on the command line."""
    collectors = yield
    if file_path.suffix != ".py" or file_path.name.startswith("test_"):
        return collectors
    return [ProgramFile.from_parent(parent, path=file_path)]


def pytest_terminal_summary(terminalreporter):
    """Prints the skips and totals that scripts/test reads. A program counts as many tests as it has checks."""
    passed = failed = 0
    for kind in ("passed", "failed", "error"):
        for report in terminalreporter.stats.get(kind, []):
            counts = dict(getattr(report, "user_properties", []))
            passed += counts.get("passed", report.passed)
            failed += counts.get("failed", report.failed)
            for reason in counts.get("skips", []):
                terminalreporter.write_line(f"SKIP  {reason}")
    for report in terminalreporter.stats.get("skipped", []):
        terminalreporter.write_line(f"SKIP  {report.longrepr[2].removeprefix('Skipped: ')}")
    terminalreporter.write_line(f"{passed} passed, {failed} failed")

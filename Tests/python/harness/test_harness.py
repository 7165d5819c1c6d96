"""scripts/test in a miniature repository, with stand-ins for `swift`, the other scripts and the suites."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from expect import eventually
from outcome import judge
from suites import ROOT
from supervise import supervised

SWIFT = """
echo "$*" >>swift.calls
case $1 in
build)
    case "$*" in *${BROKEN-nothing}) echo 'error: broken'; exit 1 ;; esac
    case "$*" in *release*) kind=release ;; *) kind=debug ;; esac
    for name in swiftwater swiftwaterd swiftwaterPackageTests.xctest; do install -D "$0" .build/$kind/$name; done ;;
--testing-library) echo "✔ Test run with ${COUNT-10} tests in 1 suite passed after 1 second." ;;
esac
"""
# The harness runs these stand-ins at normal priority, so that they are quick on a busy machine.
CHRT = 'shift 2; exec "$@"'
SAMPLE = "Tests/python/subject/test_sample.py"
THREE = """
import pytest
pytestmark = pytest.mark.suite(quick=True)
@pytest.mark.parametrize("number", range(3))
def test_number(number): pass
"""
HANGS = """
import pathlib, subprocess, time
def test_hangs():
    pathlib.Path("pid.new").write_text(str(subprocess.Popen(["sleep", "1000"], start_new_session=True).pid))
    pathlib.Path("pid.new").rename("pid")
    time.sleep(1000)
"""


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    Path(name).chmod(0o755)


@pytest.fixture
def repository(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{tmp_path}/scripts:{os.environ['PATH']}")
    shutil.copytree(ROOT / "Tests/python/harness", "Tests/python/harness", ignore=shutil.ignore_patterns("test_*"))
    for name in ("scripts/test", "scripts/build", "pytest.ini", "Tests/python/conftest.py", "Tests/python/support/rig.py"):
        write(name, (ROOT / name).read_text())
    write("Tests/python/support/stubs.py", "def directory(): return 'stubs'")
    Path(".venv").symlink_to(ROOT / ".venv")
    silent = ["setup", "lint", "generate-proto", "generate-library-proto", "resolve-manifests", "swiftwater", "swiftwaterd"]
    counting = dict.fromkeys(["simulate", "sabotages"], "echo $0 $* >>calls; echo 100 passed, 0 failed")
    for name, text in (dict.fromkeys(silent, "") | counting | {"swift": SWIFT, "chrt": CHRT}).items():
        write(f"scripts/{name}", f"#!/bin/sh\n{text}\n")
    for folder in ("Sources/Core/Base", "Tests/BaseTests", "Tests/ClusterTests", "Tests/NewTests"):
        Path(folder).mkdir(parents=True)
    write(SAMPLE, THREE)
    write("Tests/python/subject/test_optional.py", THREE.replace("quick=True", "needs=('absent-server',)"))


def run(*words, **environment):
    done = subprocess.run(["scripts/test", *words], env=os.environ | environment, capture_output=True, text=True)
    output = done.stdout + done.stderr
    return (done.returncode, output.splitlines()[-1]), output


@pytest.mark.parametrize("output, status, counts", [
    ("3 passed, 0 failed", 0, (3, 0)),
    ("3 passed, 2 failed", 0, (3, 2)),
    ("3 passed, 0 failed", 139, (3, 1)),
    ("0 passed, 0 failed", 0, (0, 1)),
    ("SKIP  not today", 0, (0, 1)),
    ("✘ Test a() failed after 1 second.\n✘ Test run with 5 tests in 1 suite failed after 1 second.", 1, (4, 1)),
], ids=["passes", "fails with status 0", "crashes", "is empty", "skips itself", "Swift"])
def test_outcomes(output, status, counts):
    outcome = judge(output, status)
    assert (outcome.passed, outcome.failed) == counts


def test_a_full_run_counts_every_phase_and_reports_skips(repository):
    result, output = run()
    assert result == (0, "233 passed, 0 failed")
    assert "skipped in test_optional: absent-server not found" in output
    assert "NewTests" in Path("swift.calls").read_text()


def test_all_adds_the_slow_suites_and_a_debug_build(repository):
    for name in ("test-library", "upgrade-test", "patroni"):
        write(f"scripts/{name}", "#!/bin/sh\necho 1000 passed, 0 failed\n")
    write("Tests/python/subject/test_slow.py", THREE.replace("quick", "slow"))
    result, output = run("--all")
    assert result == (0, "3349 passed, 0 failed")
    assert "-- manifests" in output and "build --build-tests" in Path("swift.calls").read_text().splitlines()
    assert run("--programs", "scripts", "python")[0] == (0, "3 passed, 0 failed")


def test_long_simulations_have_fresh_seeds_and_print_them(repository):
    printed = [re.search(r"long-simulate-(\d+)", run("--programs", "scripts", "long-simulate")[1])[1] for _ in range(2)]
    assert printed[0] != printed[1]
    assert printed == [call.split()[-1] for call in Path("calls").read_text().splitlines()]


def test_python_suites_do_not_wait_for_the_swift_tests_build(repository):
    write("scripts/swift", '#!/bin/sh\ncase "$*" in *--build-tests) until [ -e tested ]; do sleep 0.1; done ;; esac\n' + SWIFT)
    write(SAMPLE, "def test_first(): open('tested', 'w').close()")
    assert run("pure", "sample")[0] == (0, "11 passed, 0 failed")


def test_every_second_suite_has_io_threads(repository, monkeypatch):
    monkeypatch.delenv("SWIFTWATER_IO_THREADS")
    for name, count in ("a", 0), ("d", 2):
        write(f"Tests/python/threads/test_{name}.py", f"import os\ndef test(): assert os.environ['SWIFTWATER_IO_THREADS'] == '{count}'")
    assert run("--programs", "scripts", "threads")[0] == (0, "2 passed, 0 failed")
    assert run("--programs", "scripts", "--io-threads", "2", "threads")[0] == (1, "1 passed, 1 failed")


def test_pytest_collects_every_test():
    """It ignores tests in a module of another name."""
    others = [path for path in (ROOT / "Tests/python").rglob("*.py") if not path.name.startswith("test_")]
    assert [path.name for path in others if re.search(r"^def test_", path.read_text(), re.M)] == []


def test_a_failed_build_ends_the_run(repository):
    assert run(BROKEN="none")[0] == (1, "0 passed, 1 failed")


def test_stale_swift_tests_do_not_run(repository):
    assert run("swift", "simulate", BROKEN="--build-tests")[0] == (1, "100 passed, 1 failed")


def test_a_phase_without_tests_fails(repository):
    write(SAMPLE, "")
    assert run("pure", "sample", "simulate", COUNT="0")[0] == (1, "100 passed, 2 failed")


def test_an_unknown_name_lists_the_names(repository):
    (status, _), output = run("smaple")
    assert status == 2
    assert "sample" in output and "BaseTests" in output


def test_a_timeout_ends_the_processes_of_a_suite(repository):
    # The signal stands in for the timer, which could fire before the process exists.
    script = "setsid sleep 1000 & echo $! >pid; kill -ALRM $PPID; exec sleep 1000"
    done = subprocess.run(supervised(["sh", "-c", script], 1000))
    assert done.returncode == 124 and not Path("/proc", Path("pid").read_text().strip()).exists()
    write(SAMPLE, HANGS)
    result, output = run("--programs", "scripts", "--timeout", "1", "sample")
    assert result == (1, "0 passed, 1 failed")
    assert "timed out after 1 s" in output


def test_an_interrupted_run_fails_and_ends_its_processes(repository):
    write(SAMPLE, HANGS)
    with subprocess.Popen(["scripts/test", "--programs", "scripts", "sample"], stdout=subprocess.DEVNULL) as process:
        eventually(Path("pid").exists, "the suite starts", 60)
        process.terminate()
    assert process.returncode == 1
    assert not Path("/proc", Path("pid").read_text()).exists()


def test_every_folder_of_swift_tests_is_a_target():
    manifest = (ROOT / "Package.swift").read_text()
    assert [path.name for path in ROOT.glob("Tests/*Tests") if f'"{path.name}"' not in manifest] == []

"""scripts/test in a miniature repository, with stand-ins for `swift`, the other scripts and the suites."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from expect import eventually
from outcome import judge
from suites import ROOT

SWIFT = """
echo "$*" >>swift.calls
case $1 in
build)
    case "$*" in *${BROKEN-nothing}) echo 'error: broken'; exit 1 ;; esac
    for name in swiftwater swiftwaterd swiftwaterPackageTests.xctest; do install -D "$0" .build-tests/release/$name; done ;;
--testing-library) echo "✔ Test run with ${COUNT-10} tests in 1 suite passed after 1 second." ;;
esac
"""
# The harness runs these stand-ins at normal priority, so that they are quick on a busy machine.
CHRT = 'shift 2; exec "$@"'
SUITES = """
PROGRAMS = {"sample": Suite(quick=True), "optional": Suite(needs=("absent-server",))}
TEST_FILES = RUN_ELSEWHERE = {}
"""
SAMPLE = "Tests/python/subject/sample.py"
HANGS = """
import pathlib, subprocess, time
pathlib.Path("pid.new").write_text(str(subprocess.Popen(["sleep", "100"], start_new_session=True).pid))
pathlib.Path("pid.new").rename("pid")
time.sleep(100)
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
    for name in ("scripts/test", "scripts/python", "pytest.ini", "Tests/python/conftest.py"):
        write(name, (ROOT / name).read_text())
    write("Tests/python/harness/suites.py", Path("Tests/python/harness/suites.py").read_text() + SUITES)
    Path(".venv").symlink_to(ROOT / ".venv")
    silent = ["setup", "lint", "generate-proto", "generate-library-proto", "resolve-manifests", "swiftwater", "swiftwaterd"]
    counting = dict.fromkeys(["simulate", "sabotages"], "echo 100 passed, 0 failed")
    for name, text in (dict.fromkeys(silent, "") | counting | {"swift": SWIFT, "chrt": CHRT}).items():
        write(f"scripts/{name}", f"#!/bin/sh\n{text}\n")
    for folder in ("Sources/Core/Base", "Tests/BaseTests", "Tests/ClusterTests", "Tests/NewTests"):
        Path(folder).mkdir(parents=True)
    write(SAMPLE, "print('3 passed, 0 failed')")
    write("Tests/python/subject/optional.py", "raise SystemExit(1)")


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
    assert "skipped in optional: absent-server not found" in output
    assert "NewTests" in Path("swift.calls").read_text()


def test_all_adds_the_slow_suites(repository):
    write("Tests/python/benchmarks/consumers.py", "print('1000 passed, 0 failed')")
    for name in ("test-library", "upgrade-test", "patroni"):
        write(f"scripts/{name}", "#!/bin/sh\necho 1000 passed, 0 failed\n")
    write("Tests/python/subject/test_slow.py", "def test_slow(): pass")
    with open("Tests/python/harness/suites.py", "a") as file:
        file.write('TEST_FILES = {"test_slow": Suite(in_ci=False)}')
    for words, passed in ([], 233), (["--all"], 4334):
        result, output = run(*words)
        assert result == (0, f"{passed} passed, 0 failed")
        assert ("-- manifests" in output) == bool(words)


def test_a_failed_build_ends_the_run(repository):
    assert run(BROKEN=".build-tests")[0] == (1, "0 passed, 1 failed")


def test_stale_swift_tests_do_not_run(repository):
    assert run("swift", "simulate", BROKEN="--build-tests")[0] == (1, "100 passed, 1 failed")


def test_a_phase_without_tests_fails(repository):
    write(SAMPLE, "")
    assert run("pure", "sample", "simulate", COUNT="0")[0] == (1, "100 passed, 2 failed")


def test_an_unlisted_program_fails(repository):
    write("Tests/python/other/forgotten.py", "print('1 passed, 0 failed')")
    result, output = run("--programs", "scripts", "python")
    assert result == (1, "3 passed, 1 failed")
    assert "nothing runs forgotten.py" in output
    assert not Path("swift.calls").exists()


def test_an_unknown_name_lists_the_names(repository):
    (status, _), output = run("smaple")
    assert status == 2
    assert "sample" in output and "BaseTests" in output


def test_a_timeout_ends_the_processes_of_a_suite(repository):
    write(SAMPLE, HANGS)
    result, output = run("--programs", "scripts", "--timeout", "3", "sample")
    assert result == (1, "0 passed, 1 failed")
    assert "timed out after 3 s" in output
    assert not Path("/proc", Path("pid").read_text()).exists()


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

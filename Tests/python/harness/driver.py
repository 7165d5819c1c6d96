"""Installs what is missing, builds, and runs the tests. Without arguments it runs what CI runs.

A failure does not stop the run, unless it is a build's. The last line has the totals, and .build/test-logs has each phase's output.
"""

import argparse
import os
import shutil
import signal
import sys
import textwrap
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import plan
from outcome import Outcome
from phases import LOGS, Phase, Run, Stage
from suites import ROOT

LANES = {Stage.USUAL: 4, Stage.HEAVY: 1, Stage.SWIFT: 3, Stage.IDLE: 2, Stage.LAST: 1}


def listing() -> str:
    rows = plan.groups() | {"python": ["(those of the folders above that CI runs)"], "Swift": [*plan.TARGETS, "(or one of their files)"]}
    return "\n".join(textwrap.fill(f"{group:12}{' '.join(names)}", 100, subsequent_indent=" " * 12) for group, names in rows.items())


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/test", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help="a suite, a Swift test target or file, or a group")
    parser.add_argument("--list", action="store_true", help="print the names")
    extent = parser.add_mutually_exclusive_group()
    extent.add_argument("--all", action="store_true", help="also run the slow suites that CONTRIBUTING.md lists")
    extent.add_argument("--quick", action="store_true", help="linters and short suites, on your most recent build")
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--programs", type=Path, metavar="DIR", help="test the programs in DIR; no build and no Swift tests")
    source.add_argument("--sanitize", choices=["address", "thread"], help="run the threaded code under a sanitizer")
    source.add_argument("--debug", action="store_true", help="use the debug build, which checks for overlapping access")
    parser.add_argument("--io-threads", type=int, metavar="N", help="N I/O threads in every suite, instead of two in half of them")
    parser.add_argument("--serial", action="store_true", help="run one suite at a time")
    parser.add_argument("--timeout", type=float, metavar="SECONDS", help="time limit for each suite")
    parser.add_argument("--verbose", action="store_true", help="also print the output of phases that pass")
    options = parser.parse_intermixed_args()
    for name in options.names:
        if not plan.expand(name):
            parser.error(f"unknown name '{name}'. Groups and their suites:\n{listing()}")
    options.names = list(dict.fromkeys(phase for name in options.names for phase in plan.expand(name)))
    if options.all and (options.names or options.sanitize or options.debug):
        parser.error("--all cannot be combined with names, --sanitize or --debug")
    if options.timeout is not None and not 0 < options.timeout < 1e6:
        parser.error("--timeout must be between 0 and 1000000")
    if not 0 <= (options.io_threads or 0) <= 64:
        parser.error("--io-threads must be between 0 and 64")
    if options.programs and any(map(plan.is_swift, options.names)):
        parser.error("Swift tests need a build; omit --programs")
    if options.programs and not all(os.access(options.programs / name, os.X_OK) for name in ("swiftwater", "swiftwaterd")):
        parser.error(f"{options.programs} does not contain swiftwater and swiftwaterd")
    return options


def select(options: argparse.Namespace) -> tuple[list[str], plan.Build]:
    names = list(dict.fromkeys(options.names + (plan.QUICK if options.quick else [])))
    if kind := options.sanitize:
        return names or plan.UNDER_SANITIZER[kind], plan.sanitized(kind)
    default = [*plan.SIMULATOR, *plan.SUITES] if options.programs else plan.EVERYTHING
    names = names or [name for name in default if options.all or name not in plan.SLOW]
    if options.all:
        names = [*names, *plan.EXTRAS]
    build = plan.DEBUG if options.debug else plan.build_for(names)
    has_swift_tests = (ROOT / build.directory / "swiftwaterPackageTests.xctest").exists()
    if options.quick and not options.programs and build == plan.OPTIMIZED and has_swift_tests:
        names = list(dict.fromkeys(["pure", "edges", *names]))
    return names, build


def step(name: str, *command: str) -> Phase:
    return Phase(name, list(command), has_tests=False)


def setup(*groups: str) -> Phase:
    return Phase(f"setup-{groups[0]}", ["scripts/setup", *groups], has_tests=False, is_supervised=False)


def run_suites(run: Run, phases: list[Phase], build: plan.Build, serial: bool) -> None:
    """Only the Swift tests wait for their build."""
    def run_stage(stage: Stage) -> None:
        chosen = [phase for phase in phases if phase.stage is stage]
        if chosen and (stage is not Stage.SWIFT or run.phase(step("build-tests", *build.command, "--build-tests"))):
            run.lanes(chosen, 1 if serial else LANES[stage])

    with ThreadPoolExecutor(1 if serial else len(Stage)) as pool:
        list(pool.map(run_stage, [stage for stage in Stage if stage is not Stage.LAST]))
    run_stage(Stage.LAST)


def execute(run: Run, names: list[str], build: plan.Build, options: argparse.Namespace) -> None:
    # Suites run copies, because building the Swift tests may link the programs again.
    programs = options.programs.resolve() if options.programs else ROOT / f"{build.directory}-programs"
    os.environ.update(PATH=f"{ROOT}/.venv/bin:{os.environ['PATH']}", SWIFTWATER_PYTHON=plan.PYTHON, SWIFTWATER_BIN_DIR=str(programs))
    if options.io_threads is not None:
        os.environ["SWIFTWATER_IO_THREADS"] = str(options.io_threads)
    # Swift Testing colours its output even in a pipe.
    os.environ["NO_COLOR"] = "1"
    os.environ.setdefault("ASAN_OPTIONS", f"detect_leaks=1:suppressions={ROOT}/scripts/asan-suppressions")
    os.environ.setdefault("TSAN_OPTIONS", "halt_on_error=0:exitcode=66")
    phases = [plan.phase(name, build, programs, options.timeout) for name in names]
    tests, checks = [phase for phase in phases if phase.has_tests], [phase for phase in phases if not phase.has_tests]
    builds = bool(tests) and not options.programs
    if builds and not run.phase(setup("build")):
        return
    # The tests' tools are installed, and the linters run, while the compiler works.
    with ThreadPoolExecutor() as pool:
        ready = pool.submit(run.phase, setup("test", *(name for name in ("lint", "patroni") if name in names)))
        checked = pool.submit(lambda: run.lanes(checks if ready.result() else [], 1))
        copy = step("copy", "install", "-D", "-t", str(programs), f"{build.directory}/swiftwater", f"{build.directory}/swiftwaterd")
        built = not builds or run.phase(step("build", *build.command)) and run.phase(copy)
        if built and ready.result():
            run_suites(run, tests, build, options.serial)
        checked.result()
    if tests and not any(outcome.passed or outcome.failed for *_, outcome in run.results):
        run.record("run", Outcome(failed=1, problems=["FAIL  no test ran"]))


def main() -> int:
    options = parse()
    if options.list:
        print(listing())
        return 0
    names, build = select(options)
    logs = LOGS / (options.sanitize or ("debug" if options.debug else ""))
    if set(names) >= set(plan.EVERYTHING) - set(plan.SLOW):
        shutil.rmtree(logs, ignore_errors=True)
    run = Run(options.verbose, {"setup-build", "setup-test", "build", *(["build-tests", *names] if len(names) == 1 else [])}, logs)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, run.interrupt)
    print(f"Testing {options.programs or build.directory}", flush=True)
    if options.quick and not any(map(plan.is_swift, names)):
        run.record("swift", Outcome(skips=["`scripts/test swift` builds and runs the Swift tests"]))
    execute(run, names, build, options)
    return run.finish()


if __name__ == "__main__":
    sys.exit(main())

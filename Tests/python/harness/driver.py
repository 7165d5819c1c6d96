"""Installs what is missing, builds, and runs the tests. Without arguments it runs what CI runs.

A failure does not stop the run, unless it is a build's. The last line has the totals, and .build/test-logs has each phase's output.
"""

import argparse
import ctypes.util
import dataclasses
import os
import shutil
import signal
import sys
import textwrap
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import plan
from outcome import Outcome
from phases import LOGS, Phase, Run
from suites import ROOT, RUN_ELSEWHERE, Stage


def listing() -> str:
    rows = plan.groups() | {"python": ["(all suites of the folders above)"], "Swift": [*plan.TARGETS, "(or one of their files)"]}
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
    source.add_argument("--sanitize", choices=["address", "thread"], help="run the in-process Swift tests under a sanitizer")
    parser.add_argument("--io-threads", type=int, metavar="N", help="start every member and test server with N I/O threads")
    parser.add_argument("--serial", action="store_true", help="run one suite with real processes at a time")
    parser.add_argument("--timeout", type=float, metavar="SECONDS", help="time limit for each suite")
    parser.add_argument("--verbose", action="store_true", help="also print the output of phases that pass")
    options = parser.parse_intermixed_args()
    for name in options.names:
        if name in RUN_ELSEWHERE and name not in plan.EXTRAS:
            parser.error(f"{name} is not a suite; run {RUN_ELSEWHERE[name]}")
        if not plan.expand(name):
            parser.error(f"unknown name '{name}'. Groups and their suites:\n{listing()}")
    options.names = list(dict.fromkeys(phase for name in options.names for phase in plan.expand(name)))
    if options.all and (options.names or options.sanitize):
        parser.error("--all cannot be combined with names or --sanitize")
    if options.timeout is not None and not 0 < options.timeout < 1e6:
        parser.error("--timeout must be between 0 and 1000000")
    if not 0 <= (options.io_threads or 0) <= 64:
        parser.error("--io-threads must be between 0 and 64")
    if options.sanitize and (options.quick or not all(map(plan.is_swift, options.names))):
        parser.error("--sanitize applies to Swift tests only")
    if options.programs and any(map(plan.is_swift, options.names)):
        parser.error("Swift tests need a build; omit --programs")
    if options.programs and not all(os.access(options.programs / name, os.X_OK) for name in ("swiftwater", "swiftwaterd")):
        parser.error(f"{options.programs} does not contain swiftwater and swiftwaterd")
    return options


def select(options: argparse.Namespace) -> tuple[list[str], plan.Build]:
    if kind := options.sanitize:
        # The pure modules have one thread.
        names = options.names or (["edges"] if kind == "thread" else ["edges", "pure"])
        return names, plan.Build(f".build-{kind}/debug", ("--sanitize", kind, "--scratch-path", f".build-{kind}"))
    names = list(dict.fromkeys(options.names + (plan.QUICK if options.quick else [])))
    default = [*plan.SIMULATOR, *plan.SUITES] if options.programs else plan.EVERYTHING
    names = names or [name for name in default if options.all or name not in plan.SLOW]
    if options.all:
        names = [*names, *plan.EXTRAS]
    build = plan.build_for(names)
    if options.quick and not options.programs and build == plan.TESTABLE:
        names = list(dict.fromkeys(["pure", "edges", *names]))
    return names, build


def step(name: str, *command: str) -> Phase:
    return Phase(name, list(command), has_tests=False)


def compile_step(name: str, *flags: str) -> Phase:
    """The compiler is faster with jemalloc, which the build needs anyway, and with huge pages."""
    library = ctypes.util.find_library("jemalloc")
    allocator = [f"LD_PRELOAD={library}", "MALLOC_CONF=thp:always,metadata_thp:always"] if library else []
    return step(name, "env", *allocator, "swift", "build", *flags)


def setup(*groups: str) -> Phase:
    return Phase(f"setup-{groups[0]}", ["scripts/setup", *groups], has_tests=False, is_supervised=False)


def run_suites(run: Run, phases: list[Phase], build: plan.Build, serial: bool) -> None:
    """The Swift tests compile, and whatever only computes runs, in the processor time that the other suites leave."""
    def build_tests() -> bool:
        phase = dataclasses.replace(compile_step("build-tests", *build.flags, "--build-tests"), stage=Stage.IDLE)
        return any(plan.is_swift(phase.name) for phase in phases) and run.phase(phase)

    def stage(which: Stage, lanes: int) -> None:
        chosen = [phase for phase in phases if phase.stage is which and (not plan.is_swift(phase.name) or built.result())]
        run.lanes(chosen, 1 if serial else lanes)

    with ThreadPoolExecutor() as pool:
        built = pool.submit(build_tests)
        idle = pool.submit(stage, Stage.IDLE, 2)
        stage(Stage.USUAL, 3)
        stage(Stage.ALONE, 1)
        stage(Stage.LIGHT, 5)
        idle.result()
        stage(Stage.LAST, 1)


def execute(run: Run, names: list[str], build: plan.Build, options: argparse.Namespace) -> None:
    # Suites run copies, because building the Swift tests may link the programs again.
    programs = options.programs.resolve() if options.programs else ROOT / f"{build.directory}-programs"
    os.environ.update(PATH=f"{ROOT}/.venv/bin:{os.environ['PATH']}", SWIFTWATER_PYTHON=plan.PYTHON, SWIFTWATER_BIN_DIR=str(programs))
    if options.io_threads is not None:
        os.environ["SWIFTWATER_IO_THREADS"] = str(options.io_threads)
    # Swift Testing colours its output even in a pipe.
    os.environ["NO_COLOR"] = "1"
    os.environ.setdefault("ASAN_OPTIONS", f"detect_leaks=1:suppressions={ROOT}/scripts/asan-suppressions")
    os.environ.setdefault("TSAN_OPTIONS", f"halt_on_error=0:exitcode=66:suppressions={ROOT}/scripts/tsan-suppressions")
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
        built = not builds or run.phase(compile_step("build", *build.flags)) and run.phase(copy)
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
    if set(names) >= set(plan.EVERYTHING) - set(plan.SLOW):
        shutil.rmtree(LOGS, ignore_errors=True)
    run = Run(options.verbose, live={"setup-build", "setup-test", "build", *(["build-tests", *names] if len(names) == 1 else [])})
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, run.interrupt)
    print(f"Testing {options.programs or build.directory}", flush=True)
    if options.quick and "pure" not in names:
        run.record("swift", Outcome(skips=["this build has no optimized Swift tests; `scripts/test swift` builds and runs them"]))
    execute(run, names, build, options)
    return run.finish()


if __name__ == "__main__":
    sys.exit(main())

"""Decides which phases a run has, and which build they use."""

import dataclasses
from pathlib import Path

import suites
from phases import Phase
from suites import ROOT, Stage

PYTHON = str(ROOT / ".venv/bin/python3")
# Seconds, for Swift tests and the simulator. At idle priority they wait for the processor most of the time.
LONG_TIMEOUT = 1800


@dataclasses.dataclass(frozen=True)
class Build:
    directory: str
    flags: tuple[str, ...] = ()

    def made_at(self) -> float:
        program = ROOT / self.directory / "swiftwaterd"
        return program.stat().st_mtime if program.exists() else 0


DEBUG = Build(".build/debug")
RELEASE = Build(".build/release", ("-c", "release"))
# Optimized, with internals open to tests. It has its own directory, so that it does not invalidate builds made by hand.
TESTABLE = Build(
    ".build-tests/release",
    ("-c", "release", "-Xswiftc", "-enable-testing", "-debug-info-format", "none", "--scratch-path", ".build-tests"))

CHECKS = {
    "format": "swift format lint --strict --recursive --parallel Package.swift Sources Tests swiftwater-client Examples",
    "lint": "scripts/lint",
    "generated": "scripts/generate-proto --check",
    "library-proto": "scripts/generate-library-proto --check",
    "manifests": "scripts/resolve-manifests",
}
# Too slow for CI, so they run only with --all or by name. BIN stands for the directory of the programs.
EXTRAS = {
    "long-simulate": "scripts/simulate 400 BIN",
    "library": "scripts/test-library all BIN",
    "consumers": "scripts/python consumers BIN",
    "upgrade": "scripts/upgrade-test",
    "patroni": "scripts/patroni BIN",
}
# The sabotages use one core, so they must not be the last to start.
SIMULATOR = ["sabotages", "simulate"]
SUITES = {path.stem: (path, suite) for path, suite in suites.discover().items()}

TARGETS = sorted(path.name for path in ROOT.glob("Tests/*Tests"))
PURE = [name for name in TARGETS
        if name in ("SimulationTests", "HouseTests") or (ROOT / "Sources/Core" / name.removesuffix("Tests")).is_dir()]
# Every Swift test target is in exactly one of these.
SWIFT = {"pure": PURE, "cluster": ["ClusterTests"], "edges": [name for name in TARGETS if name not in (*PURE, "ClusterTests")]}
SWIFT_FILES = {path.stem for path in ROOT.glob("Tests/*Tests/**/*Tests.swift")}

EVERYTHING = [*CHECKS, *SIMULATOR, *SWIFT, *SUITES]
SLOW = ["manifests", *(name for name, (_, suite) in SUITES.items() if not suite.in_ci)]
QUICK = ["format", "lint", "generated", *(name for name, (_, suite) in SUITES.items() if suite.quick)]


def groups() -> dict[str, list[str]]:
    found = {"checks": list(CHECKS), "swift": list(SWIFT), "simulator": SIMULATOR, "extras": list(EXTRAS)}
    for name, (path, _) in sorted(SUITES.items(), key=lambda item: item[1][0]):
        found.setdefault(path.parent.name, []).append(name)
    return found


def is_swift(name: str) -> bool:
    return name in SWIFT or name in TARGETS or name in SWIFT_FILES


def expand(name: str) -> list[str]:
    """The phases that a name or a file's path stands for; none if it is unknown."""
    name = Path(name).stem if name.endswith((".py", ".swift")) else Path(name).name
    if name in EVERYTHING or name in EXTRAS or is_swift(name):
        return [name]
    return list(SUITES) if name == "python" else groups().get(name, [])


def build_for(names: list[str]) -> Build:
    """The most recent build that suits these phases, or the first if none exists."""
    suitable = [DEBUG, RELEASE, TESTABLE]
    if any(map(is_swift, names)):
        suitable.remove(RELEASE)
    slow_in_debug = {*EVERYTHING, "long-simulate", "upgrade", "patroni", "ClusterTests", "SimulationTests"} - {*QUICK, *CHECKS, "edges"}
    if slow_in_debug.intersection(names):
        suitable.remove(DEBUG)
    return max(suitable, key=Build.made_at)


def swift_phase(name: str, build: Build, timeout: float) -> Phase:
    targets = SWIFT.get(name, [name])
    if build not in (DEBUG, TESTABLE):
        # HouseTests only read text: there is nothing to sanitize.
        targets = [target for target in targets if target != "HouseTests"] or targets
    # A test's id is TARGET.SUITE/FUNCTION/FILE:LINE:COLUMN.
    pattern = rf"^({'|'.join(targets)})\." if name in SWIFT or name in TARGETS else rf"/{name}\.swift:"
    # Not through `swift test`, which locks the build directory: two phases could not run at once.
    command = [f"{build.directory}/swiftwaterPackageTests.xctest", "--testing-library", "swift-testing", "--filter", pattern]
    if set(targets) <= set(PURE):
        return Phase(name, command, Stage.IDLE, timeout=timeout)
    # Many of these tests wait for real deadlines.
    return Phase(name, [*command, "--no-parallel"], Stage.LIGHT, timeout=timeout)


def phase(name: str, build: Build, programs: Path, timeout: float | None) -> Phase:
    if name in CHECKS:
        return Phase(name, CHECKS[name].split(), Stage.IDLE, has_tests=False)
    if is_swift(name):
        return swift_phase(name, build, timeout or (LONG_TIMEOUT if build == TESTABLE else 4 * LONG_TIMEOUT))
    if name in SIMULATOR:
        arguments = ["40", str(programs)] if name == "simulate" else ["--program", str(programs / "swiftwater")]
        return Phase(name, [f"scripts/{name}", *arguments], Stage.IDLE, timeout=timeout or LONG_TIMEOUT)
    if name in EXTRAS:
        command = [str(programs) if word == "BIN" else word for word in EXTRAS[name].split()]
        return Phase(name, command, Stage.LAST, timeout=timeout or 2 * LONG_TIMEOUT)
    path, suite = SUITES[name]
    command = [PYTHON, "-m", "pytest", "--no-header", "--capture=no", "-v", str(path), *([f"--timeout={timeout}"] if timeout else [])]
    # pytest enforces the timeouts. The phase's own is for a pytest that hangs.
    may_skip = bool(suite.needs) or suite.needs_root
    return Phase(name, command, suite.stage, may_skip=may_skip, timeout=(timeout or 0) + 2 * suites.PROGRAM_TIMEOUT)

"""The Python suites. Each test_*.py is one, and may describe itself with `pytestmark = pytest.mark.suite(…)`."""

import ast
import dataclasses
import functools
import os
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
FILES = sorted(path for path in (ROOT / "Tests/python").rglob("*.py") if path.name != "conftest.py")
FOLDERS = sorted({str(path.parent) for path in FILES})
CANNOT_ISOLATE = "no right to create namespaces and to mount, as in an unprivileged container"


@functools.cache
def can_isolate() -> bool:
    return subprocess.run(["unshare", "-Urnm", "mount", "-t", "tmpfs", "none", "/tmp"], capture_output=True).returncode == 0


@dataclasses.dataclass(frozen=True)
class Suite:
    """All fields but the first two are the marker's options."""

    path: Path
    # Some tests are marked `main_path`. They run in the basic stage, and the others in the extended one.
    has_main_path: bool
    # Roughly how long it takes, if that is over half a minute. The longest suites start first.
    seconds: int = 0
    # It keeps the processors busy, so only one such suite runs at a time.
    heavy: bool = False
    # The members' I/O threads, whatever the machine. With several counts, each test runs once for each.
    io_threads: int | tuple[int, ...] = 0
    # All of it runs in the basic stage.
    basic: bool = False
    # Basic, and also part of `scripts/test --quick`: short, and passes with a debug build.
    quick: bool = False
    # Too slow for CI: apart from its main paths, it runs only with --all or by name.
    slow: bool = False
    # It also runs with SWIFTWATER_LONG_RUN=1.
    long_run: bool = False
    # It also runs under the sanitizers.
    sanitized: bool = False
    # Programs from conda-forge, without which it is skipped.
    needs: tuple[str, ...] = ()
    # Further groups of scripts/setup.
    setup: tuple[str, ...] = ()
    # A slow suite with a stage of its own, by this name. Those of `upgrade` need an earlier release, so scripts/upgrade-test runs them.
    stage: str = ""
    # Without root, it is skipped.
    needs_root: bool = False

    @property
    def is_basic(self) -> bool:
        return self.basic or self.quick

    def skip_reason(self) -> str | None:
        if self.needs_root and os.geteuid() != 0:
            return f"{self.path.stem} needs root"
        environments = "kubernetes", "applications", "publish", "typescript"
        path = ":".join([*(f"{ROOT}/.venv/{name}/bin" for name in environments), os.environ["PATH"]])
        missing = ", ".join(name for name in self.needs if not shutil.which(name, path=path))
        return f"{missing} not found; install micromamba, mamba or conda, then run scripts/test again" if missing else None


@functools.cache
def describe(path: Path) -> Suite:
    """Reads the marker without importing the module, whose dependencies may not be installed yet."""
    tree = ast.parse(path.read_text(), path)
    marks = [mark for node in tree.body if isinstance(node, ast.FunctionDef) for mark in node.decorator_list]
    has_main_path = "pytest.mark.main_path" in map(ast.unparse, marks)
    for node in ast.walk(tree):
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and ast.unparse(node.func) == "pytest.mark.suite":
            return Suite(path, has_main_path, **{str(option.arg): ast.literal_eval(option.value) for option in node.keywords})
    return Suite(path, has_main_path)


def discover() -> dict[str, Suite]:
    paths = {path.stem: path for path in FILES}
    if twins := [str(path) for path in FILES if paths[path.stem] != path]:
        raise ValueError(f"file names in Tests/python must be unique; rename {', '.join(twins)}")
    return {name: describe(path) for name, path in paths.items() if name.startswith("test_")}

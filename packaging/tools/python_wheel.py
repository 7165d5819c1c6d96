"""The wheel of the Python package."""

import re
import shutil
from pathlib import Path

from common import EPOCH, ROOT, project_urls, run


def make(version: str, work: Path, repository: str | None = None) -> tuple[str, bytes]:
    """Returns the version as Python writes it, and the wheel."""
    source = shutil.copytree(ROOT / "swiftwater-python", work / "python", ignore=shutil.ignore_patterns("__pycache__", "dist", ".*"))
    project = source / "pyproject.toml"
    # Debian allows versions that Python does not. Those keep the package's own.
    if re.fullmatch(r"\d+(\.\d+)*(-?(a|b|rc)\.?\d+)?(\+\w+(\.\w+)*)?", version):
        project.write_text(re.sub(r"(?m)^version = .*", f'version = "{version}"', project.read_text()))
    urls = "".join(f'{label} = "{url}"\n' for label, url in project_urls(repository, "use/python").items())
    project.write_text(f"{project.read_text()}\n[project.urls]\n{urls}")
    run(ROOT / "scripts/setup", "wheel")
    run("/usr/bin/python3", "-c", "from flit_core.buildapi import build_wheel; build_wheel('.')", cwd=source, SOURCE_DATE_EPOCH=str(EPOCH))
    [wheel] = source.glob("*.whl")
    return wheel.name.split("-")[1], wheel.read_bytes()

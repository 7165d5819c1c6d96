"""The npm tarball of the TypeScript package."""

import json
import re
from pathlib import Path

from common import ROOT, gzipped, project_urls, run, tar

SOURCE = ROOT / "swiftwater-typescript"


def make(version: str, work: Path, repository: str | None = None) -> bytes:
    manifest = json.loads((SOURCE / "package.json").read_text())
    # Debian allows versions that npm does not. Those keep the package's own.
    if re.fullmatch(r"\d+\.\d+\.\d+(-[\da-z.]+)?(\+[\da-z.]+)?", version):
        manifest["version"] = version
    if repository:
        # npm accepts a trusted publisher's package only if it names the publisher's repository.
        manifest["repository"] = {"type": "git", "url": f"git+{repository}.git", "directory": SOURCE.name}
        manifest["homepage"] = project_urls(repository, "use/typescript")["Documentation"]
    run(ROOT / "scripts/typescript", "build", work / "npm")
    files = {f"dist/{path.name}": path.read_bytes() for path in (work / "npm").iterdir()}
    files |= {name: (SOURCE / name).read_bytes() for name in ("LICENSE", "README.md")}
    files["package.json"] = json.dumps(manifest, indent=2).encode() + b"\n"
    return bytes(gzipped(tar({f"package/{path}": data for path, data in files.items()})))

"""Installs the TypeScript package as users do, from its npm tarball."""

import json
import sys

from rig import ROOT


def install_tarball(rig, version, manifest):
    """Makes the rig's directory a project with that `package.json`, and installs the package there."""
    pack = f"import pathlib, npm_package as n; pathlib.Path('p.tgz').write_bytes(n.make({version!r}, pathlib.Path.cwd()))"
    rig.run(sys.executable, "-c", pack, env={"PYTHONPATH": ROOT / "packaging/tools"}, status=0)
    (rig.directory / "package.json").write_text(json.dumps(manifest))
    rig.run("npm", "install", "--offline", "--no-audit", "--no-update-notifier", "--cache=cache", "p.tgz", status=0)

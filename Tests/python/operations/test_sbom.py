"""The bill of materials of a development build."""

import json
import re
import sys
from pathlib import Path

import pytest
from rig import ROOT

pytestmark = pytest.mark.suite(quick=True)


def test_the_bill_names_the_version_and_the_package_of_every_library(rig):
    bill = json.loads(rig.run(sys.executable, "-B", ROOT / "scripts/sbom", rig.binaries, status=0).stdout)
    version = rig.run(rig.binaries / "swiftwaterd", "--version").stdout.strip()
    product = bill["metadata"]["component"]
    assert (product["version"], product["purl"]) == (version, f"pkg:generic/swiftwater@{version}")

    packages = [each["name"] for each in bill["components"] if each.get("purl", "").startswith("pkg:deb/")]
    covered = {Path(line).resolve() for line in rig.run("dpkg-query", "--listfiles", *packages).stdout.splitlines()}
    loaded = re.findall(r"=> (/\S+)", rig.run("ldd", rig.binaries / "swiftwaterd", rig.binaries / "swiftwater").stdout)
    libraries = {Path(path).resolve() for path in loaded if "/swift/" not in path}
    assert libraries and libraries - covered == set()

"""Builds a package that uses the Swift library outside the checkout, with a git URL as its dependency, and runs it and its test.

The URL names a clone of HEAD, so commit your changes first.
"""

import shutil

import pytest
from expect import equal
from members import Cluster
from rig import ROOT

pytestmark = [pytest.mark.suite(slow=True, heavy=True, seconds=1800), pytest.mark.timeout(3600)]

MANIFEST = """// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "consumer",
    dependencies: [.package(url: "{url}", branch: "tested", traits: ["NIO"])],
    targets: [
        .executableTarget(name: "consumer", dependencies: [.product(name: "SwiftwaterNIO", package: "swiftwater")]),
        .testTarget(name: "ClusterTests", dependencies: [.product(name: "SwiftwaterTesting", package: "swiftwater")]),
    ]
)
"""


def test_the_library_builds_by_git_url_and_passes_a_test_with_the_kit(rig):
    repository, package = rig.directory / "swiftwater.git", rig.directory / "consumer"
    rig.run("git", "clone", "--quiet", "--bare", ROOT, repository, status=0)
    rig.run("git", "-C", repository, "update-ref", "refs/heads/tested", "HEAD", status=0)
    for source, folder in ("main.swift", "Sources/consumer"), ("ClusterTests.swift", "Tests/ClusterTests"):
        (package / folder).mkdir(parents=True)
        shutil.copy(ROOT / "Tests/consumers/nio" / source, package / folder)
    (package / "Package.swift").write_text(MANIFEST.format(url=repository.as_uri()))
    rig.run("env", f"SWIFTWATER_BIN_DIR={rig.binaries}", "swift", "test", "--package-path", package, "-debug-info-format", "none",
            "--disable-xctest", status=0, timeout=None)
    with Cluster(members=1) as cluster:
        cluster.run(package / ".build/debug/consumer", cluster.endpoints[0], status=0)
        equal(cluster.cli("get", "copy"), "hello\n")

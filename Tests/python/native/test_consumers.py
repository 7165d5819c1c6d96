"""Builds a package for each Swift library outside the checkout, with a git URL as its dependency, and runs it against a member.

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
    dependencies: [.package(url: "{url}", {requirement})],
    targets: [.executableTarget(name: "consumer", dependencies: [.product(name: "{product}", package: "swiftwater")])]
)
"""
# Product, requirement and sources. SwiftPM has stricter rules for a version than for a branch, so both are covered.
CONSUMERS = {
    "client": ("SwiftwaterClient", 'exact: "999.0.0"', ["consumers/client/main.swift", "ClientCompatTests/OldProgram.swift"]),
    "nio": ("SwiftwaterNIO", 'branch: "tested", traits: ["NIO"]', ["consumers/nio/main.swift"]),
}


@pytest.mark.parametrize("name", CONSUMERS)
def test_a_library_builds_by_git_url_and_reads_and_writes(rig, name):
    product, requirement, sources = CONSUMERS[name]
    repository, package = rig.directory / "swiftwater.git", rig.directory / "consumer"
    rig.run("git", "clone", "--quiet", "--bare", ROOT, repository, status=0)
    for reference in ("refs/tags/999.0.0", "refs/heads/tested"):
        rig.run("git", "-C", repository, "update-ref", reference, "HEAD", status=0)
    (package / "Sources").mkdir(parents=True)
    (package / "Package.swift").write_text(MANIFEST.format(url=repository.as_uri(), requirement=requirement, product=product))
    for source in sources:
        shutil.copy(ROOT / "Tests" / source, package / "Sources")
    rig.run("swift", "build", "--package-path", package, "-debug-info-format", "none", "--disable-index-store", status=0, timeout=None)
    equal((package / ".build/checkouts/grpc-swift-2").exists(), name == "nio")
    with Cluster(members=1) as cluster:
        cluster.run(package / ".build/debug/consumer", cluster.endpoints[0], status=0)
        equal(cluster.cli("get", "copy"), "hello\n")

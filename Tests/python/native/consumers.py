"""Builds a package for each Swift library outside the checkout, with a git URL as its dependency, and runs it against a member.

    scripts/python consumers BIN [client] [nio]

The URL names a clone of HEAD, so commit your changes first.
"""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import ROOT
from expect import equal
from fixture_cluster import FixtureCluster
from runner import Runner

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


def run(*command):
    subprocess.run(command, check=True)


def reads_and_writes(program, binaries):
    with FixtureCluster(binaries, members=1) as cluster:
        cluster.wait_until_ready()
        run(program, cluster.endpoints[0])
        equal(cluster.cli("get", "copy"), "hello\n")


def builds_and_runs(name, binaries):
    product, requirement, sources = CONSUMERS[name]
    with tempfile.TemporaryDirectory(prefix="swiftwater-consumer-") as work:
        repository, package = Path(work, "swiftwater.git"), Path(work, "consumer")
        run("git", "clone", "--quiet", "--bare", ROOT, repository)
        for reference in ("refs/tags/999.0.0", "refs/heads/tested"):
            run("git", "-C", repository, "update-ref", reference, "HEAD")
        (package / "Sources").mkdir(parents=True)
        (package / "Package.swift").write_text(MANIFEST.format(url=repository.as_uri(), requirement=requirement, product=product))
        for source in sources:
            shutil.copy(ROOT / "Tests" / source, package / "Sources")
        run("swift", "build", "--package-path", package, "-debug-info-format", "none", "--disable-index-store")
        equal((package / ".build/checkouts/grpc-swift-2").exists(), name == "nio")
        reads_and_writes(package / ".build/debug/consumer", binaries)


def main():
    runner = Runner()
    for name in sys.argv[2:] or CONSUMERS:
        runner.check(f"{CONSUMERS[name][0]} by git URL", builds_and_runs, name, sys.argv[1])
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

"""Resolves the Swift packages to the versions in packaging/swift-packages.txt."""

import json
import pathlib
import sys

from common import ROOT, run

LIST = ROOT / "packaging/swift-packages.txt"


def resolved() -> dict[str, str]:
    return {pin["identity"]: pin["state"]["version"] for pin in json.loads((ROOT / "Package.resolved").read_text())["pins"]}


def apply(scratch: pathlib.Path) -> None:
    wanted = dict(words for line in LIST.read_text().splitlines() if (words := line.partition("#")[0].split()))
    resolve = ["swift", "package", "--scratch-path", scratch, "resolve"]
    run(*resolve)
    for name, version in wanted.items():
        if resolved().get(name, version) != version:
            run(*resolve, name, "--version", version)
    if unlisted := [f"{name} {version}" for name, version in resolved().items() if wanted.get(name) != version]:
        sys.exit(f"package: SwiftPM chose {', '.join(unlisted)}: update {LIST}")

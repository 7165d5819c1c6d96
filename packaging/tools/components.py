"""The third-party software in a release. The notices, the bills of materials and the images' package records all derive from it."""

import dataclasses
import hashlib
import json
import platform
import re
from pathlib import Path
from urllib.parse import quote

from common import ROOT, output

SYSTEM = platform.freedesktop_os_release()
RECORD = """\
Package: ${Package}
Status: install ok installed
Architecture: ${Architecture}
Source: ${source:Package} (${source:Version})
Version: ${Version}
"""


@dataclasses.dataclass(frozen=True, order=True)
class Component:
    name: str
    version: str
    # https://github.com/package-url/purl-spec
    purl: str
    licences: tuple[Path, ...]
    # For a Debian package: its paragraph in dpkg's database, and its source package as Static-Built-Using names it.
    record: str = ""
    source: str = ""


def debian(package: str) -> Component:
    record = output("dpkg-query", "--show", "--showformat", RECORD, package)
    fields = dict(line.split(": ", 1) for line in record.splitlines())
    name, version = fields["Package"], fields["Version"]
    source, source_version = fields["Source"].rstrip(")").split(" (")
    qualifiers = f"arch={fields['Architecture']}&distro={SYSTEM['ID']}-{SYSTEM.get('VERSION_ID', 'unstable')}&upstream={quote(source)}"
    purl = f"pkg:deb/{SYSTEM['ID']}/{quote(name)}@{quote(version)}?{qualifiers}"
    return Component(name, version, purl, (Path(f"/usr/share/doc/{name}/copyright"),), record, f"{source} (= {source_version})")


def swift(scratch: Path) -> list[Component]:
    """Swift's runtime, and the packages that the build in `scratch` has resolved."""
    target = json.loads(output("swiftc", "-print-target-info"))
    version = re.findall(r"version ([\d.]+)", target["compilerVersion"])[0]
    licence = Path(target["paths"]["runtimeResourcePath"]).parents[1] / "share/swift/LICENSE.txt"
    found = [Component("swift", version, f"pkg:generic/swift@{version}", (licence,))]
    for pin in json.loads((ROOT / "Package.resolved").read_text())["pins"]:
        place, version = pin["location"].removeprefix("https://").removesuffix(".git"), pin["state"]["version"]
        checkout = scratch / "checkouts" / place.rpartition("/")[2]
        licences = tuple(sorted([*checkout.glob("LICENSE*"), *checkout.glob("NOTICE*")]))
        found.append(Component(pin["identity"], version, f"pkg:swift/{place}@{version}", licences))
    return found


def shared_libraries(*files: Path) -> set[Path]:
    return set(map(Path, re.findall(r"\s(/\S+) \(0x", output("ldd", *files))))


def owners(libraries: set[Path]) -> list[Component]:
    """Swift's own libraries belong to no Debian package."""
    files = {library.resolve() for library in libraries if "/swift/" not in str(library)}
    # dpkg may know a file under /lib or /usr/lib, and names the architecture only for some packages.
    found = re.findall(r"^(\S+): (/.*)", output("dpkg-query", "--search", *(f"*/{file.name}" for file in files)), re.M)
    return [debian(package) for package in sorted({package for package, path in found if Path(path).resolve() in files})]


def notices(components: list[Component]) -> bytes:
    return b"\n".join(f"==== {each.name} {each.version} ====\n\n".encode() + b"\n".join(path.read_bytes() for path in each.licences)
                      for each in sorted(components))


def package_records(components: list[Component]) -> dict[str, bytes]:
    """The files by which scanners find the packages of an image without dpkg, and their distribution's advisories."""
    records = {f"var/lib/dpkg/status.d/{each.name}": each.record.encode() for each in components if each.record}
    return records | {"etc/os-release": Path("/etc/os-release").read_bytes()}


def bill(name: str, version: str, components: list[Component], artifact: bytes | None = None) -> bytes:
    """A bill of materials in CycloneDX 1.5. It has no time or serial number, so that a build can be reproduced."""
    own: dict[str, object] = {"type": "application", "name": name, "version": version, "licenses": [{"license": {"id": "Apache-2.0"}}]}
    own["purl"] = f"pkg:generic/{quote(name)}@{quote(version)}"
    if artifact is not None:
        own["hashes"] = [{"alg": "SHA-256", "content": hashlib.sha256(artifact).hexdigest()}]
    listed = [{"type": "library", "name": each.name, "version": each.version, "purl": each.purl} for each in sorted(components)]
    if any(each.record for each in components):
        listed.append({"type": "operating-system", "name": SYSTEM["ID"], "version": SYSTEM.get("VERSION_ID", "unstable")})
    document = {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": own}, "components": listed}
    return json.dumps(document, indent=2).encode() + b"\n"

"""The Helm chart as an archive, like that of `helm package`."""

import re

from common import ROOT, gzipped, tar


def make(version: str, registry: str = "") -> bytes:
    """`registry`: where the image is published."""
    source = ROOT / "packaging/helm"
    files = {f"swiftwater/{path.relative_to(source)}": path.read_bytes() for path in source.rglob("*") if path.is_file()}
    text = re.sub(r"(?m)^version: .*", f'version: "{version}"', (source / "Chart.yaml").read_text())
    # The image's tag.
    text = re.sub(r"(?m)^appVersion: .*", f'appVersion: "{version.replace("+", "-")}"', text)
    files["swiftwater/values.yaml"] = files["swiftwater/values.yaml"].replace(b'registry: ""', f'registry: "{registry}"'.encode(), 1)
    return bytes(gzipped(tar(files | {"swiftwater/Chart.yaml": text.encode()})))

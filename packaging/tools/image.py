"""An OCI image as an archive (https://github.com/opencontainers/image-spec, "image layout"): one layer, no shell, not root."""

import hashlib
import json
import pathlib
import re
import time

from common import ARCHITECTURE, EPOCH, PROGRAMS, gzipped, output, tar

USER = 7401
HOME = "var/lib/swiftwater"
MEDIA = "application/vnd.oci.image."


def root_filesystem(programs, licences):
    files = {f"usr/bin/{name}": (programs / name).read_bytes() for name in PROGRAMS}
    for library in set(re.findall(r"\s(/\S+) \(0x", output("ldd", *(programs / name for name in PROGRAMS)))):
        files[library[1:]] = pathlib.Path(library).read_bytes()
    for package in ["libc6", "libstdc++6", "libtinfo6"]:
        files[f"usr/share/doc/{package}/copyright"] = pathlib.Path(f"/usr/share/doc/{package}/copyright").read_bytes()
    files |= {f"usr/share/doc/swiftwater/{name}": text for name, text in licences.items()} | {
        "etc/passwd": f"swiftwater:x:{USER}:{USER}::/{HOME}:/nonexistent\n".encode(),
        "etc/group": f"swiftwater:x:{USER}:\n".encode(),
        "etc/nsswitch.conf": b"hosts: files dns\n",
    }
    return tar(files, homes={HOME: USER})


def make(programs, licences, version, level):
    files = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}

    def blob(kind, data):
        digest = hashlib.sha256(data).hexdigest()
        files[f"blobs/sha256/{digest}"] = data
        return {"mediaType": MEDIA + kind, "digest": f"sha256:{digest}", "size": len(data)}

    layer = root_filesystem(programs, licences)
    config = {
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH)), "os": "linux", "architecture": ARCHITECTURE,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
        "config": {
            "Entrypoint": ["/usr/bin/swiftwaterd"], "User": f"{USER}:{USER}", "Env": ["PATH=/usr/bin"], "WorkingDir": f"/{HOME}",
            "Volumes": {f"/{HOME}": {}}, "ExposedPorts": {"7401/tcp": {}},
            "Labels": {"org.opencontainers.image.title": "Swiftwater", "org.opencontainers.image.version": version},
        },
    }
    manifest = {
        "schemaVersion": 2, "mediaType": MEDIA + "manifest.v1+json", "config": blob("config.v1+json", json.dumps(config).encode()),
        "layers": [blob("layer.v1.tar+gzip", gzipped(layer, level))],
    }
    entry = blob("manifest.v1+json", json.dumps(manifest).encode())
    entry["annotations"] = {"org.opencontainers.image.ref.name": version.replace("+", "-")}
    files["index.json"] = json.dumps({"schemaVersion": 2, "mediaType": MEDIA + "index.v1+json", "manifests": [entry]}).encode()
    return tar(files)

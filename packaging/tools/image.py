"""OCI images as archives (https://github.com/opencontainers/image-spec, "image layout"): one shared layer, no shell."""

import hashlib
import json
import pathlib
import re
import time

from common import ARCHITECTURE, EPOCH, PROGRAMS, gzipped, output, tar

USER = 7401
HOME = "var/lib/swiftwater"
MEDIA = "application/vnd.oci.image."
NATIVE = {
    "Entrypoint": ["/usr/bin/swiftwaterd"], "User": f"{USER}:{USER}", "Env": ["PATH=/usr/bin"], "WorkingDir": f"/{HOME}",
    "Volumes": {f"/{HOME}": {}}, "ExposedPorts": {"7401/tcp": {}},
}
# As etcd's image: root, since kubeadm's keys and data belong to root, and no entry point, since `docker run IMAGE etcd …` names the program.
ETCD = {
    "Cmd": ["/usr/local/bin/etcd"], "User": "0:0", "Env": ["PATH=/usr/local/bin:/usr/bin:/bin"], "WorkingDir": "/var/lib/etcd",
    "ExposedPorts": {"2379/tcp": {}, "2380/tcp": {}},
}


def root_filesystem(programs, licences):
    files = {f"usr/bin/{name}": (programs / name).read_bytes() for name in PROGRAMS}
    # The programs load libcurl when they first use S3.
    curl = re.search(r"libcurl\.so\.4 .*=> (\S+)", output("/sbin/ldconfig", "--print-cache"))[1]
    libraries = {curl, *re.findall(r"\s(/\S+) \(0x", output("ldd", curl, *(programs / name for name in PROGRAMS)))}
    for library in libraries:
        files[library[1:]] = pathlib.Path(library).read_bytes()
    # Not this machine's own bundle, which may hold private authorities.
    authorities = sorted(pathlib.Path("/usr/share/ca-certificates/mozilla").glob("*.crt"))
    files["etc/ssl/certs/ca-certificates.crt"] = b"".join(map(pathlib.Path.read_bytes, authorities))
    owners = output("dpkg-query", "--search", *(f"*/{pathlib.Path(library).resolve().name}" for library in libraries if "/swift/" not in library))
    for package in {"ca-certificates", *re.findall(rf"^(\S+):{ARCHITECTURE}: ", owners, re.M)}:
        files[f"usr/share/doc/{package}/copyright"] = pathlib.Path(f"/usr/share/doc/{package}/copyright").read_bytes()
    files |= {f"usr/share/doc/swiftwater/{name}": text for name, text in licences.items()} | {
        "etc/passwd": f"root:x:0:0::/:/nonexistent\nswiftwater:x:{USER}:{USER}::/{HOME}:/nonexistent\n".encode(),
        "etc/group": f"root:x:0:\nswiftwater:x:{USER}:\n".encode(),
        "etc/nsswitch.conf": b"hosts: files dns\n",
    }
    links = {"usr/bin/etcd": "swiftwaterd", "usr/local/bin/etcd": "../../bin/swiftwaterd"}
    return tar(files, homes={HOME: USER, "var/lib/etcd": 0}, links=links, shared=("tmp", "var/tmp"))


def make(programs, licences, version, level):
    """Returns the native image, and the one that replaces etcd's."""
    layer = root_filesystem(programs, licences)
    compressed = gzipped(layer, level)
    return [archive(layer, compressed, settings, version) for settings in (NATIVE, ETCD)]


def archive(layer, compressed, settings, version):
    files = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}

    def blob(kind, data):
        digest = hashlib.sha256(data).hexdigest()
        files[f"blobs/sha256/{digest}"] = data
        return {"mediaType": MEDIA + kind, "digest": f"sha256:{digest}", "size": len(data)}

    config = {
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH)), "os": "linux", "architecture": ARCHITECTURE,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
        "config": settings | {"Labels": {"org.opencontainers.image.title": "Swiftwater", "org.opencontainers.image.version": version}},
    }
    manifest = {
        "schemaVersion": 2, "mediaType": MEDIA + "manifest.v1+json", "config": blob("config.v1+json", json.dumps(config).encode()),
        "layers": [blob("layer.v1.tar+gzip", compressed)],
    }
    entry = blob("manifest.v1+json", json.dumps(manifest).encode())
    entry["annotations"] = {"org.opencontainers.image.ref.name": version.replace("+", "-")}
    files["index.json"] = json.dumps({"schemaVersion": 2, "mediaType": MEDIA + "index.v1+json", "manifests": [entry]}).encode()
    return tar(files)

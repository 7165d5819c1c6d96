"""A wheel with the two programs, which pip installs beside the interpreter."""

import base64
import hashlib
import io
import platform
import stat
import time
import zipfile
from pathlib import Path

from common import EPOCH, PROGRAMS, mode

# Not manylinux: the programs need libtinfo and libcrypt.so.1, which such a wheel may not take from the system.
TAG = f"py3-none-linux_{platform.machine()}"


def make(programs: Path, licences: dict[str, bytes], version: str, level: int) -> bytes:
    """`version` is as Python writes it."""
    name = f"swiftwater_server-{version}"
    info = f"{name}.dist-info"
    files = {f"{name}.data/scripts/{program}": (programs / program).read_bytes() for program in PROGRAMS}
    files |= {f"{info}/{path}": data for path, data in licences.items()}
    files[f"{info}/METADATA"] = (
        f"Metadata-Version: 2.1\nName: swiftwater-server\nVersion: {version}\n"
        "Summary: Server and command line of Swiftwater, a replicated key/value store\nLicense: Apache-2.0\n").encode()
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: swiftwater\nRoot-Is-Purelib: false\nTag: {TAG}\n".encode()
    record = "".join(f"{path},sha256={digest(data)},{len(data)}\n" for path, data in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path, max(time.gmtime(EPOCH)[:6], (1980, 1, 1, 0, 0, 0)))
            entry.external_attr = (stat.S_IFREG | mode(data)) << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED, level)
    return buffer.getvalue()


def digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()

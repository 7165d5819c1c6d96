"""Compiles proto/ as any gRPC toolchain would, once for each version of it. As a program, prints the directory of the modules."""

import hashlib
import importlib.metadata
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def directory():
    files = sorted(path for package in ("swiftwater", "etcd") for path in (ROOT / "proto" / package).rglob("*.proto"))
    contents = b"".join(path.read_bytes() for path in files) + importlib.metadata.version("grpcio-tools").encode()
    target = ROOT / ".build/test-stubs" / hashlib.sha256(contents).hexdigest()[:16]
    if not target.exists():
        from grpc_tools import protoc
        target.parent.mkdir(parents=True, exist_ok=True)
        draft = Path(tempfile.mkdtemp(dir=target.parent))
        status = protoc.main(["protoc", f"-I{ROOT / 'proto'}", f"--python_out={draft}", f"--grpc_python_out={draft}", *map(str, files)])
        assert status == 0, "proto/ does not compile"
        try:
            draft.rename(target)
        except OSError:
            assert target.exists(), "only another process that compiled the same files may be in the way"
    return target


if __name__ == "__main__":
    print(directory())

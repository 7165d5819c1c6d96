"""Commands, and archives whose bytes depend on their content alone."""

import gzip
import io
import os
import pathlib
import subprocess
import tarfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = ["swiftwater", "swiftwaterd"]


def run(*words, cwd=ROOT, stdout=None, **environment):
    return subprocess.run(words, cwd=cwd, env=os.environ | environment, stdout=stdout, encoding="utf-8", check=True).stdout


def output(*words, **options):
    return run(*words, stdout=subprocess.PIPE, **options)


ARCHITECTURE = output("dpkg", "--print-architecture").strip()
# The time of every packed file: https://reproducible-builds.org/specs/source-date-epoch/
EPOCH = int(os.environ.get("SOURCE_DATE_EPOCH") or output("git", "log", "-1", "--format=%ct"))


def project_urls(repository: str | None, page: str) -> dict[str, str]:
    """The links that a registry shows: the repository on GitHub, if it is known, and a page of the manual at this commit."""
    if not repository:
        return {}
    commit = output("git", "rev-parse", "HEAD").strip()
    return {"Source": repository, "Documentation": f"{repository}/blob/{commit}/docs/{page}.md"}


def gzipped(data, level=9):
    return gzip.compress(data, level, mtime=0)


def mode(data):
    return 0o755 if data.startswith((b"\x7fELF", b"#!")) else 0o644


def tar(files, homes=None, links=None, shared=()):
    """`files` maps paths to bytes, all owned by root. `homes` maps further directories to the ids of their owners,
    and `links` symbolic links to their targets. Everybody may create files in the directories `shared`."""
    homes, links = homes or {}, links or {}
    directories = {str(parent) for path in [*files, *homes, *links, *shared] for parent in pathlib.PurePath(path).parents} - {"."}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for path in sorted({*directories, *homes, *files, *links, *shared}):
            entry, data = tarfile.TarInfo(path), files.get(path, b"")
            entry.type, entry.mode = (tarfile.REGTYPE, mode(data)) if path in files else (tarfile.DIRTYPE, 0o755)
            if path in shared:
                entry.mode = 0o1777
            if path in links:
                entry.type, entry.linkname = tarfile.SYMTYPE, links[path]
            entry.size, entry.mtime = len(data), EPOCH
            entry.uid = entry.gid = homes.get(path, 0)
            archive.addfile(entry, io.BytesIO(data))
    return buffer.getvalue()

"""The Debian packages. Their own files are in packaging/debian and packaging/debian-etcd."""

import email.utils
import hashlib
import re

import components
from common import ARCHITECTURE, EPOCH, PROGRAMS, ROOT, gzipped, mode, output

SOURCE = ROOT / "packaging/debian"
HOOKS = ["preinst", "postinst", "prerm", "postrm", "triggers"]
DOCS = "usr/share/doc/swiftwater"


def make(programs, shared, linked, version, level, work):
    files = content(programs) | {f"usr/{path}": data for path, data in shared.items()}
    files[f"{DOCS}/THIRD-PARTY.gz"] = gzipped(components.notices(linked))
    files[f"{DOCS}/changelog.gz"] = gzipped(changelog(version).encode())
    write(files, work / "tree")
    # dpkg-shlibdeps finds the package's root by this directory.
    (work / "tree/DEBIAN").mkdir()
    sources = ", ".join(sorted(each.source for each in linked if each.source))
    return pack(SOURCE, files, work / "tree", level, version=version, libraries=libraries(work), linked=sources)


def make_etcd(version, level, work):
    """The package that replaces etcd-server."""
    source, tree = ROOT / "packaging/debian-etcd", work / "etcd-tree"
    files = {
        "usr/lib/systemd/system/etcd.service": (source / "etcd.service").read_bytes(),
        f"{DOCS}-etcd/copyright": re.sub(rb"Comment: .*\n", b"", (SOURCE / "copyright").read_bytes()),
        f"{DOCS}-etcd/changelog.gz": gzipped(changelog(version).encode()),
    }
    write(files, tree)
    (tree / "usr/bin").mkdir()
    (tree / "usr/bin/etcd").symlink_to("swiftwaterd")
    return pack(source, files, tree, level, version=version)


def pack(source, files, tree, level, **fields):
    """Builds a package from `tree`, which holds `files`, and from the control file and maintainer scripts in `source`."""
    size = sum(len(data) // 1024 + 1 for data in files.values())
    metadata = {path.name: path.read_text() for path in source.iterdir() if path.name in HOOKS} | {
        "control": (source / "control").read_text().format(architecture=ARCHITECTURE, size=size, **fields),
        "conffiles": "".join(f"/{path}\n" for path in files if path.startswith("etc/")),
        "md5sums": "".join(f"{hashlib.md5(files[path]).hexdigest()}  {path}\n" for path in sorted(files) if not path.startswith("etc/")),
    }
    write({name: text.encode() for name, text in metadata.items() if text}, tree / "DEBIAN")
    made = tree.with_suffix(".deb")
    # gzip unpacks several times faster than xz.
    output("dpkg-deb", "--root-owner-group", "-Zgzip", f"-z{level}", "--build", tree, made, SOURCE_DATE_EPOCH=str(EPOCH))
    return made.read_bytes()


def write(files, directory):
    for path, data in files.items():
        target = directory / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(data)
        target.chmod(mode(data))


def content(programs):
    sources = {f"usr/bin/{name}": programs / name for name in PROGRAMS} | {
        "etc/swiftwater/swiftwater.yaml": SOURCE / "swiftwater.yaml",
        "usr/libexec/swiftwater/backup": SOURCE / "backup",
        "usr/libexec/swiftwater/restart-member": SOURCE / "restart-member",
        "usr/share/lintian/overrides/swiftwater": SOURCE / "lintian-overrides",
        f"{DOCS}/copyright": SOURCE / "copyright",
    }
    sources |= {f"usr/lib/systemd/system/{unit.name}": unit for unit in [*SOURCE.glob("*.service"), *SOURCE.glob("*.timer")]}
    # Laid out as in the repository, so that the links between them hold.
    for pattern in ["README.md", "CHANGELOG.md", "SECURITY.md", "docs/**/*.*", "proto/**/*.proto", "packaging/kubernetes/*",
                    "packaging/helm/values.yaml", "packaging/monitoring/*.*"]:
        sources |= {f"{DOCS}/{path.relative_to(ROOT)}": path for path in ROOT.glob(pattern)}
    files = {path: source.read_bytes() for path, source in sources.items()}
    unit = files["usr/lib/systemd/system/swiftwater.service"]
    template = unit.replace(b"/swiftwater.yaml", b"/%i.yaml").replace(b"Description=Swiftwater member", b"Description=Swiftwater member %i")
    return files | {"usr/lib/systemd/system/swiftwater@.service": template}


def changelog(version):
    maintainer = re.search(r"^Maintainer: (.*)", (SOURCE / "control").read_text(), re.M)[1]
    commit = output("git", "rev-parse", "HEAD").strip()
    date = email.utils.formatdate(EPOCH).replace("-0000", "+0000")
    return f"swiftwater ({version}) stable; urgency=medium\n\n  * Built from commit {commit}.\n\n -- {maintainer}  {date}\n"


def libraries(work):
    """The packages of the shared libraries that the programs need. Swift's belong to none; a release does not need them."""
    (work / "source/debian").mkdir(parents=True)
    (work / "source/debian/control").write_text("Source: swiftwater\n")
    programs = [work / "tree/usr/bin" / name for name in PROGRAMS]
    found = output("dpkg-shlibdeps", "-O", "--warnings=0", "--ignore-missing-info", *programs, cwd=work / "source")
    return found.strip().removeprefix("shlibs:Depends=")

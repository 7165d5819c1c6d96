"""Builds the two programs with Swift's runtime and the C libraries linked in."""

import json
import pathlib
import re
import shutil
import sys
import tempfile

import components
import pins
import symbols
from common import PROGRAMS, ROOT, output, run

SWIFT = json.loads(output("swiftc", "-print-target-info"))
TOOLCHAIN = pathlib.Path(SWIFT["paths"]["runtimeResourcePath"]).parents[1]
SCRATCH = ROOT / ".build-package"
# The linker looks here first, and finds only archives.
LIBRARIES = SCRATCH / "libraries"

# The name that a module map links: Debian's archives that stand for it.
ARCHIVES = {"uv": ["uv_a"], "nghttp2": ["nghttp2"], "protobuf-c": ["protobuf-c"], "edit": ["edit", "bsd", "md"], "yaml": ["yaml"]}
# Base links libcrypto before TLS links libssl, whose archive needs more of it.
OPENSSL = {"ssl": ["ssl", "crypto"], "crypto": ["crypto"]}
LINKED_PACKAGES = ["libbsd-dev", "libedit-dev", "libisal-dev", "libjemalloc-dev", "libmd-dev", "libnghttp2-dev", "libprotobuf-c-dev",
                   "libuv1-dev", "libyaml-dev"]
# Every Debian has these, because apt, bash and login need them.
EVERYWHERE = ("ld-linux", "libc.", "libcrypt.", "libm.", "libgcc_s.", "libstdc++.", "libtinfo.")


def build(work):
    """Returns two directories of programs: one with OpenSSL linked in, and one for the .deb, which uses the system's."""
    run(ROOT / "scripts/setup", "build", "package")
    pins.apply(SCRATCH)
    portable = strip(link(ARCHIVES | OPENSSL), work / "portable")
    for name in PROGRAMS:
        if others := [library for library in needed(portable / name) if not library.startswith(EVERYWHERE)]:
            sys.exit(f"package: {name} needs {', '.join(others)}, which a bare system lacks: add to ARCHIVES in {__file__}")
        check_symbols(portable / name)
    return portable, strip(link(ARCHIVES), work / "debian")


def check_symbols(file: pathlib.Path) -> None:
    if newer := symbols.too_new(file):
        sys.exit(f"package: {file.name} needs {', '.join(newer)}, which RHEL 9 lacks: see packaging/tools/old_glibc.c")


def needed(program):
    return re.findall(r"NEEDED +(\S+)", output("objdump", "--private-headers", program))


def strip(source, target):
    target.mkdir()
    for name in PROGRAMS:
        # GNU strip would drop the RELRO segment. The first section holds a hash that depends on the build's directory.
        run(TOOLCHAIN / "bin/llvm-objcopy", "--strip-all", "-R", ".swift_modhash", "-R", ".comment", source / name, target / name)
    return target


def system_archive(name):
    return output("gcc", f"-print-file-name=lib{name}.a").strip()


def link(archives):
    LIBRARIES.mkdir(parents=True, exist_ok=True)
    for stale in [*LIBRARIES.glob("*.a"), *(SCRATCH / "release" / name for name in PROGRAMS)]:
        stale.unlink(missing_ok=True)
    for name, parts in archives.items():
        (LIBRARIES / f"lib{name}.a").write_text(f"GROUP({' '.join(map(system_archive, parts))} AS_NEEDED(-ltinfo))\n")
    shutil.copy(isal(), LIBRARIES / "libisal.a")
    # Swift hides the symbols of archives, but glibc must find our malloc: so jemalloc is an object file, and its archive is empty.
    run("ld", "--relocatable", "--whole-archive", system_archive("jemalloc_pic"), "-o", LIBRARIES / "jemalloc.o")
    run("ar", "rc", LIBRARIES / "libjemalloc.a")
    run("gcc", "-O2", "-fPIC", "-c", "packaging/tools/old_glibc.c", "-o", LIBRARIES / "old_glibc.o")
    # The system's .pc files would put its shared libraries first.
    for name in re.findall(r'pkgConfig: "(.+?)"', (ROOT / "Package.swift").read_text()):
        (LIBRARIES / f"{name}.pc").write_text(f"Name: {name}\nLibs: -L{LIBRARIES}\n")
    run("swift", "build", "-c", "release", "--scratch-path", SCRATCH, "--pkg-config-path", LIBRARIES, "--static-swift-stdlib",
        "-debug-info-format", "none", "--disable-local-rpath", "-Xcc", f"-ffile-prefix-map={ROOT}=.",
        "-Xlinker", LIBRARIES / "jemalloc.o", "-Xlinker", "-z", "-Xlinker", "now", "-Xlinker", "-z", "-Xlinker", "noexecstack",
        # The archive of FoundationEssentials needs these two, and does not say so.
        "-Xlinker", "-l_FoundationCollections", "-Xlinker", "-l_FoundationCShims",
        # Swift exports every symbol of a static program, which keeps the linker from dropping unused code.
        "-Xlinker", "--no-export-dynamic",
        # The ID depends on the build's directory. Stripping it later would leave a hole in its segment, which patchelf refuses.
        "-Xlinker", "--build-id=none",
        "-Xlinker", LIBRARIES / "old_glibc.o", "-Xlinker", "--wrap=hypot", "-Xlinker", "--wrap=hypotf",
        SWIFT_DETERMINISTIC_HASHING="1")
    return SCRATCH / "release"


def isal():
    """Debian has no archive of ISA-L. Builds one from the source of the installed package, and leaves apt's own lists alone."""
    source = output("dpkg-query", "--show", "--showformat", "${source:Package}=${source:Version}", "libisal-dev")
    archive = SCRATCH / f"{source}-igzip-in-c-on-arm64.a"
    if archive.exists():
        return archive
    mirror, suite, component = re.search(r"\| (\S+) (\S+)/(\S+) \S+ Packages", output("apt-cache", "madison", "libisal-dev")).groups()
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        work.chmod(0o755)
        (work / "lists/partial").mkdir(parents=True)
        (work / "sources.list").write_text(f"deb-src {mirror} {suite} {component}\n")
        apt = ["apt-get", "-qq", f"-oDir::Etc::SourceList={work}/sources.list", "-oDir::Etc::SourceParts=-",
               f"-oDir::State::Lists={work}/lists", f"-oDir::Cache={work}"]
        run(*apt, "update")
        run(*apt, "source", source, cwd=work)
        tree = next(work.glob("*/Makefile.unx")).parent
        drop_arm64_assembly(tree / "igzip")
        output("make", "-f", "Makefile.unx", "lib", "units=crc igzip", "DEBUG=", "have_threads=n", cwd=tree)
        shutil.copy(tree / "bin/isa-l.a", archive)
    return archive


def drop_arm64_assembly(igzip):
    """Makes ISA-L compress with its C code on arm64. CRCs keep their assembly, and so does amd64.

    The assembly reads past its input, and can end a stream early when it unpacks. Its Adler-32 has a table of 32 bytes in a section
    of mergeable 16-byte entries, which lld separates."""
    shutil.rmtree(igzip / "aarch64")
    makefile = igzip / "Makefile.am"
    rules = makefile.read_text().replace("lsrc_aarch64", "lsrc_unused")
    makefile.write_text(f"{rules}\nlsrc_aarch64 += igzip/igzip_base_aliases.c igzip/proc_heap_base.c\n")


def linked():
    """What the build may have linked into the programs: of the tarball and the images, and of the .deb."""
    common = components.swift(SCRATCH) + [components.debian(package) for package in LINKED_PACKAGES]
    return common + [components.debian("libssl-dev")], common

"""Keeps the tarball within what RHEL 9 has."""

import pathlib
import re

from common import output

# glibc 2.34, and the libraries of GCC 11.
NEWEST = {"GLIBC": (2, 34), "GLIBCXX": (3, 4, 29), "CXXABI": (1, 3, 13), "GCC": (11, 0, 0)}


def too_new(program: pathlib.Path) -> list[str]:
    """The versions that the program needs and such a system lacks, each with its symbols."""
    table, headers = (output("objdump", flag, program, LC_ALL="C") for flag in ("--dynamic-syms", "--private-headers"))
    found = []
    for library, version in re.findall(rf" ({'|'.join(NEWEST)})_(\S+)$", headers.partition("Version References:")[2], re.M):
        if not version[0].isdigit() or tuple(map(int, version.split("."))) > NEWEST[library]:
            names = re.findall(rf"{library}_{re.escape(version)}\)? +(\S+)", table)
            found.append(f"{library}_{version} ({', '.join(names)})")
    return found

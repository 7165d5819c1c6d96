"""Reads the code blocks, tables, headings and links of the repository's Markdown files."""

import collections
import os
import re
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parents[3]
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.M | re.S)


def all_pages():
    for folder, children, names in os.walk(ROOT):
        children[:] = [child for child in children if not child.startswith(".") and child != "dist"]
        yield from (Path(folder, name) for name in names if name.endswith(".md"))


def page(name):
    return (ROOT / "docs" / f"{name}.md").read_text()


def blocks(text, language):
    return [code for found, code in FENCE.findall(text) if found == language]


def rows(text, first_heading):
    """The cells of each row, from all tables whose first column has this heading."""
    tables = re.findall(rf"^\| {first_heading} \|.*\n.*\n((?:\|.*\n)+)", text, re.M)
    assert tables, f"no table starts with {first_heading!r}"
    return [[cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in "".join(tables).splitlines()]


def code_spans(text):
    return re.findall(r"`([^`]+)`", text)


def anchors(path):
    """GitHub's anchors for the headings. A repeated heading gets -1, -2 and so on."""
    headings = re.findall(r"^#+ (.*)", FENCE.sub("", path.read_text()), re.M)
    slugs = collections.Counter(re.sub(r"\]\(.*?\)|[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings)
    return {f"{slug}-{n}" if n else slug for slug, count in slugs.items() for n in range(count)}


def local_links(path):
    """Yields (link, file, anchor) for each inline link, image and link definition without a URL scheme."""
    prose = re.sub(r"`[^`\n]*`", "", FENCE.sub("", path.read_text()))
    for link in re.findall(r"(?:\]\(|^\[[^\]^]+\]: +)([^)\s]+)", prose, re.M):
        if not re.match(r"\w+:", link):
            file, _, anchor = unquote(link).partition("#")
            yield link, (path.parent / file).resolve() if file else path, anchor


def broken_links(path):
    return [
        link for link, file, anchor in local_links(path)
        if not file.exists() or anchor and file.suffix == ".md" and anchor not in anchors(file)]

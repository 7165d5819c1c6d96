"""The tour of the code and the table of figure 2 name real declarations, and every cited pitfall is listed."""

import re

import pytest
from manual_pages import ROOT, page, rows

pytestmark = pytest.mark.suite(quick=True)
LINK_OR_NAME = re.compile(r"\]\([./]*(Sources/[^)]+\.swift)\)|`([^`]+)`")


def undeclared(passage):
    """The names in code font that the nearest source link before them does not declare."""
    file, missing = None, []
    for link, name in LINK_OR_NAME.findall(passage):
        if link:
            file = link
            continue
        code = re.sub(r"//.*", "", (ROOT / file).read_text()) if file else ""
        if not re.search(rf"\b(?:func|var|let|struct|class|enum|actor|protocol) {re.escape(name)}\b", code):
            missing.append(f"{name} in {file}")
    return missing


def listed_pitfalls():
    return [int(number) for number in re.findall(r"^(\d+)\. ", page("internals/pitfalls"), re.M)]


def test_the_tour_names_real_declarations():
    passages = re.split(r"\n\n|\n(?=\d+\. )", page("internals/tour"))
    steps = [passage for passage in passages if re.match(r"\d+\. ", passage)]
    assert steps and all("/Sources/" in step and "`" in step for step in steps)
    assert [name for passage in passages if "/Sources/" in passage for name in undeclared(passage)] == []


def test_the_table_of_figure_2_names_real_declarations():
    for rule, code in rows(page("ARCHITECTURE"), "Rule"):
        assert "`" in code and undeclared(code) == [], rule


def test_a_name_from_another_file_is_reported():
    file = "Sources/Core/Consensus/Raft/Raft+Election.swift"
    assert undeclared(f"`campaign` [a](../{file}) `campaign`, `propose`") == ["campaign in None", f"propose in {file}"]


def test_the_tour_is_short():
    assert len(page("internals/tour").split()) <= 900


def test_pitfalls_are_numbered_as_markdown_shows_them():
    numbers = listed_pitfalls()
    assert numbers == list(range(1, len(numbers) + 1))


def test_every_pitfall_in_a_comment_is_listed():
    sources = "".join(path.read_text() for path in ROOT.glob("Sources/**/*.swift"))
    citations = re.findall(r"[Pp]itfalls?[\s/]+(\d+(?:(?:,| and)[\s/]+\d+)*)", sources)
    cited = {int(number) for citation in citations for number in re.findall(r"\d+", citation)}
    assert cited and cited <= set(listed_pitfalls())


def test_the_pitfall_of_every_planted_bug_is_listed(rig):
    lines = rig.run(rig.binaries / "swiftwater", "simulate", "--list-sabotage").stdout.splitlines()
    cited = {int(line.split("\t")[1]) for line in lines}
    assert cited and cited <= set(listed_pitfalls())

"""Links between the Markdown files resolve, the index is complete, and repeated figures agree."""

import pytest
from manual_pages import ROOT, all_pages, broken_links, local_links, page, rows

pytestmark = pytest.mark.suite(quick=True)


def test_every_link_and_anchor_resolves():
    pages = list(all_pages())
    assert ROOT / "README.md" in pages
    broken = [f"{path.relative_to(ROOT)}: {link}" for path in pages for link in broken_links(path)]
    assert not broken, "\n".join(broken)


def test_the_index_lists_every_page_for_users():
    listed = {file for _, file, _ in local_links(ROOT / "docs/README.md")}
    assert {path for path in ROOT.glob("docs/*/*.md") if path.parent.name != "internals"} - listed == set()


def test_the_readme_repeats_the_figures_of_the_benchmarks():
    benchmarks = page("benchmarks")
    for _, etcd, ours in rows((ROOT / "README.md").read_text(), "Measure"):
        assert f"| {etcd} | {ours}" in benchmarks


def test_missing_files_and_anchors_are_reported(tmp_path):
    path = tmp_path / "a.md"
    path.write_text(
        "# A 3|2 `split`\n## Twice\n## Twice\n```sh\n# comment\n[code](ignored.md)\n```\n"
        "[ok](#a-32-split) [ok](a.md#twice-1) [web](https://example.org) [no](#comment) ![no](b.png)\n\n[no]: a.md#twice-2\n")
    assert broken_links(path) == ["#comment", "b.png", "a.md#twice-2"]

"""scripts/bench at a tiny size. Nothing here judges speed."""

import json
import os
import tempfile
from pathlib import Path

import pytest
from rig import ROOT


@pytest.fixture
def directory():
    """Not under /tmp, which may be in memory."""
    (ROOT / ".build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ROOT / ".build") as name:
        yield Path(name)


def headline(rig, directory, *words, env=None):
    command = [ROOT / "scripts/bench-vs-etcd", "--programs", rig.binaries, "--data-dir", directory, "--speeds", "full", "--rounds", "1"]
    return rig.run(*command, "--seconds", "0.5", "--keys", "200", *words, env=env, timeout=240)


def test_the_headline_measures_both_stores_and_leaves_no_data(rig, directory):
    done = headline(rig, directory, "--json", directory / "results.json")
    assert done.returncode == 0, done.stderr
    results = json.loads((directory / "results.json").read_text())
    assert f"| Measure | etcd {results['machine']['versions']['etcd']} | Swiftwater | Ratio |" in done.stdout
    for store in ("etcd", "swiftwater"):
        assert all(results["table"]["full"][store][name] > 0 for name in ("rate", "p99_ms", "watch_p99_ms", "cpu_us", "resident_mib"))
    assert os.listdir(directory) == ["results.json"]


def test_a_member_that_exits_fails_the_run_and_leaves_only_logs(rig, directory):
    done = headline(rig, directory, "--stores", "swiftwater", env={"SWIFTWATER_QUOTA": "plenty"})
    assert done.returncode == 1
    assert "swiftwater-n1 exited with 64" in done.stderr
    assert {path.suffix for path in directory.glob("*/*")} == {".log", ".out"}


def test_breadth_measures_every_row_on_both_stores(rig, directory):
    rig.run(ROOT / "scripts/bench", "breadth", "--programs", rig.binaries, "--data-dir", directory, "--scale", "0.01", "--rounds", "1",
            "--json", directory / "results.json", status=0, timeout=280)
    table = json.loads((directory / "results.json").read_text())["table"]
    assert len(table) >= 25 and all(row[store]["cpu_us"] > 0 for row in table.values() for store in ("etcd", "swiftwater"))


def test_many_watches_survive_their_member(rig, directory):
    done = rig.run(ROOT / "scripts/bench", "many-watches", "--programs", rig.binaries, "--data-dir", directory, "--watches", "20000",
                   "--connections", "20", status=0, timeout=280)
    assert "p99 of other writes" in done.stdout

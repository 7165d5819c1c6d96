"""A command under `swiftwater lock` runs as it would from the shell (docs/internals/decisions/build.md)."""

import pytest

pytestmark = [pytest.mark.suite(quick=True), pytest.mark.cluster(members=1)]


def test_the_command_inherits_open_descriptors(shared, tmp_path):
    (tmp_path / "input").write_text("inherited")
    with open(tmp_path / "input") as file:
        assert shared.cli("lock", "job", "--", "cat", f"/dev/fd/{file.fileno()}", pass_fds=[file.fileno()]) == "inherited"


def test_the_command_is_found_through_a_relative_path_entry(shared, tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/greet").write_text("#!/bin/sh\necho hello\n")
    (tmp_path / "bin/greet").chmod(0o755)
    assert shared.cli("lock", "job", "--", "greet", cwd=tmp_path, env={"PATH": "bin"}) == "hello\n"


def test_a_killed_command_releases_the_lock(shared):
    shared.cli("lock", "job", "--", "sh", "-c", "kill -9 $$", status=128 + 9)
    assert "job" not in shared.cli("keys")

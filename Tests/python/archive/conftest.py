import os

import pytest


@pytest.fixture
def archiving(monkeypatch):
    """Starts clusters with --archive, and restores them. None of the user's AWS settings apply."""
    from archive_rig import ArchiveRig
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    with ArchiveRig() as rig:
        monkeypatch.setenv("HOME", str(rig.directory))
        yield rig

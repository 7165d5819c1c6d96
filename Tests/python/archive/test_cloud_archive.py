"""Runs cloud_archive_checks.py in a network without a route out, where no mistake can reach a real metadata service."""

import sys
from pathlib import Path

import pytest

from rig import OWN_NETWORK, ROOT

pytestmark = pytest.mark.suite(slow=True, seconds=60)
MAIN_PATH = "check_only_the_options_bring_in_the_role_and_the_proxy"


def check(rig, selection):
    checks = Path(__file__).with_name("cloud_archive_checks.py")
    rig.run(*OWN_NETWORK, sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-o", "python_functions=check_", checks,
            "-k", selection, env={"SWIFTWATER_BIN_DIR": rig.binaries}, cwd=ROOT, timeout=280, status=0)


@pytest.mark.main_path
def test_an_instance_role_behind_a_proxy(rig):
    check(rig, MAIN_PATH)


def test_renewals_outages_and_refusals(rig):
    check(rig, f"not {MAIN_PATH}")

"""The shared scenarios, for the TypeScript package."""

import subprocess

import pytest
import test_client_rules
import test_client_safety
import test_client_transactions
from client_drivers import scenarios_for
from rig import ROOT

pytestmark = [pytest.mark.suite(seconds=200, needs=("tsc",), setup=("typescript",)), pytest.mark.cluster(members=1)]
db = test_client_rules.db
globals().update(scenarios_for("typescript", test_client_rules, test_client_safety, test_client_transactions))


@pytest.fixture(scope="module")
def clients():
    subprocess.run([ROOT / "scripts/typescript", "build"], check=True)
    return ["typescript"]

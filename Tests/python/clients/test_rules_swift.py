"""The scenarios of test_client_rules.py, for the Swift library."""

import pytest
import test_client_rules
from client_drivers import scenarios_for

pytestmark = [pytest.mark.suite(slow=True, seconds=200), pytest.mark.cluster(members=1)]
db = test_client_rules.db
globals().update(scenarios_for("swift", test_client_rules))


@pytest.fixture
def clients():
    return ["swift"]

"""The examples with small toolchains."""

import pytest
from example_run import check_example

pytestmark = pytest.mark.suite(setup=("example-c", "example-python"))


@pytest.mark.parametrize("language", ["c", "python"])
def test_each_item_is_appended_once_while_the_leader_dies(rig, language):
    check_example(rig, language)

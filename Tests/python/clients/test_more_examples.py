"""The examples with large toolchains."""

import pytest
from example_run import check_example

pytestmark = pytest.mark.suite(slow=True, seconds=60, needs=("tsc",), setup=("example-go", "example-java", "example-javascript"))


@pytest.mark.parametrize("language", ["go", "java", "javascript"])
def test_each_item_is_appended_once_while_the_leader_dies(rig, language):
    check_example(rig, language)

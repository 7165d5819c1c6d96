"""The pytest plugin that pyproject.toml registers. Only pytest imports it."""

from collections.abc import Iterator

import pytest  # type: ignore[import-not-found, unused-ignore]

from .testing import Cluster


@pytest.fixture  # type: ignore[untyped-decorator, unused-ignore]
def swiftwater_cluster() -> Iterator[Cluster]:
    """A new Swiftwater cluster of three members, as a `swiftwater.testing.Cluster`."""
    with Cluster() as cluster:
        yield cluster
        # pytest shows this if the test has failed.
        print(cluster.log, end="")

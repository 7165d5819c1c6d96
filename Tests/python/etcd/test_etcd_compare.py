"""Ten stretches of 1,000 random requests get the same answers from real etcd and from Swiftwater. etcd_compare.py runs more."""

import asyncio

import pytest
from etcd_compare import Comparison, pair

pytestmark = pytest.mark.suite(quick=True, io_threads=2)


@pytest.fixture(scope="module")
def is_same():
    with pair() as stores, asyncio.Runner() as runner:
        asyncio.set_event_loop(runner.get_loop())
        comparison = Comparison(*stores)
        yield lambda seed: runner.run(comparison.compare(seed))


@pytest.mark.parametrize("seed", range(1, 11))
def test_both_stores_answer_alike(is_same, seed):
    assert is_same(seed), "the output has the difference, and the requests that lead to it"

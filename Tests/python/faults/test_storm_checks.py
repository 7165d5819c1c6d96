"""The storm's own judgement, tried on ends that are right and on ends that are wrong: a judge that never objects proves nothing."""

import pytest
from storm_load import BIG, NO, OK, UNKNOWN, History
from storm_members import Timeline
from storm_verdict import longest_wait, nothing_lost

pytestmark = pytest.mark.suite(quick=True)


def judged(held, directory):
    """What is said of `held` after the same story each time."""
    history = History(directory / "history")
    history.once = {"s1-1": "a", "s1-2": "b"}
    history.once_unknown = {"s1-3": "c"}
    history.big = {"b1-0": ["x", ["y"]], "b1-1": [None, []]}
    history.items = {"l1-0": [("1", OK), ("2", UNKNOWN), ("3", NO), ("4", OK)]}
    timeline = Timeline(directory / "timeline")
    timeline.complain = timeline.wrong.append
    nothing_lost(history, held, timeline)
    return timeline.wrong


def right():
    return {"s1-1": "a", "s1-2": "b", "b1-0": "x".ljust(BIG, "."), "l1-0": ["1", "4"]}


@pytest.mark.parametrize("change", [{}, {"s1-3": "c"}, {"b1-0": "y".ljust(BIG, ".")}, {"l1-0": ["1", "2", "4"]}, {"l1-0": ["1", "4", "2"]},
                                    {"calm": "calm"}],
                         ids=["unchanged", "unknown_set", "unknown_big_set", "unknown_item", "late_item", "other_key"])
def test_right_ends(tmp_path, change):
    assert not judged({**right(), **change}, tmp_path)


def wrong_end(directory, change, *words):
    held = {key: value for key, value in {**right(), **change}.items() if value is not None}
    wrong = judged(held, directory)
    if len(wrong) != len(words) or any(word not in text for word, text in zip(words, wrong, strict=True)):
        raise AssertionError(f"{change}: expected {words}, got {wrong}")


def test_lost_set(tmp_path):
    wrong_end(tmp_path, {"s1-1": None}, "lost: s1-1")


def test_set_with_another_value(tmp_path):
    wrong_end(tmp_path, {"s1-2": "z"}, "lost: s1-2", "nobody wrote")


def test_key_that_nobody_set(tmp_path):
    wrong_end(tmp_path, {"s1-9": "z"}, "nobody wrote: s1-9")


def test_big_value(tmp_path):
    wrong_end(tmp_path, {"b1-0": "w".ljust(BIG, ".")}, "b1-0")
    wrong_end(tmp_path, {"b1-0": "x"}, "b1-0")
    wrong_end(tmp_path, {"b1-0": None}, "b1-0")
    wrong_end(tmp_path, {"b1-1": "x".ljust(BIG, ".")}, "b1-1")


def test_items(tmp_path):
    wrong_end(tmp_path, {"l1-0": ["1"]}, "1 acknowledged items of l1-0 are lost")
    wrong_end(tmp_path, {"l1-0": None}, "2 acknowledged items of l1-0 are lost")
    wrong_end(tmp_path, {"l1-0": ["4", "1"]}, "another order")
    wrong_end(tmp_path, {"l1-0": ["1", "3", "4"]}, "certainly not applied")
    wrong_end(tmp_path, {"l1-0": ["1", "4", "5"]}, "nobody appended")
    wrong_end(tmp_path, {"l1-0": ["1", "2", "4", "2"]}, "twice")


def test_longest_wait():
    second = 10 ** 9
    for times, able, wait in [([], [], 0), ([], [(0, 5)], 5), ([1, 2, 4], [(0, 5)], 2), ([1, 9], [(0, 3), (8, 9)], 2),
                              ([1, 2], [(0, 1)], 1)]:
        found, _ = longest_wait([time * second for time in times], [(since * second, until * second) for since, until in able])
        if found != wait:
            raise AssertionError(f"{times} in {able}: {found}, expected {wait}")

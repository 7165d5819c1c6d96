"""Hooks for the fuzzer of test_fuzz_http.py."""

import schemathesis


def has_empty_bounds(node):
    if isinstance(node, list):
        return any(map(has_empty_bounds, node))
    if not isinstance(node, dict):
        return False
    bounds = [node.get("min"), node.get("max")]
    is_empty = all(isinstance(bound, int | float) for bound in bounds) and bounds[0] > bounds[1]
    return is_empty or has_empty_bounds(list(node.values()))


@schemathesis.hook
def filter_case(_, case):
    """A schema cannot say that an increment's `min` is at most its `max`."""
    return not has_empty_bounds(case.body)

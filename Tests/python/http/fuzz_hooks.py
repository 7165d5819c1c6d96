"""Hooks for the fuzzer of test_fuzz_http.py."""

import base64

import schemathesis


def has_empty_bounds(node):
    if isinstance(node, list):
        return any(map(has_empty_bounds, node))
    if not isinstance(node, dict):
        return False
    bounds = [node.get("min"), node.get("max")]
    is_empty = all(isinstance(bound, int | float) for bound in bounds) and bounds[0] > bounds[1]
    return is_empty or has_empty_bounds(list(node.values()))


def has_binary_item(node):
    if isinstance(node, list):
        return any(map(has_binary_item, node))
    if not isinstance(node, dict):
        return False
    items = [node.get("item"), *(node["list"] if isinstance(node.get("list"), list) else [])]
    return any(isinstance(item, dict) and is_binary(item.get("base64")) for item in items) or has_binary_item(list(node.values()))


def is_binary(encoded):
    try:
        base64.b64decode(encoded).decode()
    except (TypeError, ValueError) as error:
        return isinstance(error, UnicodeDecodeError)
    return False


@schemathesis.hook
def filter_case(_, case):
    """A schema cannot say that an increment's `min` is at most its `max`, or that an item in base 64 is UTF-8."""
    return not has_empty_bounds(case.body) and not has_binary_item(case.body)

"""Hooks for the fuzzer of test_fuzz_http.py."""

import base64

import schemathesis

LONGEST_NAME = 1024
LONGEST_WAIT_MS = 3_600_000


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


def has_long_name(node):
    if isinstance(node, list):
        return any(map(has_long_name, node))
    if not isinstance(node, dict):
        return False
    names = [name for name in (node.get("queue"), node.get("id")) if isinstance(name, str)]
    return any(len(name) <= LONGEST_NAME < len(name.encode(errors="replace")) for name in names) or has_long_name(list(node.values()))


@schemathesis.hook
def filter_case(_, case):
    """A schema cannot say that an increment's `min` is at most its `max`, that an item in base 64 is UTF-8, or count a name's bytes."""
    return not has_empty_bounds(case.body) and not has_binary_item(case.body) and not has_long_name(case.body)


@schemathesis.hook
def before_call(_, case, kwargs):
    """Shortens a valid wait for a job. An invalid one must still be refused, but `only_repeat` would ignore it."""
    wait = case.body.get("wait_ms") if isinstance(case.body, dict) else None
    if not isinstance(wait, int | float) or wait <= 1 or wait % 1:
        return
    if wait <= LONGEST_WAIT_MS:
        case.body["wait_ms"] = 1
    elif case.body.get("only_repeat") is True:
        case.body["only_repeat"] = False

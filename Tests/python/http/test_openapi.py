"""A client generated from openapi.json keeps working when a later version adds response fields."""

import json

import pytest
from rig import ROOT

pytestmark = pytest.mark.suite(quick=True)
DOCUMENT = json.loads((ROOT / "Sources/API/Dashboard/page/openapi.json").read_text())


def objects_in(part):
    """The object schemas that this part of any operation reaches."""
    pending = [each.get(part) for path in DOCUMENT["paths"].values() for each in path.values() if isinstance(each, dict)]
    followed, found = set(), []
    while pending:
        node = pending.pop()
        if isinstance(node, list):
            pending += node
        elif isinstance(node, dict):
            pending += node.values()
            if "properties" in node:
                found.append(node)
            if "$ref" in node and node["$ref"] not in followed:
                followed.add(node["$ref"])
                section, name = node["$ref"].split("/")[-2:]
                pending.append(DOCUMENT["components"][section][name])
    assert len(found) > 20
    return found


def test_responses_allow_new_fields():
    assert [each for each in objects_in("responses") if each.get("additionalProperties") is False] == []


def test_values_in_requests_still_refuse_unknown_fields():
    values = [each for each in objects_in("requestBody") if each["properties"].keys() & {"base64", "data"}]
    assert {each.get("additionalProperties") for each in values} == {False}

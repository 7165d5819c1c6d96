"""The chart's members accept each name by which Kubernetes resolves them."""

import pytest
from test_helm_values import render, variables

pytestmark = pytest.mark.suite(needs=("helm",))


def test_the_host_check_knows_the_names_of_every_service(rig):
    objects = render(rig, "--set", "clusterDomain=example")
    names = variables(objects["StatefulSet", "db-swiftwater"])["SWIFTWATER_HTTP_NAMES"].split(",")
    hosts = [name for kind, name in objects if kind == "Service"] + ["$(MY_POD_NAME).db-swiftwater-headless"]
    assert set(names) == {host + suffix for host in hosts for suffix in ("", ".shop", ".shop.svc", ".shop.svc.example")}

"""A module's tests share Chromium and a cluster. Each opens the page anew."""

import pytest
from chromium_tab import open_browser
from dashboard_page import FaultyCluster, healthy, open_page


@pytest.fixture(scope="module")
def browser():
    with open_browser() as browser:
        yield browser


@pytest.fixture(scope="module")
def module_cluster(request, suite):
    marker = request.node.get_closest_marker("cluster")
    with FaultyCluster(**marker.kwargs if marker else {}) as cluster:
        yield cluster


@pytest.fixture
def members(shared):
    """HTTP clients of the shared cluster."""
    return shared.clients


@pytest.fixture
def page(request, browser, shared):
    with open_page(browser, shared.dashboard(), request) as page:
        healthy(page, shared.clients)
        yield page

"""The files that are built into swiftwaterd are those of the source tree."""

import httpx
import pytest
from rig import ROOT

pytestmark = pytest.mark.suite(quick=True, io_threads=2)
PAGE = ROOT / "Sources/API/Dashboard/page"
TYPES = {".css": "text/css", ".html": "text/html", ".js": "text/javascript", ".json": "application/json", ".svg": "image/svg+xml"}


@pytest.mark.cluster(members=1)
def test_every_file_is_served_as_it_is_with_its_type(cluster):
    files = [file for file in PAGE.iterdir() if file.name != "certificate.html"]
    assert len(files) > 30
    with httpx.Client(base_url=f"http://{cluster.endpoints[0]}", timeout=60) as client:
        for file in files:
            response = client.get("/" if file.name == "index.html" else f"/{file.name}")
            assert (response.status_code, response.headers["Content-Type"].partition(";")[0]) == (200, TYPES[file.suffix]), file.name
            assert response.content == file.read_bytes(), file.name
        assert client.get("/certificate.html").status_code == 404

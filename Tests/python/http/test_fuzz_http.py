"""schemathesis over the OpenAPI document that a member serves. SWIFTWATER_SCALE multiplies the number of examples.

Events are left out: a stream that never ends is nothing for a fuzzer, and test_http_events.py has it.
"""

import os
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.suite(slow=True, heavy=True, seconds=120), pytest.mark.cluster(members=1)]
EXAMPLES = 15 * int(os.environ.get("SWIFTWATER_SCALE", 1))


@pytest.mark.timeout(40 * EXAMPLES)
def test_every_route_keeps_to_its_schema(cluster):
    cluster.run(Path(sys.executable).with_name("schemathesis"), "--config-file", Path(__file__).with_name("schemathesis.toml"), "run",
                f"http://{cluster.http[0]}/openapi.json", "--exclude-path", "/v1/events", "--exclude-path", "/v1/kv/watch",
                "--max-examples", EXAMPLES, "--seed", 1, "--generation-database", "none", "--no-color", "--request-timeout", 60,
                env={"SCHEMATHESIS_HOOKS": str(Path(__file__).with_name("fuzz_hooks.py"))}, status=0, timeout=None)
    assert cluster.clients[0].get("/livez").is_success

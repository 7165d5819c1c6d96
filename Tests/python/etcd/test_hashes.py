"""The hashes that operators compare between members."""

import httpx
import pytest

pytestmark = pytest.mark.suite(quick=True)


def hashes(cluster):
    urls = [f"http://{address}/v3/maintenance/{method}" for address in cluster.endpoints for method in ("hash", "hashkv")]
    return {httpx.post(url, json={}, trust_env=False, timeout=60).raise_for_status().json()["hash"] for url in urls}


def test_members_agree_on_a_hash_even_for_an_empty_store(cluster):
    [empty] = hashes(cluster)
    cluster.cli("set", "greeting", "hello")
    [filled] = hashes(cluster)
    assert filled != empty

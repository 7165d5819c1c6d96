"""Before a switch-over, the mirrored store can be compared with etcd."""

import json

from migration_rig import Etcd


def test_a_following_store_is_exported_by_a_local_read_and_measured(rig):
    etcd = Etcd(rig).start()
    etcd.ask("Put", key=b"app/a", value=b"1")
    store = etcd.follower()
    assert "ask for a local" in rig.swiftwater("--endpoints", store.endpoint, "--timeout", "1s", "export", status=3).stderr
    exported = rig.swiftwater("--endpoints", store.endpoint, "export", "--consistency", "local", status=0).stdout
    assert json.loads(exported) == {"key": "app/a", "value": {"data": "1"}}
    assert store.tool("du")["keys"] == 1

"""Quotas for prefixes, through the command line and both APIs."""

import json
import re

import grpc
import httpx
import pytest
from etcd import rpc_pb2 as rpc
from expect import equal, eventually
from members import Daemon
from rig import free_address
from sized import Sized, fill

pytestmark = pytest.mark.suite(seconds=20, io_threads=2)


@pytest.mark.main_path
def test_a_full_prefix_refuses_writes_before_the_log_and_affects_nothing_else():
    with Sized() as cluster:
        cluster.cli("quota", "set", "/t/", "--each", "--keys", "10", "--bytes", "1Mi", at=cluster.followers())
        fill(cluster.stores[0], b"t/a/", 10)
        before = cluster.leader().status().last_log_index
        create = rpc.TxnRequest(compare=[{"key": b"/t/a/x", "target": "MOD", "mod_revision": 0}],
                                success=[{"request_put": {"key": b"/t/a/x"}}])
        for store in cluster.stores * 20:
            with pytest.raises(grpc.RpcError, match=r"quota of prefix .*/t/a/.*10 keys"):
                store.kv.Txn(create, timeout=60)
        assert cluster.leader().status().last_log_index < before + 10
        for store, endpoint in zip(cluster.stores, cluster.endpoints, strict=True):
            with pytest.raises(grpc.RpcError, match=r"/t/b/.*1048576 bytes") as refusal:
                store.put_all([b"t/b/1", b"t/b/2"], bytes(600_000))
            equal(refusal.value.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
            store.put(b"t/b/small")
            equal(list(store.maintenance.Alarm(rpc.AlarmRequest(), timeout=60).alarms), [])
            equal([httpx.get(f"http://{endpoint}/{path}", timeout=60).status_code for path in ("health", "readyz")], [200, 200])
        assert "/t/a/" in cluster.try_cli("set", "/t/a/x", "v", status=2).stderr
        assert "10 of 10" in cluster.cli("du", "/t/") and "QUOTA ON" not in cluster.cli("du", "/other/")
        metrics = httpx.get(f"http://{cluster.leader().endpoint}/metrics", timeout=60).text
        assert 'swiftwater_prefix_quota_used{prefix="/t/",resource="keys"} 10\n' in metrics and "/t/a/" not in metrics
        cluster.cli("del", "/t/a/0000000")
        cluster.cli("set", "/t/a/x", "v")
        cluster.cli("quota", "remove", "/t", status=1)
        cluster.cli("quota", "remove", "/t/")
        cluster.cli("set", "/t/a/y", "v")
        equal(cluster.json("quota", "list"), {"quotas": []})


@pytest.mark.parametrize("words, message", [
    ("", "expected set PREFIX"), ("set a/", "needs --bytes, --keys or --requests"), ("set a/ --bytes 1.5XB", "invalid size"),
    ("set a/ --keys -1", "at least 0"), ("set a/* --keys 1", "not a pattern"), ("remove a/ --keys 1", "are for quota set"),
    ("set a/ --requests 0", "at least 1"), ("set a/ --bytes 9999TiB", "must be from 0")])
def test_mistakes_are_usage_errors(rig, words, message):
    assert message in rig.swiftwater("--endpoints", free_address(), "quota", *words.split(), status=64).stderr


@pytest.mark.parametrize("source", ["backup", "etcd.db", "archive", "directory"])
def test_every_copy_keeps_the_rules_and_the_keys_over_them(rig, source):
    url = (rig.directory / "archive").as_uri()
    with Sized(1, ["--archive", url, "--archive-interval", "100ms"]) as cluster:
        fill(cluster.stores[0], b"a/", 5)
        cluster.cli("quota", "set", "/a/", "--keys", "2")
        revision, rules = cluster.stores[0].put(b"last"), cluster.json("quota", "list")
        cluster.cli("backup", "backup")
        parts = cluster.stores[0].maintenance.Snapshot(rpc.SnapshotRequest(), timeout=60)
        (cluster.directory / "etcd.db").write_bytes(b"".join(part.blob for part in parts))
        eventually(lambda: cluster[0].status().archive.revision >= revision, "the archive has it")
        cluster.stop()
        restored = Daemon(cluster, "restored")
        cluster.swiftwater("restore", {"archive": url, "directory": cluster[0].data}.get(source, source), "--name", restored.name,
                           "--data-dir", restored.data, "--advertise", restored.endpoint, status=0)
        restored.start().wait_until_ready()
        equal(cluster.json("quota", "list", at=[restored]), rules)
        cluster.cli("set", "/a/more", "v", at=[restored], status=2)


@pytest.mark.cluster(members=1)
def test_a_user_cannot_change_rules_or_see_those_of_other_keys(cluster):
    def prefixes(address, user=None):
        headers = {"Authorization": cluster.cli("login", user, "--print", input="secret\n").strip()} if user else {}
        return re.findall(r'quota_used{prefix="(.*?)"', httpx.get(f"http://{address}/metrics", headers=headers, timeout=60).text)
    for name in ("root", "bob"):
        cluster.cli("user", "add", name, input="secret\n")
    for words in ["role add own", "role grant own readwrite bob/ --prefix", "user grant bob own", "user grant root root",
                  "quota set bob/ --keys 1", "quota set eve/ --keys 1", "auth enable"]:
        cluster.cli(*words.split())
    cluster.cli_flags = ["--user", "bob:secret"]
    equal([rule["prefix"] for rule in cluster.json("quota", "list")["quotas"]], ["bob/"])
    for words in ["quota set bob/ --keys 9", "quota remove bob/", "du eve/"]:
        assert "permission denied" in cluster.try_cli(*words.split(), status=2).stderr
    cluster.cli_flags, member, monitoring = [], cluster[0], free_address()
    assert [prefixes(member.endpoint, user) for user in ("bob", "root")] == [["bob/"], ["bob/", "eve/"]]
    member.stop()
    member.flags += ["--public-metrics", "--listen-metrics", f"http://{monitoring}"]
    member.start().wait_until_ready()
    assert [prefixes(member.endpoint), prefixes(monitoring)] == [[], ["bob/", "eve/"]]


def test_du_sends_any_number_of_rows_and_no_values():
    with Sized(1) as cluster:
        fill(cluster.stores[0], b"a/", 20_000, size=500)
        equal([row["name"] for row in cluster.json("du", "/a/", "--limit", "0")["entries"]], [f"/a/{n:07}" for n in range(20_000)])
        assert cluster.json("top", "--window", "15m")["total"]["bytes_out"] < 20_000 * 50


@pytest.mark.cluster(members=1)
@pytest.mark.parametrize("rule, keys, status", [
    ("t/ --keys 3", "t/a/1 t/a/2 t/a/3", 0), ("t/ --keys 3", "t/a/3 t/a/3 u", 0), ("t/ --keys 3", "t/a/3 t/b/1", 2),
    ("t/ --each --keys 2", "t/a/1 t/b/1 t/b/2", 0), ("t/ --each --keys 2", "t/b/1 t/a/3", 2),
    ("t/ --bytes 100", "t/a/1 t/a/2", 0), ("t/ --bytes 100", "t/a/3", 2)])
def test_a_dry_run_foresees_what_a_quota_does_to_an_import(cluster, rule, keys, status):
    cluster.cli(input=f"set t/a/1 {'x' * 1000}\nset t/a/2 {'x' * 1000}\nquota set {rule}")
    records = "".join(json.dumps({"key": key, "value": "y" * 1010}) + "\n" for key in keys.split())
    for words in ["--dry-run"], []:
        cluster.cli("import", "--file", "-", *words, input=records, status=status)

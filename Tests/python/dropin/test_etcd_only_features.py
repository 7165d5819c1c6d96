"""Settings for features that only etcd has: a switch accepts them, unless it would lose data or lock clients out."""

import json
import re
import shutil
import time

import httpx
import pytest
from etcd_rig import http_get
from expect import eventually
from switch_steps import FLAGS, put, refusal, value

pytestmark = pytest.mark.suite(seconds=40)
V2 = {"ETCD_ENABLE_V2": "true"}


def dry_run(member, *words, status):
    flags = [f"--{name}={value}" for name, value in member.flags.items() if value is not None]
    return member.rig.run(member.rig.link, *flags, *(words or ["--dry-run"]), env=member.env, status=status).stdout


def on_etcd(etcd, flags=None, env=None):
    member = etcd.member(flags=FLAGS | (flags or {}))
    member.env = dict(env or {})
    put(member.start(real=True), "before")
    return member


def v2(member, method, path, **data):
    return httpx.request(method, f"{member.client_url}/v2/keys{path}", params=data, timeout=60)


def assert_refused_untouched(member, reason):
    member.kill()
    before = {path: path.read_bytes() for name in ("snap", "wal") for path in member.data.glob(f"member/{name}/*")}
    assert reason in dry_run(member, status=1) and reason in refusal(member)
    assert all(path.read_bytes() == content for path, content in before.items())


@pytest.mark.main_path
def test_the_v2_switch_is_accepted_without_v2_keys(etcd):
    member = on_etcd(etcd, env=V2)
    assert "there are no v2 keys" in dry_run(member, status=0)
    member.ctl("snapshot", "save", "saved.db")
    member.stop()
    assert value(member.start()) == "before" and re.search(r'"level":"warn".*ETCD_ENABLE_V2 is ignored', member.log())
    member.flags["data-dir"] = "elsewhere"
    assert "not checked: v2 keys" in dry_run(member, "--dry-run-from=saved.db", status=0)


@pytest.mark.parametrize("place, flags", [("log", {}), ("snapshot", {"snapshot-count": 5})])
def test_v2_keys_stop_a_switch_until_they_are_gone(etcd, place, flags):
    member = on_etcd(etcd, flags, V2)
    for path in *(f"/network/subnet{number}" for number in range(70)), "/network/_hidden", "/single", "/compared":
        v2(member, "PUT", path, value="1").raise_for_status()
    v2(member, "POST", "/queue", value="1").raise_for_status()
    v2(member, "PUT", "/empty", dir="true").raise_for_status()
    v2(member, "PUT", "/brief", value="1", ttl=1).raise_for_status()
    for number in range(12):
        put(member, "before", key=f"filler{number}")
    failed = [v2(member, "PUT", "/absent", value="1", prevExist="true"), v2(member, "DELETE", "/compared", prevValue="2"),
              v2(member, "DELETE", "/network", dir="true")]
    assert not any(each.is_success for each in failed) and any(member.data.glob("member/snap/*.snap")) == (place == "snapshot")
    eventually(lambda: v2(member, "GET", "/brief", quorum="true").status_code == 404, "the key expires")
    assert 'v2 keys (74, such as "/compared")' in dry_run(member, status=1)
    assert_refused_untouched(member, "ETCD_ENABLE_V2 is on, and etcd has v2 keys")

    member.flags.pop("snapshot-count", None)
    member.start(real=True)
    for path, options in ("/network", {"recursive": "true"}), ("/queue", {"recursive": "true"}), ("/compared", {"prevValue": "1"}):
        v2(member, "DELETE", path, **options).raise_for_status()
    assert '(1, such as "/single")' in dry_run(member, status=1)
    v2(member, "DELETE", "/single").raise_for_status()
    member.kill()
    assert value(member.start()) == "before"


def test_no_v2_key_is_overlooked(etcd):
    """Each story leaves one key, which outlives an earlier TTL or a deletion that failed."""
    member = on_etcd(etcd, env=V2)

    def ask(method, path, **data):
        return v2(member, method, path, **data).raise_for_status().json()["node"]
    # An in-order key beside one that expires, and one that is renewed under its name.
    ask("PUT", "/busy", value="1"), ask("POST", "/queue", value="kept"), ask("DELETE", "/busy"), ask("POST", "/queue", value="brief", ttl=1)
    ask("PUT", ask("POST", "/renewed", value="1", ttl=3)["key"], refresh="true", prevExist="true", ttl=600)
    # A key that is created again after a deletion whose success the log does not show.
    ask("DELETE", "/again", prevIndex=ask("PUT", "/again", value="1", ttl=3)["modifiedIndex"])
    ask("PUT", "/again", value="2", prevExist="false")
    # A swap that failed, and then a deletion that expects its value.
    ask("PUT", "/swapped", value="1")
    assert not v2(member, "PUT", "/swapped", value="2", prevIndex=1).is_success
    assert not v2(member, "DELETE", "/swapped", prevValue="2").is_success
    # Names that differ only in their Unicode form.
    ask("PUT", "/\u00e9", value="1"), ask("PUT", "/e\u0301", value="1"), ask("DELETE", "/e\u0301")
    # A key that is renewed in the second in which it would expire. A busy machine may come too late, and leaves the key anyway.
    time.sleep(1.85 - time.time() % 1)
    ask("PUT", "/leader", value="me", ttl=3)
    time.sleep(2.75)
    if not v2(member, "PUT", "/leader", value="me", ttl=600, prevValue="me").is_success:
        ask("PUT", "/leader", value="me")
    ask("PUT", "/last", value="1", ttl=1)
    eventually(lambda: v2(member, "GET", "/last", quorum="true").status_code == 404, "the short TTLs have run out")
    member.stop()
    assert 'v2 keys (6, such as "/again")' in dry_run(member, status=1)


def test_the_refusal_names_a_way_out_for_keys_whose_deletion_is_uncertain(etcd):
    member = on_etcd(etcd, env=V2)
    v2(member, "DELETE", v2(member, "POST", "/queue", value="job").json()["node"]["key"]).raise_for_status()
    assert_refused_untouched(member, "Move their clients to v3, then turn this off")
    member.env = {}
    assert value(member.start()) == "before"


def test_v2_keys_that_nobody_is_served_are_dropped(etcd):
    member = on_etcd(etcd, env=V2)
    v2(member, "PUT", "/old", value="1").raise_for_status()
    member.stop()
    (etcd.directory / "etcd.yml").write_text(json.dumps({"data-dir": str(member.data), "enable-v2": True}))
    assert "has v2 keys" in etcd.run(etcd.link, "--config-file=etcd.yml", "--dry-run", status=1).stdout
    member.env = {"ETCD_ENABLE_V2": "false"}
    assert value(member.start()) == "before"


def test_v2_clients_that_are_served_from_v3_keys_stop_a_switch(etcd):
    assert_refused_untouched(on_etcd(etcd, {"experimental-enable-v2v3": "/v2"}, V2), "--experimental-enable-v2v3 serves v2 clients")


@pytest.mark.parametrize("keys, passwordless, is_on, reason", [
    ("pub", False, True, "--auth-token has a pub-key and no priv-key"), ("pub", True, False, None),
    ("pub priv", True, True, "the user 'app' has no password"), ("pub priv", False, True, None), ("", True, True, None)])
def test_tokens_of_an_outside_issuer_stop_a_switch(etcd, keys, passwordless, is_on, reason):
    member = on_etcd(etcd)
    member.ctl("user", "add", "root:secret")
    member.ctl("user", "grant-role", "root", "root")
    member.ctl("user", "add", *(["app", "--no-password"] if passwordless else ["app:secret"]))
    if is_on:
        member.ctl("auth", "enable")
        member.ctl_flags = ["--user=root:secret"]
    member.stop()
    member.flags["auth-token"] = ",".join(["jwt", "ttl=10m", *(f"{kind}-key=issuer.{kind}" for kind in keys.split())])
    if reason:
        assert_refused_untouched(member, reason)
        kept = member.flags.pop("auth-token")
        member.start().ctl("snapshot", "save", "own.db")
        member.stop()
        # A member that has switched keeps starting, and restores its own snapshots.
        member.flags["auth-token"] = kept
        assert value(member.start()) == "before" and member.stop() == 0
        etcd.restore("own.db", [member])
    else:
        dry_run(member, status=0)
    assert value(member.start()) == "before"
    assert bool(re.search(r'"level":"warn".*outside issuer', member.log())) == (keys == "pub")


@pytest.mark.parametrize("flags, refused", [
    ({"discovery-srv": "example.invalid", "initial-cluster": None}, "--discovery-srv is not supported"),
    ({"discovery": "https://example.invalid/token", "initial-cluster": None}, "--discovery is not supported"),
    ({"initial-cluster": "m1"}, "--initial-cluster")], ids=["srv", "token", "list"])
def test_settings_for_a_first_start_matter_only_without_data(etcd, flags, refused):
    member = on_etcd(etcd)
    member.stop()
    member.flags |= flags
    assert value(member.start(real=True)) == "before"
    dry_run(member, status=0)
    for _ in range(2):
        member.stop()
        assert value(member.start()) == "before"
    member.stop()
    shutil.rmtree(member.data / "member")
    assert refused in refusal(member)


def test_a_lost_feature_is_a_warning_that_names_the_alternative(etcd):
    lost = {"enable-log-rotation": "logrotate", "experimental-enable-distributed-tracing": "SWIFTWATER_TRACE_ENDPOINT",
            "enable-pprof": "swiftwater top", "memory-mlock": "swap"}
    member = etcd.member(flags=dict.fromkeys(lost, "true") | {"socket-reuse-port": "false", "bcrypt-cost": 10, "max-wals": 5}).start()
    warnings = [line["msg"] for line in map(json.loads, member.log().splitlines()) if line["level"] == "warn" and "ignored" in line["msg"]]
    assert len(warnings) == len(lost) and http_get(f"{member.client_url}/debug/pprof/")[0] == 404
    for flag, alternative in lost.items():
        assert any(text.startswith(f"--{flag} is ignored") and alternative in text for text in warnings), flag


def test_a_v2_snapshot_that_cannot_be_read_stops_a_switch(etcd):
    member = on_etcd(etcd, {"snapshot-count": 1}, V2)
    eventually(lambda: put(member, "before") or any(member.data.glob("member/snap/*.snap")), "etcd takes a snapshot")
    member.stop()
    for path in member.data.glob("member/snap/*.snap"):
        path.write_bytes(path.read_bytes()[:-9])
    assert_refused_untouched(member, "ETCD_ENABLE_V2 is on, and a switch might drop v2 keys")

"""A lost root password, and secrets that are replaced under running members."""

import os

import grpc
import pytest
from automatic_steps import AUTO, archive_to, put_and_archive, wait_for_votes, wipe
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as rpc_grpc
from etcd_rig import http_get
from expect import eventually
from rig import PATIENCE
from switch_steps import logs, put, released, value

pytestmark = pytest.mark.suite(seconds=40)


def test_a_reset_acts_once_for_each_value_and_needs_no_finalized_upgrade(etcd):
    member = released(etcd, "founded").start()
    for words in ("user add root:lost", "user grant-role root root", "auth enable"):
        member.ctl(*words.split())
    with grpc.insecure_channel(member.endpoint) as channel:
        token = rpc_grpc.AuthStub(channel).Authenticate(rpc.AuthenticateRequest(name="root", password="lost"), timeout=PATIENCE).token
    for tag, password, phrase in [("1", "first", "reset root's"), ("2", "second", "reset root's"), ("1", "first", "keeps it")]:
        member.stop()
        (etcd.directory / "password").write_text(password)
        member.env = {"SWIFTWATER_ROOT_PASSWORD_FILE": "password", "SWIFTWATER_RESET_ROOT_PASSWORD": tag}
        logs(member.start(), phrase)
    assert [each for each in ("lost", "first", "second") if member.try_ctl(f"--user=root:{each}", "get", "k").returncode == 0] == ["second"]
    with grpc.insecure_channel(member.endpoint) as channel, pytest.raises(grpc.RpcError, match="invalid auth token"):
        rpc_grpc.KVStub(channel).Range(rpc.RangeRequest(key=b"k"), metadata=[("token", token)], timeout=PATIENCE)


def test_members_get_a_new_peer_secret_one_by_one_and_the_old_one_expires(etcd):
    early, late = members = etcd.founders(2, peer_scheme="https")

    def give(member, secret):
        (etcd.directory / f"{member.name}.secret").write_text(secret)
        member.env = {"SWIFTWATER_PEER_SECRET_FILE": f"{member.name}.secret"}
    for member in members:
        give(member, "a" * 32)
    etcd.start(members)
    give(early, "short")
    logs(early, "keeping the old one")
    give(early, "b" * 32)
    logs(early, "loaded new certificates")
    early.kill()
    put(early.start(), "v")
    assert value(late) == "v" and "rejected" not in early.log() + late.log()

    late.kill()
    give(late, "b" * 32)
    assert value(late.start()) == "v"
    late.kill()
    (bridge,) = early.data.glob("fixtures/*/bridge-cert.pem")
    os.utime(bridge, (0, bridge.stat().st_mtime - 15 * 60))
    give(late, "a" * 32)

    def is_refused():
        late.kill()
        late.start(wait=False)
        eventually(lambda: "unknown ca" in late.log() or http_get(f"{late.client_url}/readyz")[0] == 200, "it joins or is refused")
        return "unknown ca" in late.log()
    eventually(is_refused, "the old secret is refused")


def test_a_restore_survives_a_leader_that_gets_the_new_archive_key_late(etcd):
    members, archive = etcd.founders(2, AUTO), etcd.directory / "archive"
    archive.mkdir()
    archive_to(etcd, members, True)
    for member in members:
        (etcd.directory / f"{member.name}.key").write_text("ab" * 32)
        member.env["SWIFTWATER_ARCHIVE_KEY_FILE"] = f"{member.name}.key"
    etcd.start(members)
    for member in members:
        etcd.swiftwater("--endpoints", member.endpoint, "--timeout=30s", "transfer-leadership", member.name, status=0)
        put_and_archive(member, "k", member.name)
        (etcd.directory / f"{member.name}.key").write_text("cd" * 32)
        logs(member, "older points need it")
        revision = str(member.json("get", "k")["header"]["revision"])

        def holders(revision=revision):
            return {path.parent.parent for path in archive.glob("*/*/0*") if path.name.split("-")[4:5] == [revision]}
        eventually(lambda: len(holders()) == 2, "the write is under both keys")
    etcd.swiftwater("restore", archive.as_uri(), "--archive-key-file=m1.key", "--data-dir=by-hand", status=0)
    wipe(*members)
    wait_for_votes(members)
    assert value(members[0]) == "m2"

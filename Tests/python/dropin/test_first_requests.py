"""Requests that arrive before a member is ready, and the root password that must be in force by then."""

import contextlib
import http.client
import json
import time

import grpc
import pytest
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as rpc_grpc
from etcd_rig import ETCD_BIN, http_get, initial_cluster
from expect import eventually
from rig import PATIENCE


def start_alone(member):
    member.start(wait=False)
    eventually(lambda: http_get(f"{member.client_url}/livez")[0] == 200, "the member listens")
    return grpc.insecure_channel(member.endpoint)


def post(member, route, body):
    connection = http.client.HTTPConnection(member.endpoint, timeout=PATIENCE)
    connection.request("POST", route, json.dumps(body))
    return connection


@pytest.mark.parametrize("threads", [0, 2])
def test_requests_wait_for_the_cluster_within_their_deadlines(etcd, threads):
    first, second = etcd.founders(2)
    first.env = {"SWIFTWATER_IO_THREADS": threads}
    with start_alone(first) as channel:
        kv = rpc_grpc.KVStub(channel)
        puts = [kv.Put.future(rpc.PutRequest(key=b"%d" % size, value=b"v" * size), timeout=PATIENCE) for size in (1, 1_400_000)]
        request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"1", start_revision=1))
        watch = rpc_grpc.WatchStub(channel).Watch(iter([request]), timeout=PATIENCE)
        over_json = post(first, "/v3/kv/put", {"key": "anNvbg=="})
        post(first, "/v3/kv/put", {"key": "Z29uZQ=="}).close()
        go = etcd.spawn("etcdctl", ETCD_BIN / "etcdctl", f"--endpoints={first.client_url}", "--command-timeout=60s", "put", "go", "v")
        with pytest.raises(grpc.RpcError):
            kv.Put(rpc.PutRequest(key=b"late"), timeout=3)
        assert not any(put.done() for put in puts) and http_get(f"{first.client_url}/readyz")[0] == 503
        second.start()
        assert all(put.result().header.revision for put in puts) and over_json.getresponse().status == 200 and go.wait_for_exit() == 0
        assert next(watch).created and next(watch).events[0].kv.value == b"v"
    assert first.ctl("get", "", "--prefix", "--keys-only").split() == ["1", "1400000", "go", "json"]


def test_rescue_needs_no_quorum_while_writes_wait(etcd):
    first, second = etcd.cluster(2)
    first.ctl("put", "k", "v")
    first.ctl("put", "later", "v")
    second.stop()
    first.stop()
    with start_alone(first) as channel:
        put = rpc_grpc.KVStub(channel).Put.future(rpc.PutRequest(key=b"held"), timeout=PATIENCE)
        assert first.ctl("get", "k", "--consistency=s") == "k\nv\n" and not first.status().get("leader")
        first.ctl("snapshot", "save", "rescued.db")
        assert http_get(f"{first.client_url}/metrics")[0] == 200
        with pytest.raises(grpc.FutureTimeoutError):
            put.result(timeout=4)
        second.start()
        assert put.result().header.revision


def test_the_whole_server_stays_serving_without_a_quorum(etcd):
    first, second = etcd.cluster(2, failover=True)
    with grpc.insecure_channel(first.endpoint) as channel:
        def is_serving(service):
            return channel.unary_unary("/grpc.health.v1.Health/Check")(bytes([10, len(service)]) + service, timeout=PATIENCE) == b"\x08\x01"
        eventually(lambda: is_serving(b"swiftwater.v1.KV"), "the member is ready")
        second.kill()
        eventually(lambda: not is_serving(b"swiftwater.v1.KV"), "the store reports the lost quorum")
        assert is_serving(b"")


def test_health_and_status_wait_for_the_first_election_and_then_tell_the_truth(etcd):
    def check(channel):
        health, status = channel.unary_unary("/grpc.health.v1.Health/Check"), rpc_grpc.MaintenanceStub(channel).Status
        return health.future(b"", timeout=PATIENCE), status.future(rpc.StatusRequest(), timeout=PATIENCE)

    first, second = etcd.cluster(2, {"heartbeat-interval": 50, "election-timeout": 500})
    second.stop()
    first.stop()
    with start_alone(first) as channel:
        asked = time.monotonic()
        calls, waits = check(channel), []
        for call in calls:
            call.add_done_callback(lambda _: waits.append(time.monotonic() - asked))
        eventually(lambda: len(waits) == 2, "both are answered")
        assert min(waits) > 4 and calls[0].result() == b"\x08\x02" and calls[1].result().errors == ["etcdserver: no leader"]

    def answers_that_the_election_released():
        """None if the election outlasted the wait, as it may on a busy machine."""
        first.stop()
        second.kill()
        with start_alone(first) as channel:
            asked, calls = time.monotonic(), check(channel)
            second.start(wait=False)
            answers = [call.result() for call in calls]
            return answers if time.monotonic() - asked < 4 else None
    serving, report = eventually(answers_that_the_election_released, "an election ends the wait", 3 * PATIENCE)
    assert serving == b"\x08\x01" and report.leader and not report.errors


def test_a_joining_member_never_reports_a_partial_store_as_sound(etcd):
    first, joining = etcd.member().start(), etcd.member("m2")
    with grpc.insecure_channel(first.endpoint) as channel:
        for number in range(30):
            last = rpc_grpc.KVStub(channel).Put(rpc.PutRequest(key=b"%d" % number, value=bytes(1_000_000)), timeout=PATIENCE)
    first.ctl("member", "add", "m2", f"--peer-urls={joining.peer_url}")
    joining.flags |= {"initial-cluster": initial_cluster([first, joining]), "initial-cluster-state": "existing"}
    with start_alone(joining) as channel:
        def sound_report():
            with contextlib.suppress(grpc.RpcError):
                report = rpc_grpc.MaintenanceStub(channel).Status(rpc.StatusRequest(), timeout=0.1)
                return not report.errors and report
        assert eventually(sound_report, "it lists no error", pause=0).header.revision == last.header.revision


def test_the_go_client_moves_on_to_a_ready_member(etcd):
    ready, waiting = etcd.member("ready").start(), etcd.founders(2)[0]
    start_alone(waiting).close()
    for _ in range(6):
        ready.ctl(f"--endpoints={waiting.client_url}", "put", "k", "v")
    assert ready.json("get", "k")["kvs"][0]["version"] == 6


def test_no_client_is_served_before_the_root_password(etcd):
    members = etcd.founders(3)
    (etcd.directory / "password").write_bytes("\ufeffpä ss\r\n".encode())
    for member in members:
        member.env = {"SWIFTWATER_ROOT_PASSWORD_FILE": "password"}
    with start_alone(members[0]) as channel:
        early = rpc_grpc.KVStub(channel).Put.future(rpc.PutRequest(key=b"early"), timeout=PATIENCE)
        for member in members[1:]:
            member.start(wait=False)

        def native_status():
            status = http_get(f"{members[0].client_url}/keys/early")[0]
            return status != 503 and status
        assert eventually(native_status, "the native API answers", pause=0.005) == 401
        assert "user name is empty" in early.exception().details()
    assert members[1].ctl("--user=root:pä ss", "get", "early") == ""


def test_the_file_sets_the_password_only_while_authentication_is_off(etcd):
    member = etcd.member().start()
    member.ctl("user", "add", "root:planted")
    member.env = {"SWIFTWATER_ROOT_PASSWORD_FILE": "password"}
    for password in ("first", "second"):
        member.stop()
        (etcd.directory / "password").write_text(password)
        member.start()
        assert [member.try_ctl(f"--user=root:{tried}", "get", "k").returncode == 0 for tried in ("planted", "first", "second")] == [0, 1, 0]
    eventually(lambda: "root has another password" in member.log(), "a warning")


@pytest.mark.parametrize(("content", "problem"), [
    (None, "No such file"), (b"\n", "1 to 72 bytes"), (b"x" * 73, "1 to 72 bytes"), ("secret".encode("utf-16-le"), "UTF-8")])
def test_an_unusable_password_file_prevents_the_start(etcd, content, problem):
    if content:
        (etcd.directory / "password").write_bytes(content)
    done = etcd.run(*etcd.member().command(), "--check-config", env={"SWIFTWATER_ROOT_PASSWORD_FILE": "password"}, status=1)
    assert problem in done.stderr

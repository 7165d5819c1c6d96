"""Networks that change bytes, lead to the wrong member, lose large packets, or drop idle connections."""

import contextlib
import json
import pathlib
import select
import socket
import socketserver
import threading
import urllib.request

import pytest
from etcd_rig import leader
from expect import eventually

pytestmark = pytest.mark.suite(seconds=35, io_threads=(0, 2))


def listen_behind_relay(etcd, member, change=bytes, stalls=lambda data: False):
    """Returns the relay. New connections go to its `port`. One that `stalls` carries nothing more to the member."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", server.port)) as far:
                other = {far: self.request, self.request: far}
                is_stalled = False
                while data := (source := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                    is_stalled = is_stalled or (source is self.request and stalls(data))
                    if source is far or not is_stalled:
                        other[source].sendall(change(data))

    class Server(socketserver.ThreadingTCPServer):
        daemon_threads = allow_reuse_address = True

    port = etcd.port()
    member.flags["listen-peer-urls"] = f"http://127.0.0.1:{port}"
    server = etcd.enter_context(Server(("127.0.0.1", int(member.peer_url.rpartition(":")[2])), Relay))
    server.port = port
    threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
    etcd.callback(server.shutdown)
    return server


@pytest.mark.main_path
def test_members_whose_addresses_lead_to_each_other_recover_with_the_names(etcd):
    members = etcd.founders(3)
    relays = [listen_behind_relay(etcd, member) for member in members]
    ports = [relay.port for relay in relays]
    etcd.start(members)[0].ctl("put", "k", "before")
    for member in members:
        member.stop()
    for relay, port in zip(relays, ports[1:] + ports[:1], strict=True):
        relay.port = port
    for member in members:
        member.start(wait=False)
    eventually(lambda: all("answers at its address" in member.log() for member in members), "the logs say who answered")
    for relay, port in zip(relays, ports, strict=True):
        relay.port = port
    for member in members:
        eventually(lambda member=member: member.try_ctl("get", "k").stdout == "k\nbefore\n", "the member serves")
        assert "replaced" not in member.log() and "force-new-cluster" not in member.log()


def test_a_forwarded_change_is_not_carried_out_by_another_cluster(etcd):
    members = etcd.founders(3)
    relays = [listen_behind_relay(etcd, member) for member in members]
    head = leader(etcd.start(members))
    foreign = etcd.member("foreign")
    foreign.flags |= {"name": head.name, "initial-cluster": f"{head.name}={foreign.peer_url}"}
    foreign.start()
    relays[members.index(head)].port = int(foreign.peer_url.rpartition(":")[2])
    follower = members[members.index(head) - 1]
    done = etcd.swiftwater("--endpoints", follower.endpoint, "--timeout=2s", "set-member", head.name, "--priority", "5")
    assert "PRIORITY" not in etcd.swiftwater("--endpoints", foreign.endpoint, "members", status=0).stdout
    assert done.returncode != 0 or "PRIORITY" in etcd.swiftwater("--endpoints", head.endpoint, "members", status=0).stdout


def test_a_leader_that_large_writes_do_not_reach_hands_over(etcd):
    members, lossy = etcd.founders(3), []
    for member in members:
        listen_behind_relay(etcd, member, stalls=lambda data, member=member: member in lossy and len(data) > 3000)
    head = leader(etcd.start(members))
    writer, bystander = (member for member in members if member is not head)
    lossy.append(head)
    eventually(lambda: writer.try_ctl("--command-timeout=2s", "put", "k", "v" * 4000).returncode == 0, "a large write succeeds")
    assert leader([writer, bystander]) is not head
    assert f"large messages to {head.name} are lost" in bystander.log()
    status = etcd.swiftwater("--endpoints", writer.endpoint, "status")
    assert f"the link from {writer.name} to {head.name} loses large messages" in status.stdout


@pytest.mark.parametrize("hit", ["entry", "forwarded write", "its response"])
def test_a_flipped_bit_between_members_changes_no_value(etcd, hit):
    def flip(data):
        return data.replace(b"=1000", b"=9000") if b"=1000" in data and flips.acquire(False) else data
    members, flips = etcd.founders(3), threading.Semaphore(0)
    for member in members:
        listen_behind_relay(etcd, member, flip)
    head = leader(etcd.start(members))
    writer = head if hit == "entry" else members[members.index(head) - 1]
    before, after = ("a=1000", "a=0") if hit == "its response" else ("a=0", "a=1000")
    head.ctl("put", "k", before)
    assert [member.ctl("get", "k") for member in members] == [f"k\n{before}\n"] * 3
    flips.release()
    assert "9000" not in writer.try_ctl("put", "k", after, "--prev-kv").stdout
    eventually(lambda: any("a checksum does not match" in member.log() for member in members), "the flip is logged")
    assert {member.ctl("get", "k") for member in members} <= {f"k\n{before}\n", f"k\n{after}\n"}
    eventually(lambda: writer.try_ctl("put", "k", "again").returncode == 0, "writes go on")


def test_an_idle_json_watch_gets_keep_alives_within_half_a_minute(etcd):
    def timers():
        rows = (line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:])
        return [int(row[5][3:], 16) / 100 for row in rows if row[1].endswith(f":{port:04X}") and row[5].startswith("02:")]
    member = etcd.member().start()
    port, request = int(member.endpoint.rpartition(":")[2]), json.dumps({"create_request": {"key": "aw=="}}).encode()
    with urllib.request.urlopen(f"{member.client_url}/v3/watch", request, timeout=30) as watch:
        assert json.loads(watch.readline())["result"]["created"]
        assert max(eventually(timers, "the kernel's keep-alive timer runs")) <= 30

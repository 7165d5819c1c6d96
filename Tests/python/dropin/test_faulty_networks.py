"""Networks that change bytes, or drop idle connections."""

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

pytestmark = pytest.mark.suite(seconds=10, io_threads=(0, 2))


def listen_behind_relay(etcd, member, change):
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as far:
                other = {far: self.request, self.request: far}
                while data := (source := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                    other[source].sendall(change(data))

    class Server(socketserver.ThreadingTCPServer):
        daemon_threads = allow_reuse_address = True

    port = etcd.port()
    member.flags["listen-peer-urls"] = f"http://127.0.0.1:{port}"
    server = etcd.enter_context(Server(("127.0.0.1", int(member.peer_url.rpartition(":")[2])), Relay))
    threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
    etcd.callback(server.shutdown)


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

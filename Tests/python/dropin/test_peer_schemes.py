"""However a member learns of an https:// peer, it never dials it in plain text. Peers can move to https one at a time."""

import socket

import pytest
from expect import eventually
from installer_pki import authority

HANDSHAKE = b"\x16"


class Peer:
    """Records how connections begin, and hangs up."""

    def __init__(self, port):
        self.url = f"https://127.0.0.1:{port}"
        self.listener = socket.create_server(("127.0.0.1", port))
        self.listener.settimeout(30)

    def first_bytes(self, connections=4):
        seen = []
        while len(seen) < connections:
            with self.listener.accept()[0] as connection:
                seen += connection.recv(1)
        return bytes(set(seen))


@pytest.fixture
def peer(etcd):
    made = Peer(etcd.port())
    with made.listener:
        yield made


@pytest.mark.parametrize("state", ["new", "existing"])
def test_a_listed_peer(etcd, peer, state):
    member = etcd.member(flags={"initial-cluster-state": state})
    member.flags["initial-cluster"] += f",m2={peer.url}"
    member.start(wait=False)
    assert peer.first_bytes() == HANDSHAKE


def test_a_peer_that_moved(etcd, peer):
    first, _, moved = etcd.cluster(3)
    eventually(lambda: all(each.get("name") for each in first.json("member", "list")["members"]), "all members are listed")
    listed = f"{moved.status()['header']['member_id']:x}"
    moved.stop()
    eventually(lambda: first.try_ctl("member", "update", listed, f"--peer-urls={peer.url}").returncode == 0, "the member is moved")
    assert peer.first_bytes(8) == HANDSHAKE


@pytest.mark.parametrize("flags", [
    "--listen-peer http://{own} --listen-client unix://client --join {peer}",
    "--listen-peer http://{own} --listen-client unix://client --initial-cluster n1={own},n2={peer}",
    "--listen {own} --bootstrap majority --initial-peer-urls n1=http://{own},n2={peer}",
    "--listen {own} --ca ca.crt --cert n1.crt --key n1.key --insecure --join {peer}"])
def test_a_peer_in_native_flags(etcd, peer, flags):
    authority(etcd.directory).issue("n1")
    etcd.spawn("n1", etcd.binaries / "swiftwaterd", *flags.format(own=f"127.0.0.1:{etcd.port()}", peer=peer.url).split())
    assert peer.first_bytes() == HANDSHAKE


def test_add_server_does_not_drop_the_scheme(etcd, peer):
    done = etcd.run(etcd.binaries / "swiftwater", "--endpoints", etcd.member().start().endpoint, "add-server", "n2", peer.url)
    assert done.returncode and "requires TLS" in done.stderr


def move_to_https(member, through):
    listed = f"{member.status()['header']['member_id']:x}"
    url = member.peer_url.replace("http:", "https:")
    eventually(lambda: through.try_ctl("member", "update", listed, f"--peer-urls={url}").returncode == 0, "the member is moved")
    member.stop()
    member.flags |= {"listen-peer-urls": url, "initial-advertise-peer-urls": url}


def test_peers_with_certificates_move_to_https_one_at_a_time(etcd):
    members = etcd.cluster(3, authority(etcd.directory).issue("peer").flags("peer-"))
    for place, member in enumerate(members):
        move_to_https(member, members[place - 1])
        member.start()
        for each in members:
            eventually(lambda each=each: each.try_ctl("put", "k", "v").returncode == 0, f"{each.name} writes")


def test_a_peer_that_moves_before_the_others_have_certificates_names_the_order(etcd):
    first, _, early = etcd.cluster(3)
    move_to_https(early, first)
    early.flags |= authority(etcd.directory).issue("peer").flags("peer-")
    early.start(wait=False)
    eventually(lambda: "first restart every member with its peer certificate" in early.log(), "the advice")

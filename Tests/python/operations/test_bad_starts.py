"""Starts swiftwaterd in every wrong way: the exit code that the manual names, and words that say what is wrong."""

import signal
import socket

import pytest
from member import Member
from members import Daemon
from rig import OWN_NETWORK, free_address

pytestmark = pytest.mark.suite(io_threads=2)

USAGE, DATA, BIND = 64, 65, 69


@pytest.fixture
def member(rig):
    """A member of its own that nothing else knows. It is not started yet."""
    return Daemon(rig, "x1")


@pytest.fixture
def with_data(member):
    """A killed member that has written to its data directory."""
    client = Member(member.start().wait_until_ready().endpoint)
    for number in range(30):
        client.set(b"key%d" % number, b"v" * 300)
    member.kill()
    return member


def refused(member, code, words, *flags):
    member.flags = list(flags)
    assert member.start().wait_for_exit() == code
    assert [word for word in words if word.lower() not in member.log().lower()] == []


def test_unknown_flag(member):
    refused(member, USAGE, ["--colour"], "--colour", "green")


@pytest.mark.parametrize("address", ["nonsense", "127.0.0.1", "127.0.0.1:99999", "127.0.0.1:-1", ":::1"])
def test_bad_listen_address(member, address):
    member.prefix, member.endpoint = OWN_NETWORK, address
    refused(member, USAGE, [address])


@pytest.mark.parametrize("founders", [
    "x", "x=", "=127.0.0.1:7401", "x=127.0.0.1", "x=127.0.0.1:7401,x=127.0.0.1:7402", "a=127.0.0.1:7401,b=127.0.0.1:7401"])
def test_bad_initial_cluster(member, founders):
    member.prefix = OWN_NETWORK
    refused(member, USAGE, [], "--initial-cluster", founders)


def test_not_named_in_its_own_cluster(member):
    refused(member, USAGE, ["x1"], "--initial-cluster", f"a={free_address()},b={free_address()}")


def tls(cert, key):
    return ["--cert", f"certs/{cert}.crt", "--key", f"certs/{key}.key", "--ca", "certs/ca.crt"]


def test_certificates_that_are_missing_or_do_not_fit(rig, member):
    for words in (["ca"], ["member", "a", "localhost"], ["member", "b", "localhost"]):
        rig.swiftwater("certs", *words, status=0)
    refused(member, USAGE, ["--cert, --key and --ca must be given together"], "--cert", "certs/a.crt")
    refused(member, USAGE, ["missing.crt"], *tls("missing", "a"))
    refused(member, USAGE, ["does not match", "b.key"], *tls("a", "b"))


def test_anothers_or_a_clients_certificate(rig, member):
    for words in (["ca"], ["member", "a", "localhost"], ["client", "b"]):
        rig.swiftwater("certs", *words, status=0)
    refused(member, USAGE, ["called 'x", "'a's"], *tls("a", "a"))
    refused(Daemon(rig, "b"), USAGE, ["may not be used by a server"], *tls("b", "b"))


def test_port_in_use(member):
    host, port = member.endpoint.split(":")
    with socket.create_server((host, int(port))):
        refused(member, BIND, [port])


@pytest.mark.parametrize(("endpoint", "flags"), [("0.0.0.0:7401", []), ("127.0.0.1:7401", ["--http", "[::]:8401"])], ids=["listen", "http"])
def test_open_to_other_machines_without_tls(member, endpoint, flags):
    member.prefix, member.endpoint = OWN_NETWORK, endpoint
    refused(member, USAGE, ["swiftwater certs ca", "swiftwater certs member x1", "--insecure"], *flags)


def test_address_of_another_machine(member):
    member.prefix, member.endpoint = OWN_NETWORK, "192.0.2.1:7401"
    refused(member, BIND, ["192.0.2.1"], "--insecure")


def test_another_members_directory(with_data):
    with_data.name = "somebody"
    refused(with_data, USAGE, ["somebody", "x1"])


def test_directory_in_use(rig, member):
    client = Member(member.start().wait_until_ready().endpoint)
    client.set(b"key", b"v")
    second = Daemon(rig, "second")
    second.name, second.data = member.name, member.data
    assert second.start().wait_for_exit() != 0 and member.data.name in second.log()
    client.set(b"key", b"still here")


def test_directory_that_cannot_be_made(rig, member):
    (rig.directory / "file").write_text("not a directory")
    member.data = rig.directory / "file/below"
    assert member.start().wait_for_exit() > 0 and "file" in member.log()


def log_of(member):
    """The file with the most data, and what has been written to it."""
    contents = {path: path.read_bytes().rstrip(b"\0") for path in member.data.rglob("*") if path.is_file()}
    return max(contents.items(), key=lambda pair: len(pair[1]))


def overwrite(file, offset, garbage):
    with file.open("r+b") as opened:
        opened.seek(offset)
        opened.write(garbage)


def test_damaged_record_in_the_middle_of_the_log(with_data):
    file, content = log_of(with_data)
    # Of a value: frames have room between them, where a changed byte is no damage.
    overwrite(file, content.index(b"vvvv", len(content) // 2), b"6")
    refused(with_data, DATA, [file.name])
    # It says the same the next time: nothing was cut.
    refused(with_data, DATA, [file.name])


def test_damaged_end_of_the_log(with_data):
    """The last frame was whole once and acknowledged: to cut it would be to forget."""
    file, content = log_of(with_data)
    overwrite(file, len(content) - 60, bytes(60))
    refused(with_data, DATA, [file.name])


def test_foreign_bytes_behind_the_log(with_data):
    """Nothing of ours writes there: in doubt, refuse."""
    file, content = log_of(with_data)
    overwrite(file, len(content) + 200, bytes(range(1, 101)))
    refused(with_data, DATA, [file.name])


@pytest.mark.parametrize("flag", ["--help", "--version"])
def test_help_and_version(rig, flag):
    assert rig.run(rig.binaries / "swiftwaterd", flag, status=0).stdout.strip()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT], ids=lambda number: number.name)
def test_a_signal_ends_it_with_0(member, number):
    Member(member.start().wait_until_ready().endpoint).set(b"key", b"v")
    assert member.stop(number) == 0

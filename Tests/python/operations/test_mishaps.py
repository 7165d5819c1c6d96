"""What an operator gets wrong, and how members take it: they say what is wrong, and once it is put right they go on."""

import concurrent.futures
import contextlib
import fcntl
import os
import socket
import threading
import time

import grpc
import pytest
from etcd_stores import ETCDCTL, PATIENT
from expect import eventually
from members import ELECTION_TIMEOUT, Daemon
from rig import PATIENCE, free_address

pytestmark = pytest.mark.suite(seconds=60)
F_SETPIPE_SZ = 1031
# Tests of failover pass this.
DEFAULT_TIMEOUT = ["--election-timeout", "500ms"]


class Operated(Daemon):
    """A member that is started with whatever a test says."""

    def restart(self, *flags, **options):
        if self.is_running:
            self.stop()
        self.flags = ["--election-timeout", ELECTION_TIMEOUT, *flags]
        self.start(**options)

    def says(self, *words):
        eventually(lambda: all(word in self.log() for word in words), f"{self.name} says {words}")

    def cli(self, *words, timeout="60s"):
        return [self.binaries / "swiftwater", "--endpoints", self.endpoint, "--timeout", timeout, *words]

    def answers(self, *words, **options):
        return self.rig.run(*self.cli(*words, **options), status=0).stdout.strip()


@pytest.fixture
def n1(rig):
    return Operated(rig, "n1")


@pytest.fixture
def n2(rig):
    return Operated(rig, "n2")


@pytest.fixture
def n3(rig):
    return Operated(rig, "n3")


def founders(*members):
    return ["--initial-cluster", ",".join(f"{member.name}={member.endpoint}" for member in members)]


def port(member):
    return int(member.endpoint.split(":")[1])


def etcdctl(*members):
    return [ETCDCTL, *PATIENT, "--endpoints", ",".join(member.endpoint for member in members)]


def delay_syncs(member, delay):
    tracer = member.rig.spawn(f"strace-{member.name}", "strace", "-f", "-o", "/dev/null", f"-p{member.pid}",
                              "-e", f"inject=fdatasync,fsync:delay_enter={delay}")
    eventually(lambda: "attached" in tracer.log(), "strace attaches")


def test_members_with_different_addresses_for_one_say_so_and_a_corrected_restart_works(n1, n2, n3):
    flag, right = founders(n1, n2, n3)
    n1.restart(flag, right.replace("127.0.0.1", "localhost", 1))
    n2.restart(*founders(n1, n2, n3))
    n3.restart(*founders(n1, n2, n3))
    n1.says("n2", f"n1 is at localhost:{port(n1)} here and at 127.0.0.1:{port(n1)} for n2")
    n2.says(f"n1 is at 127.0.0.1:{port(n1)} here and at localhost:{port(n1)} for n1")
    n1.restart(*founders(n1, n2, n3))
    n1.answers("set", "key", "value")
    if n3.answers("get", "key") != "value":
        raise AssertionError("n3 has another value")


def test_a_wrong_port_in_the_list_of_all_founders_is_mended_by_a_corrected_restart(n1, n2, n3):
    flag, right = founders(n1, n2, n3)
    wrong = right.replace(n3.endpoint, free_address())
    for member in n1, n2, n3:
        member.restart(flag, wrong)
    # Only n3 reaches all others.
    n3.says("the cluster is complete")
    for member in n1, n2, n3:
        member.restart(flag, right)
    n3.answers("set", "key", "value")
    n3.says("--initial-cluster has changed")


class Firewall:
    """Passes connections on to a port, until it is closed."""

    def __init__(self, port, target):
        self.sockets = [socket.create_server(("127.0.0.1", port))]
        threading.Thread(target=self.accept, args=(target,), daemon=True).start()

    def accept(self, target):
        with contextlib.suppress(OSError):
            while outer := self.sockets[0].accept()[0]:
                inner = socket.create_connection(("127.0.0.1", target))
                self.sockets += [outer, inner]
                for ends in (outer, inner), (inner, outer):
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    @staticmethod
    def copy(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)

    def close(self):
        for one in self.sockets:
            with one, contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)


def test_a_leader_whose_port_is_shut_by_a_firewall_hands_over(n1, n2, n3):
    flags, outer = [*founders(n1, n2, n3), *DEFAULT_TIMEOUT], port(n1)
    n1.endpoint = free_address()
    n1.restart("--advertise", f"127.0.0.1:{outer}", *flags)
    n2.restart(*flags)
    n3.restart(*flags)
    n1.says("waiting")
    with contextlib.closing(Firewall(outer, port(n1))):
        n1.answers("set", "key", "before")
        n1.answers("transfer-leadership", "n1")
    n2.answers("set", "key", "after")


def test_etcdctl_takes_its_writes_from_a_member_that_is_not_ready_to_one_that_is(rig, n1, n2, n3):
    n1.restart()
    n1.answers("set", "key", "value")
    n2.restart("--join", n3.endpoint)
    n2.says("asking")
    for _ in range(20):
        rig.run(*etcdctl(n1, n2), "put", "a", "b", status=0)


def test_a_member_serves_at_every_address_that_it_is_told(n1, n2):
    n1.restart("--listen", n2.endpoint)
    n1.answers("set", "key", "value")
    if n2.answers("get", "key") != "value":
        raise AssertionError("another value at the second address")


def test_serving_names_the_address_that_is_listened_on(n1, n2):
    n1.restart("--advertise", n2.endpoint)
    n1.says("serving")
    line = next(line for line in n1.log().splitlines() if "serving" in line)
    if f"address={n1.endpoint}" not in line:
        raise AssertionError(f"it listens on port {port(n1)}: {line}")


def test_a_member_that_was_started_without_initial_cluster_is_named_and_may_be_restarted_with_it(n1, n2, n3):
    n1.restart()
    n1.says("serving")
    n2.restart(*founders(n1, n2, n3))
    n3.restart(*founders(n1, n2, n3))
    n2.says("is a cluster of one", "--initial-cluster")
    n1.restart(*founders(n1, n2, n3))
    n1.answers("set", "key", "value")
    if "n3" not in n2.answers("members"):
        raise AssertionError("n3 is no member")


def test_a_cluster_of_one_that_holds_data_keeps_it_and_says_that_the_flag_is_ignored(n1, n2, n3):
    n1.restart()
    n1.answers("set", "key", "value")
    n1.restart(*founders(n1, n2, n3))
    n1.says("--initial-cluster is ignored", "--join")
    if n1.answers("get", "key") != "value":
        raise AssertionError("the value is gone")


def test_a_removed_member_that_is_restarted_with_its_usual_join_stays_out(n1, n2):
    join = ["--join", n1.endpoint]
    n1.restart()
    n2.restart(*join)
    n1.says("n2 has caught up")
    n2.answers("set", "key", "value")
    n1.answers("remove-server", "n2")
    n2.says("removed")
    n2.restart(*join)
    eventually(lambda: "empty data directory" in n2.log() or "n2" in n1.answers("members"), "n2 has decided")
    if "n2" in n1.answers("members"):
        raise AssertionError("n2 has let itself in again")


def test_a_newcomer_without_tls_is_told_how_to_enter_a_cluster_with_users(rig, n1, n2):
    n1.restart()
    n1.answers("set", "key", "value")
    for line in ("user add root:secret", "user grant-role root root", "auth enable"):
        rig.run(*etcdctl(n1), *line.split(), status=0)
    n2.restart("--join", n1.endpoint)
    n2.says(f"swiftwater add-server n2 {n2.endpoint}")


def test_etcdctl_takes_its_watch_and_its_writes_from_a_removed_member_to_another(rig, n1, n2):
    n1.restart()
    n2.restart("--join", n1.endpoint)
    n1.says("n2 has caught up")
    n2.answers("set", "key", "before")
    watches = [rig.spawn(f"watch{number}", *etcdctl(n1, n2), "watch", "key", "--rev", "1") for number in range(8)]

    def all_hear(value):
        eventually(lambda: all(f"key\n{value}" in watch.log() for watch in watches), f"every watcher hears '{value}'")
    all_hear("before")
    n1.answers("remove-server", "n2")
    n2.says("removed")
    n1.answers("set", "key", "after")
    all_hear("after")
    for _ in range(10):
        rig.run(*etcdctl(n1, n2), "put", "a", "b", status=0)


def test_a_write_through_etcds_api_that_meets_its_members_removal_may_be_sent_to_another(rig, n1, n2):
    n1.restart()
    n2.restart("--join", n1.endpoint)
    n1.says("n2 has caught up")
    n2.answers("set", "key", "value")
    channel = rig.enter_context(n2.channel())

    def first_failure(_):
        try:
            while True:
                channel.unary_unary("/etcdserverpb.KV/Put")(b"\n\x01a", timeout=PATIENCE)
        except grpc.RpcError as error:
            return error.details()
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        failures = pool.map(first_failure, range(32))
        try:
            n1.answers("remove-server", "n2")
            n2.says("removed")
        except AssertionError:
            n2.stop()
            raise
    # Only after these words does etcd's Go client repeat a write.
    if (found := set(failures)) != {"there is no connection available"}:
        raise AssertionError(found)


def test_beside_a_dead_member_a_live_one_is_removed_only_by_force(rig, n1, n2, n3):
    for member in n1, n2, n3:
        member.restart(*founders(n1, n2, n3))
    n1.answers("set", "key", "value")
    n3.stop()
    n1.answers("set", "key", "value")
    # The leader counts a member as alive for an election timeout.
    time.sleep(int(ELECTION_TIMEOUT.removesuffix("s")) + 1)
    refused = rig.run(*n1.cli("remove-server", "n2"))
    if refused.returncode == 0 or "n3 cannot be reached" not in refused.stderr:
        raise AssertionError(f"it is not refused: {refused}")
    before = n1.status().last_log_index
    rig.spawn("removal", *n1.cli("remove-server", "n2", "--force"))
    eventually(lambda: n1.status().last_log_index > before, "the removal is logged")
    n3.restart(*founders(n1, n2, n3))
    eventually(lambda: "n2" not in n1.answers("members"), "n2 is removed")


def test_a_newcomer_whose_disk_hangs_holds_up_no_other(rig, n1, n2, n3):
    n1.restart()
    n2.restart("--join", n1.endpoint, "--learner")
    n2.answers("set", "key", "old")
    delay_syncs(n2, "600s")
    n1.answers("set", "key", "new")
    rig.spawn("promotion", *n1.cli("add-server", "n2", n2.endpoint, timeout="10m"))
    eventually(lambda: "catching up" in n1.answers("members"), "n2 is catching up")
    n3.restart("--join", n1.endpoint)
    n1.says("n3 has caught up")


def test_two_members_whose_syncs_take_over_a_second_elect_a_leader_and_the_command_line_writes(n1, n2, n3):
    for member in n1, n2, n3:
        member.restart(*founders(n1, n2, n3), *DEFAULT_TIMEOUT)
    n1.answers("transfer-leadership", "n3")
    for member in n1, n2:
        delay_syncs(member, "1200ms")
    n3.kill()
    n1.answers("set", "key", "value", timeout="90s")


def test_a_member_that_moved_and_leads_tells_the_cluster_its_new_address(n1):
    alone, address = founders(n1), free_address()
    n1.restart("--advertise", address, *alone)
    if n1.wait_for_exit() != 64 or "new member" in n1.log():
        raise AssertionError("a new member took two addresses")
    n1.restart(*alone)
    n1.answers("set", "key", "value")
    n1.endpoint = address
    n1.restart("--advertise", address, *alone)
    eventually(lambda: address in n1.answers("members"), "the new address is recorded")


def test_a_member_stops_cleanly_though_clients_over_http_leave_after_its_server(rig, n1):
    n1.restart()
    n1.answers("ping")
    clients = [rig.enter_context(socket.create_connection(("127.0.0.1", port(n1)))) for _ in range(2)]
    for client in clients:
        client.sendall(b"POST /v1/kv/set HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n")
        client.recv(100)
    n1.child.terminate()
    n1.says("stopped")
    clients[0].close()
    if (status := n1.wait_for_exit()) != 0:
        raise AssertionError(f"it ended with {status}")


def test_a_log_that_nobody_reads_holds_nothing_up(n1):
    reader, writer = os.pipe()
    fcntl.fcntl(writer, F_SETPIPE_SZ, 4096)
    n1.restart("--log-level", "trace", stderr=writer)
    os.close(writer)
    # Each writes several lines: far more than the pipe holds.
    for number in range(100):
        n1.answers("set", "key", str(number))
    n1.child.terminate()
    text = b""
    while chunk := os.read(reader, 65536):
        text += chunk
    os.close(reader)
    if n1.wait_for_exit() != 0 or b"serving" not in text or not text.rstrip().endswith(b"stopped"):
        raise AssertionError(f"exit code {n1.child.returncode}: {text[-500:]}")


def test_what_a_killed_client_had_sent_is_not_delivered_later(rig):
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = "{}:{}".format(*server.getsockname())
        client = rig.spawn("client", rig.binaries / "swiftwater", "--endpoints", address, "--timeout", "60s", "set", "key", "value")
        connection, _ = server.accept()
        connection.settimeout(PATIENCE)
        connection.recv(24, socket.MSG_WAITALL)
        client.kill()
        try:
            while connection.recv(65536):
                pass
        except ConnectionResetError:
            return
        raise AssertionError("its connection was closed in the ordinary way: the kernel goes on to deliver what is unsent")

"""What an operator gets wrong, and how members take it: they say what is wrong, and once it is put right they go on.

    mishaps.py .build/release
"""

import concurrent.futures
import contextlib
import fcntl
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time

import grpc

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

from cluster import free_ports  # noqa: E402
from etcd_stores import ETCDCTL  # noqa: E402
from runner import Runner, checks_of  # noqa: E402

PATIENCE = 30
F_SETPIPE_SZ = 1031


class World:
    """Members that are started with whatever a check says, each with its own directory and log."""

    def __init__(self, binaries):
        self.binaries = pathlib.Path(binaries).resolve()
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="swiftwater-mishaps-"))
        self.ports = free_ports(3)
        self.running = {}

    def start(self, number, *arguments, stderr=None):
        """(Re)starts member `number`."""
        self.stop(number)
        with open(self.directory / f"n{number}.log", "wb") as log:
            self.running[number] = subprocess.Popen(
                [self.binaries / "swiftwaterd", "--name", f"n{number}", "--data-dir", self.directory / f"n{number}",
                 "--listen", f"127.0.0.1:{self.ports[number - 1]}", *arguments],
                stdout=log, stderr=stderr or log, stdin=subprocess.DEVNULL)

    def stop(self, number):
        if process := self.running.pop(number, None):
            process.terminate()
            try:
                process.wait(10)
            finally:
                process.kill()
                process.wait()

    def founders(self, hosts=("127.0.0.1",) * 3):
        return ["--initial-cluster", ",".join(f"n{i + 1}={host}:{port}" for i, (host, port) in enumerate(zip(hosts, self.ports)))]

    def says(self, number, *words):
        """Waits until the member's log holds all of `words`."""
        log = self.directory / f"n{number}.log"
        self.wait(lambda: all(word in log.read_text() for word in words), lambda: f"n{number} does not say {words}: {log.read_text()[-1500:]}")

    def run(self, number, *command, timeout="2s"):
        return subprocess.run([self.binaries / "swiftwater", "--endpoints", f"127.0.0.1:{self.ports[number - 1]}", "--timeout", timeout, *command],
                              capture_output=True, text=True, check=False)

    def answers(self, number, *command):
        """Waits until the command succeeds; what it printed."""
        done = []

        def succeeds():
            done[:] = [self.run(number, *command)]
            return done[0].returncode == 0
        self.wait(succeeds, lambda: f"{command} at n{number}: {done[0].stderr}")
        return done[0].stdout.strip()

    @staticmethod
    def wait(condition, complaint):
        until = time.monotonic() + PATIENCE
        while not condition():
            if time.monotonic() > until:
                raise AssertionError(complaint())
            time.sleep(0.05)

    def close(self):
        for number in list(self.running):
            self.stop(number)
        shutil.rmtree(self.directory, ignore_errors=True)


@contextlib.contextmanager
def world(binaries):
    made = World(binaries)
    try:
        yield made
    finally:
        made.close()


def check_members_with_different_addresses_for_one_say_so_and_a_corrected_restart_works(binaries):
    with world(binaries) as members:
        members.start(1, *members.founders(("localhost", "127.0.0.1", "127.0.0.1")))
        members.start(2, *members.founders())
        members.start(3, *members.founders())
        port = members.ports[0]
        members.says(1, "n2", f"n1 is at localhost:{port} here and at 127.0.0.1:{port} for n2")
        members.says(2, f"n1 is at 127.0.0.1:{port} here and at localhost:{port} for n1")
        members.start(1, *members.founders())
        members.answers(1, "set", "key", "value")
        if members.answers(3, "get", "key") != "value":
            raise AssertionError("n3 has another value")


def check_a_wrong_port_in_the_list_of_all_founders_is_mended_by_a_corrected_restart(binaries):
    with world(binaries) as members:
        flag, right = members.founders()
        for number in 1, 2, 3:
            members.start(number, flag, right.replace(f":{members.ports[2]}", ":1"))
        # Only n3 reaches all others.
        members.says(3, "the cluster is complete")
        for number in 1, 2, 3:
            members.start(number, flag, right)
        members.answers(3, "set", "key", "value")
        members.says(3, "--initial-cluster has changed")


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


def check_a_leader_whose_port_is_shut_by_a_firewall_hands_over(binaries):
    with world(binaries) as members:
        founders, outer = members.founders(), members.ports[0]
        members.ports[0] = free_ports(1)[0]
        members.start(1, "--advertise", f"127.0.0.1:{outer}", *founders)
        members.start(2, *founders)
        members.start(3, *founders)
        members.says(1, "waiting")
        with contextlib.closing(Firewall(outer, members.ports[0])):
            members.answers(1, "set", "key", "before")
            members.answers(1, "transfer-leadership", "n1")
        members.answers(2, "set", "key", "after")


def check_etcdctl_takes_its_writes_from_a_member_that_is_not_ready_to_one_that_is(binaries):
    with world(binaries) as members:
        members.start(1)
        members.answers(1, "set", "key", "value")
        members.start(2, "--join", f"127.0.0.1:{members.ports[2]}")
        members.says(2, "asking")
        for _ in range(20):
            subprocess.run([ETCDCTL, "--endpoints", ",".join(f"127.0.0.1:{port}" for port in members.ports[:2]), "put", "a", "b"],
                           capture_output=True, check=True)


def check_a_member_serves_at_every_address_that_it_is_told(binaries):
    with world(binaries) as members:
        members.start(1, "--listen", f"127.0.0.1:{members.ports[1]}")
        members.answers(1, "set", "key", "value")
        if members.answers(2, "get", "key") != "value":
            raise AssertionError("another value at the second address")


def check_serving_names_the_address_that_is_listened_on(binaries):
    with world(binaries) as members:
        members.start(1, "--advertise", f"127.0.0.1:{members.ports[1]}")
        members.says(1, "serving")
        line = next(line for line in (members.directory / "n1.log").read_text().splitlines() if "serving" in line)
        if f"address=127.0.0.1:{members.ports[0]}" not in line:
            raise AssertionError(f"it listens on port {members.ports[0]}: {line}")


def check_a_member_that_was_started_without_initial_cluster_is_named_and_may_be_restarted_with_it(binaries):
    with world(binaries) as members:
        members.start(1)
        members.says(1, "serving")
        members.start(2, *members.founders())
        members.start(3, *members.founders())
        members.says(2, "is a cluster of one", "--initial-cluster")
        members.start(1, *members.founders())
        members.answers(1, "set", "key", "value")
        if "n3" not in members.answers(2, "members"):
            raise AssertionError("n3 is no member")


def check_a_cluster_of_one_that_holds_data_keeps_it_and_says_that_the_flag_is_ignored(binaries):
    with world(binaries) as members:
        members.start(1)
        members.answers(1, "set", "key", "value")
        members.start(1, *members.founders())
        members.says(1, "--initial-cluster is ignored", "--join")
        if members.answers(1, "get", "key") != "value":
            raise AssertionError("the value is gone")


def check_a_removed_member_that_is_restarted_with_its_usual_join_stays_out(binaries):
    with world(binaries) as members:
        join = ["--join", f"127.0.0.1:{members.ports[0]}"]
        members.start(1)
        members.start(2, *join)
        members.says(1, "n2 has caught up")
        members.answers(2, "set", "key", "value")
        members.answers(1, "remove-server", "n2")
        members.says(2, "removed")
        members.start(2, *join)
        log = members.directory / "n2.log"
        members.wait(lambda: "empty data directory" in log.read_text() or "n2" in members.answers(1, "members"), log.read_text)
        if "n2" in members.answers(1, "members"):
            raise AssertionError("n2 has let itself in again")


def check_a_newcomer_without_tls_is_told_how_to_enter_a_cluster_with_users(binaries):
    with world(binaries) as members:
        members.start(1)
        members.answers(1, "set", "key", "value")
        for line in ("user add root:secret", "user grant-role root root", "auth enable"):
            subprocess.run([ETCDCTL, "--endpoints", f"127.0.0.1:{members.ports[0]}", *line.split()], capture_output=True, check=True)
        members.start(2, "--join", f"127.0.0.1:{members.ports[0]}")
        members.says(2, f"swiftwater add-server n2 127.0.0.1:{members.ports[1]}")


def check_etcdctl_takes_its_watch_and_its_writes_from_a_removed_member_to_another(binaries):
    with world(binaries) as members, contextlib.ExitStack() as stack:
        members.start(1)
        members.start(2, "--join", f"127.0.0.1:{members.ports[0]}")
        members.says(1, "n2 has caught up")
        members.answers(2, "set", "key", "before")
        etcdctl = [ETCDCTL, "--endpoints", ",".join(f"127.0.0.1:{port}" for port in members.ports[:2])]
        heard = [members.directory / f"watch{number}" for number in range(8)]
        for file in heard:
            watch = stack.enter_context(subprocess.Popen([*etcdctl, "watch", "key", "--rev", "1"], stdout=stack.enter_context(file.open("w"))))
            stack.callback(watch.kill)

        def all_hear(value):
            members.wait(lambda: all(value in file.read_text() for file in heard), lambda: f"a watcher does not hear '{value}'")
        all_hear("before")
        members.answers(1, "remove-server", "n2")
        members.says(2, "removed")
        members.answers(1, "set", "key", "after")
        all_hear("after")
        for _ in range(10):
            put = subprocess.run([*etcdctl, "put", "a", "b"], capture_output=True, text=True, check=False)
            if put.returncode != 0:
                raise AssertionError(put.stderr)


def check_a_write_through_etcds_api_that_meets_its_members_removal_may_be_sent_to_another(binaries):
    with world(binaries) as members, grpc.insecure_channel(f"127.0.0.1:{members.ports[1]}") as channel:
        members.start(1)
        members.start(2, "--join", f"127.0.0.1:{members.ports[0]}")
        members.says(1, "n2 has caught up")
        members.answers(2, "set", "key", "value")

        def first_failure(_):
            try:
                while True:
                    channel.unary_unary("/etcdserverpb.KV/Put")(b"\n\x01a", timeout=PATIENCE)
            except grpc.RpcError as error:
                return error.details()
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            failures = pool.map(first_failure, range(32))
            try:
                members.answers(1, "remove-server", "n2")
                members.says(2, "removed")
            except AssertionError:
                members.stop(2)
                raise
        # Only after these words does etcd's Go client repeat a write.
        if (found := set(failures)) != {"there is no connection available"}:
            raise AssertionError(found)


def check_beside_a_dead_member_a_live_one_is_removed_only_by_force(binaries):
    with world(binaries) as members:
        for number in (1, 2, 3):
            members.start(number, *members.founders())
        members.answers(1, "set", "key", "value")
        members.stop(3)
        members.answers(1, "set", "key", "value")
        # The leader counts a member as alive for an election timeout.
        time.sleep(2)
        refused = members.run(1, "remove-server", "n2")
        if refused.returncode == 0 or "n3 cannot be reached" not in refused.stderr:
            raise AssertionError(f"it is not refused: {refused}")
        members.run(1, "remove-server", "n2", "--force")
        members.start(3, *members.founders())
        members.wait(lambda: "n2" not in members.answers(1, "members"), lambda: "n2 is still a member")


def check_a_newcomer_whose_disk_hangs_holds_up_no_other(binaries):
    with world(binaries) as members, contextlib.ExitStack() as stack:
        first, second, _ = (f"127.0.0.1:{port}" for port in members.ports)

        def beside(*command):
            process = stack.enter_context(subprocess.Popen(command, stderr=subprocess.PIPE))
            stack.callback(process.kill)
            return process
        members.start(1)
        members.start(2, "--join", first, "--learner")
        members.answers(2, "set", "key", "old")
        beside("strace", "-f", "-o", "/dev/null", "-e", "inject=fdatasync,fsync:delay_enter=600s", f"-p{members.running[2].pid}").stderr.readline()
        members.answers(1, "set", "key", "new")
        beside(members.binaries / "swiftwater", "--endpoints", first, "--timeout", "10m", "add-server", "n2", second)
        members.wait(lambda: "catching up" in members.answers(1, "members"), lambda: members.answers(1, "members"))
        members.start(3, "--join", first)
        members.says(1, "n3 has caught up")


def check_two_members_whose_syncs_take_over_a_second_elect_a_leader_and_the_command_line_writes(binaries):
    with world(binaries) as members, contextlib.ExitStack() as stack:
        for number in 1, 2, 3:
            members.start(number, *members.founders())
        members.answers(1, "transfer-leadership", "n3")
        for number in 1, 2:
            delay = ["strace", "-f", "-o", "/dev/null", "-e", "inject=fdatasync,fsync:delay_enter=1200ms", f"-p{members.running[number].pid}"]
            slowing = stack.enter_context(subprocess.Popen(delay, stderr=subprocess.PIPE))
            stack.callback(slowing.kill)
            slowing.stderr.readline()
        members.running[3].kill()
        written = members.run(1, "set", "key", "value", timeout="90s")
        if written.returncode != 0:
            raise AssertionError(written.stderr)


def check_a_member_that_moved_and_leads_tells_the_cluster_its_new_address(binaries):
    with world(binaries) as members:
        founders, address = members.founders(["127.0.0.1"]), f"127.0.0.1:{members.ports[2]}"
        members.start(1, "--advertise", address, *founders)
        if members.running[1].wait(10) != 64 or "new member" in (members.directory / "n1.log").read_text():
            raise AssertionError("a new member took two addresses")
        members.start(1, *founders)
        members.answers(1, "set", "key", "value")
        members.ports[0] = members.ports[2]
        members.start(1, "--advertise", address, *founders)
        members.wait(lambda: address in members.answers(1, "members"), lambda: f"it is still at {members.answers(1, 'members')}")


def check_a_member_stops_cleanly_though_clients_over_http_leave_after_its_server(binaries):
    with world(binaries) as here, contextlib.ExitStack() as stack:
        here.start(1)
        here.answers(1, "ping")
        clients = [stack.enter_context(socket.create_connection(("127.0.0.1", here.ports[0]))) for _ in range(2)]
        for client in clients:
            client.sendall(b"POST /v1/kv/set HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n")
            client.recv(100)
        here.running[1].terminate()
        here.says(1, "stopped")
        clients[0].close()
        if (status := here.running[1].wait(30)) != 0:
            raise AssertionError(f"it ended with {status}")


def check_a_log_that_nobody_reads_holds_nothing_up(binaries):
    with world(binaries) as members:
        reader, writer = os.pipe()
        fcntl.fcntl(writer, F_SETPIPE_SZ, 4096)
        members.start(1, "--log-level", "trace", stderr=writer)
        os.close(writer)
        # Each writes several lines: far more than the pipe holds.
        for number in range(100):
            members.answers(1, "set", "key", str(number))
        process = members.running[1]
        process.terminate()
        text = b""
        while chunk := os.read(reader, 65536):
            text += chunk
        os.close(reader)
        if process.wait(10) != 0 or b"serving" not in text or not text.rstrip().endswith(b"stopped"):
            raise AssertionError(f"exit code {process.returncode}: {text[-500:]}")


def check_what_a_killed_client_had_sent_is_not_delivered_later(binaries):
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = "{}:{}".format(*server.getsockname())
        client = subprocess.Popen([f"{binaries}/swiftwater", "--endpoints", address, "set", "key", "value"], stderr=subprocess.DEVNULL)
        connection, _ = server.accept()
        connection.settimeout(PATIENCE)
        connection.recv(24, socket.MSG_WAITALL)
        client.kill()
        client.wait(10)
        try:
            while connection.recv(65536):
                pass
        except ConnectionResetError:
            return
        raise AssertionError("its connection was closed in the ordinary way: the kernel goes on to deliver what is unsent")


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    runner = Runner()
    for title, check in checks_of(sys.modules[__name__]):
        runner.check(title, check, sys.argv[1])
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

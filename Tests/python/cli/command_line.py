"""The command line as scripts and operators use it, against real members.

    command_line.py .build/release
"""

import json
import os
import pty
import socket
import subprocess
import sys
import threading
import time

from cluster import Cluster, free_ports
from expect import equal, true
from runner import Runner, checks_of


def words(own, *rest, endpoints=None):
    return [own.binaries / "swiftwater", "--endpoints", endpoints or ",".join(own.endpoints), "--timeout", "10m", *rest]


def ask(own, *rest, code=0, given=b"", endpoints=None):
    """The program may try for ten minutes, and is given one: an answer that waits for its timeout fails the test."""
    done = subprocess.run(words(own, *rest, endpoints=endpoints), input=given, capture_output=True, cwd=own.directory, timeout=60)
    true(done.returncode == code, f"{rest} ended with {done.returncode}: {done.stdout[:200]} {done.stderr}")
    return done


def told(own, *rest, code=0):
    return json.loads(ask(own, *rest, "--output", "json", code=code).stdout)


def check_a_prefix_is_deleted_in_one_revision(own):
    before = told(own, "get", "ready")["revision"]
    ask(own, "transaction", "set tree/a 1; set tree/b 2; set tree0 3")
    equal(told(own, "del", "--prefix", "tree/"), {"deleted": 2, "revision": before + 2})
    equal(ask(own, "del", "--prefix", "tree/").stdout, b"0\n")
    equal(ask(own, "transaction", "del --prefix tree; keys tree").stdout, b"1\n[]\n")
    ask(own, "del", "--prefix", code=64)


def check_binary_values_go_in_and_come_out_unchanged(own):
    value = bytes(range(256)) * 1000 + b"\r\n\n"
    (own.directory / "value").write_bytes(value)
    ask(own, "set", "k", "@value")
    ask(own, "append", "k", "-", given=value)
    equal(ask(own, "get", "--raw", "k").stdout, value * 2)
    ask(own, "set", "k", "-")
    equal(ask(own, "get", "k", "--raw").stdout, b"")
    equal(ask(own, "get", "--raw", "missing", code=1).stdout, b"")


def check_a_value_that_cannot_be_read_whole_is_not_stored(own):
    for source in ["@missing", "@.", "@/dev/zero"]:
        ask(own, "set", "unread", source, code=64)
    ask(own, "get", "unread", code=1)


def check_values_are_literal_after_dashes_and_in_scripts(own):
    ask(own, "set", "--", "k", "@value")
    ask(own, "append", "k", "--", "-")
    ask(own, given=b"append k @value\n")
    equal(ask(own, "get", "k").stdout, b"@value-@value\n")


def check_get_of_many_keys(own):
    revision = told(own, "set", "a", "old")["revision"]
    ask(own, "transaction", "set a 1; set b 'two words'")
    equal(ask(own, "get", "b", "a").stdout, b'b "two words"\na 1\n')
    past = ask(own, "get", "a", "b", "--at", str(revision), code=1)
    equal((past.stdout, past.stderr), (b"a old\n", b"key not found: b\n"))
    equal([(each["key"], each["value"]) for each in told(own, "get", "a", "none", code=1)["results"]], [("a", "1"), ("none", None)])


def check_endpoints_may_be_urls_and_https_is_never_sent_in_the_clear(own):
    equal(ask(own, "ping", endpoints=f"http://{own.endpoints[0]}/,{own.endpoints[1]}").stdout, b"PONG\n")
    true(b"--ca" in ask(own, "ping", endpoints=f"https://{own.endpoints[0]}", code=64).stderr, "the error does not name --ca")
    ask(own, "ping", endpoints=f"ftp://{own.endpoints[0]}", code=64)
    environment = {"SWIFTWATER_ENDPOINTS": f"https://{own.endpoints[0]}"}
    equal(subprocess.run([own.binaries / "swiftwater", "ping"], env=environment, capture_output=True).returncode, 64)


def check_a_silent_first_endpoint_costs_less_than_a_second_and_is_tried_once(own):
    """The quickest of five scripts counts, so a busy machine does not. The kernel drops what is sent to a listener whose queue is full."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as silent, socket.create_connection(silent.getsockname()):
        def script():
            began = time.monotonic()
            ask(own, given=b"ping\n" * 100, endpoints=f"127.0.0.1:{silent.getsockname()[1]},{own.endpoints[0]}")
            return time.monotonic() - began
        true((seconds := min(script() for _ in range(5))) < 0.9, f"{seconds:.1f} s")


def check_answers_and_errors_are_json(own):
    lease = told(own, "lease", "grant", "10m")["id"]
    (own.directory / "history").write_text("")
    for line in ["--version", "ping", "set j 1", "append j 2", "strln j", "keys", "get --prefix j", "del j", "status", "members", "history",
                 "leases", f"lease show {lease}", f"lease revoke {lease}", "auth status", "role add r", "role list", "user list", "whoami",
                 "certs ca", "certs member m localhost", "certs client c", "certs revoke c", "certs show", "backup file", "inspect file",
                 "restore file --data-dir restored", "inspect restored", "check-history history"]:
        true(isinstance(told(own, *line.split()), dict), line)
    for line, code in [("gte a", 64), ("certs ca", 2), ("restore nothing --data-dir d", 74), ("remove-server nobody", 2)]:
        true(json.loads(ask(own, *line.split(), "--output", "json", code=code).stderr)["error"], line)


def check_up_sends_a_first_request(own):
    port, http = free_ports(2)
    command = words(own, "up", "--nodes=1", f"--base-port={port}", f"--http-base-port={http}", "--output=json", "--", "set", "first", "yes")
    with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=own.directory) as up:
        limit = threading.Timer(60, up.terminate)
        limit.start()
        try:
            true(any(json.loads(line).get("key") == "first" for line in up.stdout), "no answer was printed")
            equal(ask(own, "get", "first", endpoints=f"127.0.0.1:{port}").stdout, b"yes\n")
        finally:
            limit.cancel()
            up.terminate()
            up.communicate()


def check_a_long_wait_shows_a_bar_on_a_terminal_alone(own):
    command = words(own, "ping", "--timeout", "3s", endpoints=f"127.0.0.1:{free_ports(1)[0]}")
    screen, terminal = pty.openpty()
    with subprocess.Popen(command, stderr=terminal):
        true(b"\r" not in subprocess.run(command, capture_output=True).stderr, "a bar went into a pipe")
    shown = os.read(screen, 65536)
    true(b"###" in shown and b"\r\x1b[Kno answer" in shown, f"the terminal shows {shown}")


def check_an_old_member_replaces_nobody(own):
    true(b"only remove n3" in ask(own, "replace-server", "n3", own.endpoints[1], code=2).stderr, "the reason is not told")
    equal(len(told(own, "members")["members"]), 3)


def check_a_script_outlives_the_only_member_that_it_was_given(own):
    with subprocess.Popen(words(own, "--timeout", "30s", endpoints=own.endpoints[0]), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as script:
        script.stdin.write(b"set s 1\n")
        script.stdin.flush()
        equal(script.stdout.readline(), b"OK\n")
        own.processes[0].kill()
        own.processes[0].wait()
        equal(script.communicate(b"append s 2\nget s\n")[0], b'OK\n"12"\n')


def check_a_removal_without_a_quorum_is_refused_at_once(own):
    for process in own.processes[:2]:
        process.kill()
        process.wait()
    true(b"no quorum: no answer from n1, n2" in ask(own, "remove-server", "n1", code=3).stderr, "the reason is not told")


def main():
    runner = Runner()
    with Cluster(sys.argv[1]) as own:
        # Conditions and the past come with the feature level.
        ask(own, "set", "ready", "yes", "--if-absent", "--ttl", "1h")
        for title, check in checks_of(sys.modules[__name__]):
            runner.check(title, check, own)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

"""The command line as scripts and operators use it, against real members."""

import json
import os
import pty
import select
import socket
import subprocess

import pytest
from expect import equal, true
from rig import PATIENCE, free_address, free_ports

pytestmark = pytest.mark.suite(quick=True, io_threads=2)


def words(own, *rest, endpoints=None):
    return [own.binaries / "swiftwater", "--endpoints", endpoints or ",".join(own.endpoints), "--timeout", "10m", *rest]


def ask(own, *rest, code=0, given=b"", endpoints=None):
    """The program may try for ten minutes, and is given one: an answer that waits for its timeout fails the test."""
    return own.run(*words(own, *rest, endpoints=endpoints), input=given, text=False, timeout=PATIENCE, status=code)


def told(own, *rest, code=0):
    return json.loads(ask(own, *rest, "--output", "json", code=code).stdout)


def test_a_prefix_is_deleted_in_one_revision(shared):
    before = told(shared, "set", "ready", "yes")["revision"]
    ask(shared, "transaction", "set tree/a 1; set tree/b 2; set tree0 3")
    equal(told(shared, "del", "--prefix", "tree/"), {"deleted": 2, "revision": before + 2})
    equal(ask(shared, "del", "--prefix", "tree/").stdout, b"0\n")
    equal(ask(shared, "transaction", "del --prefix tree; keys tree").stdout, b"1\n[]\n")
    ask(shared, "del", "--prefix", code=64)


def test_binary_values_go_in_and_come_out_unchanged(shared):
    value = bytes(range(256)) * 1000 + b"\r\n\n"
    (shared.directory / "value").write_bytes(value)
    ask(shared, "set", "k", "--file", "value")
    ask(shared, "append", "k", "--file", "-", given=value)
    equal(ask(shared, "get", "--raw", "k").stdout, value * 2)
    ask(shared, "set", "--file=-", "k")
    equal(ask(shared, "get", "k", "--raw").stdout, b"")
    equal(ask(shared, "get", "--raw", "missing", code=1).stdout, b"")


def test_a_value_that_cannot_be_read_whole_is_not_stored(shared):
    for source in ["missing", ".", "/dev/zero"]:
        ask(shared, "set", "unread", "--file", source, code=64)
    ask(shared, "get", "unread", code=1)


def test_values_are_literal_after_dashes_and_in_scripts(shared):
    ask(shared, "set", "k", "@value")
    ask(shared, "append", "k", "--", "-")
    ask(shared, given=b"append k @value\n")
    equal(ask(shared, "get", "k").stdout, b"@value-@value\n")


def test_get_of_many_keys(shared):
    revision = told(shared, "set", "a", "old")["revision"]
    ask(shared, "transaction", "set a 1; set b 'two words'")
    equal(ask(shared, "get", "b", "a").stdout, b'b "two words"\na 1\n')
    past = ask(shared, "get", "a", "b", "--at", str(revision), code=1)
    equal((past.stdout, past.stderr), (b"a old\n", b"key not found: b\n"))
    equal([(each["key"], each["value"]) for each in told(shared, "get", "a", "none", code=1)["results"]], [("a", "1"), ("none", None)])


def test_endpoints_may_be_urls_and_https_is_never_sent_in_the_clear(shared):
    equal(ask(shared, "ping", endpoints=f"http://{shared.endpoints[0]}/,{shared.endpoints[1]}").stdout, b"PONG\n")
    true(b"--ca" in ask(shared, "ping", endpoints=f"https://{shared.endpoints[0]}", code=64).stderr, "the error does not name --ca")
    ask(shared, "ping", endpoints=f"ftp://{shared.endpoints[0]}", code=64)
    environment = {"SWIFTWATER_ENDPOINTS": f"https://{shared.endpoints[0]}"}
    shared.swiftwater("ping", env=environment, status=64)


def converse(own, *rest, endpoints=None):
    """A script whose lines are still to come."""
    return own.spawn("script", *words(own, *rest, endpoints=endpoints), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0).child


def test_a_silent_first_endpoint_is_not_waited_for_and_is_tried_once(shared):
    """Both listeners are silent, as frozen members are. epoll reports events in the order in which they happened."""
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second, select.epoll() as events:
        events.register(second, select.EPOLLIN)
        script = converse(shared, endpoints=",".join([*(f"127.0.0.1:{each.getsockname()[1]}" for each in (first, second)),
                                                      shared.endpoints[0]]))
        script.stdin.write(b"ping\n")
        with first.accept()[0] as connection:
            events.register(connection, select.EPOLLRDHUP)
            true(events.poll(PATIENCE)[0][0] == second.fileno(), "the second endpoint was tried only after the first had timed out")
            equal(script.stdout.readline(), b"PONG\n")
        equal(script.communicate(b"ping\n" * 100)[0], b"PONG\n" * 100)
        true(not select.select([first], [], [], 0)[0], "the first endpoint was tried again")


def test_answers_and_errors_are_json(shared):
    lease = told(shared, "lease", "grant", "10m")["id"]
    (shared.directory / "history").write_text("")
    for line in ["--version", "ping", "set j 1", "append j 2", "strln j", "keys", "get --prefix j", "del j", "status", "members", "history",
                 "leases", f"lease show {lease}", f"lease revoke {lease}", "auth status", "role add r", "role list", "user list", "whoami",
                 "certs ca", "certs member m localhost", "certs client c", "certs revoke c", "certs show", "backup file", "inspect file",
                 "restore file --data-dir restored", "inspect restored", "check-history history"]:
        true(isinstance(told(shared, *line.split()), dict), line)
    for line, code in [("gte a", 64), ("certs ca", 2), ("restore nothing --data-dir d", 74), ("remove-server nobody", 2)]:
        true(json.loads(ask(shared, *line.split(), "--output", "json", code=code).stderr)["error"], line)


def test_up_sends_a_first_request(shared, rig):
    port, http = free_ports(2)
    command = words(shared, "up", "--nodes=1", f"--base-port={port}", f"--http-base-port={http}", "--output=json", "--", "set", "first",
                    "yes")
    up = rig.spawn("up", *command, stdout=subprocess.PIPE)
    true(any(json.loads(line).get("key") == "first" for line in up.child.stdout), "no answer was printed")
    equal(ask(shared, "get", "first", endpoints=f"127.0.0.1:{port}").stdout, b"yes\n")


def test_a_long_wait_shows_a_bar_on_a_terminal_alone(shared):
    command = words(shared, "ping", "--timeout", "3s", endpoints=free_address())
    screen, terminal = pty.openpty()
    waiting = shared.spawn("ping", *command, stderr=terminal)
    true(b"\r" not in shared.run(*command, text=False).stderr, "a bar went into a pipe")
    waiting.wait_for_exit()
    shown = b""
    while b"no answer" not in shown and select.select([screen], [], [], PATIENCE)[0]:
        shown += os.read(screen, 65536)
    os.close(screen)
    os.close(terminal)
    true(b"###" in shown and b"\r\x1b[Kno answer" in shown, f"the terminal shows {shown}")


def test_an_old_member_replaces_nobody(shared):
    true(b"only remove n3" in ask(shared, "replace-server", "n3", shared.endpoints[1], code=2).stderr, "the reason is not told")
    equal(len(told(shared, "members")["members"]), 3)


def test_a_script_outlives_the_only_member_that_it_was_given(shared):
    script = converse(shared, endpoints=shared.endpoints[0])
    script.stdin.write(b"set s 1\n")
    equal(script.stdout.readline(), b"OK\n")
    shared[0].kill()
    equal(script.communicate(b"append s 2\nget s\n", PATIENCE)[0], b'OK\n"12"\n')
    shared.start()


def test_a_removal_without_a_quorum_is_refused_at_once(cluster):
    for member in cluster[:2]:
        member.kill()
    true(b"no quorum: no answer from n1, n2" in ask(cluster, "remove-server", "n1", code=3).stderr, "the reason is not told")

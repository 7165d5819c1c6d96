"""An empty variable selects nothing, a script stops where it fails, and passwords stay out of sight."""

import json
import shlex
import subprocess
from pathlib import Path

import pytest
from expect import eventually
from rig import free_address
from test_typed_input import terminal

pytestmark = [pytest.mark.suite(quick=True), pytest.mark.cluster(members=1)]


def refusal(rig, line, **options):
    """No member is needed to refuse a command."""
    return rig.swiftwater("--endpoints", free_address(), "--timeout", "1ms", *shlex.split(line), status=64, **options).stderr


@pytest.mark.parametrize("line", [
    "del --prefix ''", "role grant r readwrite --prefix ''", "role grant r read --from ''", "role grant r read '' z",
    "role grant r read ''", "role grant-permission r --prefix=true write ''", "role grant r read '' --prefix", "role revoke r --prefix ''",
    "role grant r read --all k", "revert '' --to 2", "revert --to 2 --yes ''", "revert a/ '' --to 2", "revert --all a/ --to 2",
    "revert --all --exact --to 2", "quota set '' --keys 0"])
def test_an_empty_prefix_is_refused_with_the_name_of_the_flag(rig, line):
    assert "--all" in refusal(rig, line)


def test_all_selects_every_key(shared):
    shared.cli("del", "--all")
    revision = shared.json("transaction", "set a 1; set z 2")["revision"]
    assert shared.cli("del", "--all") == "2\n"
    assert "reverted 2 keys" in shared.cli("revert", "--all", "--to", revision, "--yes")
    shared.cli("quota", "set", "--all", "--keys", "2")
    shared.cli("set", "m", "3", status=2)
    shared.cli("quota", "remove", "--all")
    shared.cli("set", "m", "3")
    shared.cli("role", "add", "r")
    shared.cli("role", "grant", "r", "read", "--all")
    assert "all keys" in shared.cli("role", "list")
    shared.cli("role", "revoke", "r", "--all")
    assert "all keys" not in shared.cli("role", "list")
    assert len(shared.cli("export", "").splitlines()) == 3


@pytest.mark.parametrize("line", [
    "ping --endpoints ''", "--user '' ping", "top --ca=", "certs member m localhost --cluster ''", "backup f --from ''",
    "revert a/ --to 2 --timeline ''", "mirror --from-etcd ''", "export --file ''"])
def test_an_empty_option_never_selects_the_default(rig, line):
    assert " is empty" in refusal(rig, line)


@pytest.mark.parametrize("line", ["revert a/ --to '6M ago'", "restore file:///a --data-dir d --at '6 M ago'", "top --window 1M",
                                  "simulate --duration 1M", "bench --workload kubernetes --max-outage 1M"])
def test_no_tool_takes_months_for_minutes(rig, line):
    assert "months" in refusal(rig, line)


@pytest.mark.parametrize("line, status", [
    (b"append --item a x", 2), (b"if value a = 2", 1), (b"set a 2 --if-revision 0", 1), (b"if absent a; ping", 1), (b"sett a", 64),
    (b"set note see #5", 64), (b"set note caf\xe9", 64)])
def test_a_script_stops_at_a_failure_unless_it_keeps_going(shared, line, status):
    script = b"set a 1\n" + line + b"\ndel a\n"
    errors = shared.try_cli(input=script, text=False, status=status).stderr
    assert errors.startswith(b"line 2: ") and b"--keep-going" in errors
    assert json.loads(shared.try_cli("-w", "json", input=script, text=False, status=status).stderr)["line"] == 2
    assert shared.cli("get", "a") == "1\n"
    shared.try_cli("--keep-going", input=script, text=False, status=status)
    shared.cli("get", "a", status=1)


def test_a_missing_key_does_not_stop_a_script(shared):
    script = "get no\nget --raw no\nget no ne\nget no --consistency local\ndel no\nexists no\nif absent no\nping\n"
    assert shared.cli(input=script, status=1).endswith("PONG\n")


@pytest.mark.parametrize("line", ["set a 2 --if-absent", "set --if-absent --list a 2", "SET a 2 NX EX 60",
                                  "if absent a; set a 2; else; ping"])
def test_an_existing_key_and_an_else_do_not_stop_a_script(shared, line):
    assert shared.cli(input=f"set a 1\n{line}\nget a\n", status=1).endswith('"1"\n')


def test_keeping_going_never_runs_a_line_of_a_value_or_deletes_what_it_could_not_print(shared):
    shared.cli("set", "a", "1")
    assert "single quotes" in shared.try_cli("--keep-going", input='set todo "first\ndel a\nlast"\n', status=64).stderr
    with open("/dev/full", "w") as full:
        shared.try_cli("--keep-going", input="get a\ndel a\n", capture_output=False, stdout=full, status=74)
    assert shared.cli("get", "a") == "1\n"


def test_user_add_takes_no_password_in_the_name(shared):
    errors = shared.try_cli("user", "add", "root:secret", input="other\n", status=64).stderr
    assert "NAME:PASSWORD" in errors and "secret" not in errors + shared.cli("user", "list")
    shared.cli("user", "add", "system:app", "--no-password")
    shared.cli("user", "passwd", "system:app", input="other\n")


@pytest.mark.parametrize("action", ["add", "passwd"])
def test_a_new_password_has_no_invisible_character(rig, action):
    for password, name in ("open\u00a0sesame", "no-break space"), ("sesame\u200b", "zero width space"), ("\x1b[0msesame", "1B"):
        assert name in refusal(rig, f"user {action} ann", input=password + "\n")


def test_a_password_with_a_no_break_space_that_is_in_use_signs_in(cluster):
    (cluster.directory / "password").write_text("open\u00a0sesame\n")
    cluster.stop()
    cluster[0].flags += ["--root-password-file", str(cluster.directory / "password")]
    cluster[0].start()
    assert "root" in cluster.cli("--timeout", "60s", "--user", "root", "whoami", input="open\u00a0sesame\n")
    assert "no-break space" in cluster.try_cli("--user", "root:open\u00a0sesame\u00a0", "whoami", status=2).stderr


def test_the_process_list_shows_no_password(rig):
    words = ["--user", "ann:secret", "--password=secret", "--password", "secret", "mirror", "--etcd-user=root:secret", "--help"]
    # The program cannot write its help to a full pipe, so it stays.
    shell = 'head -c 65536 /dev/zero; exec "$@"'
    process = rig.spawn("help", "sh", "-c", shell, "sh", rig.binaries / "swiftwater", *words, stdout=subprocess.PIPE)
    arguments = Path(f"/proc/{process.child.pid}/cmdline")
    eventually(lambda: b"root:xxxxxx" in arguments.read_bytes(), "the last password is hidden")
    assert b"secret" not in arguments.read_bytes()


def test_the_prompt_goes_on_and_saves_no_password(shared):
    with terminal(shared) as converse:
        converse(b"", b"swiftwater> ")
        for line in (b"login root secret", b"user add root:secret", b"AUTH secret", b"get k --user root:secret", b"secret",
                     b"lock a -- true --password=secret", b"if exists nothing"):
            converse(line + b"\n", b"\nswiftwater> ")
        converse(b"ping\n", b"PONG")
    assert (shared.directory / ".swiftwater_history").read_text() == "if exists nothing\nping\n"

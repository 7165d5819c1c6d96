"""Typed, pasted and piped input is read as meant or refused, and stored bytes cannot control a terminal."""

import contextlib
import json
import os
import pty
import random
import select
import shlex
import termios

import httpx
import pytest

pytestmark = [pytest.mark.suite(quick=True, io_threads=2), pytest.mark.cluster(members=1)]
ENCODINGS = ["utf-8", "utf-16-le", "utf-16-be"]


def run(cluster, *words, given=b"", status=0, **options):
    return cluster.try_cli(*words, input=given, text=False, status=status, **options)


def windows(text, encoding):
    return ("\ufeff" + text.replace("\n", "\r\n")).encode(encoding)


@contextlib.contextmanager
def terminal(cluster, *words):
    """Yields a function that types keys, and returns the output up to an expected text."""
    screen, device = pty.openpty()
    termios.tcsetwinsize(device, (40, 100))

    def converse(keys, expected):
        os.write(screen, keys)
        shown = b""
        while expected not in shown:
            assert select.select([screen], [], [], 60)[0], f"no {expected} in {shown}"
            shown += os.read(screen, 65536)
        return shown

    process = cluster.spawn("terminal", cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], *words,
                            stdin=device, stdout=device, stderr=device, env={"TERM": "xterm", "HOME": cluster.directory})
    try:
        yield converse
    finally:
        process.kill()
        os.close(screen)
        os.close(device)


def test_passwords_and_names_are_never_repaired(cluster):
    assert b"UTF-8" in run(cluster, "user", "add", "root", given="пароль\n".encode("cp1251"), status=64).stderr
    run(cluster, "role", "add", b"\xff", status=64)
    run(cluster, "USER", "Add", "root", given="p\ufffd\n".encode())
    run(cluster, "user", "grant-role", "root", "root")
    run(cluster, "auth", "enable")
    for options in [("--user", "root"), ("--user", b"root:p\xff"), ("--user", "root", b"--password=p\xfe")]:
        run(cluster, *options, "keys", given=b"p\xff\n", status=64)
        run(cluster, "keys", *options, given=b"p\xff\n", status=64)
    run(cluster, "--user", "root", "--password", "p\ufffd", "keys")
    for words in [(), ("transaction",)]:
        assert run(cluster, "--user", "root", *words, given=windows("p\ufffd\nset a 1\n", "utf-16-le")).stdout == b"OK\n"


def test_windows_files_work_and_values_stay_exact(cluster):
    # Long enough to split a surrogate pair between two reads.
    value = "é😀" * 40_000
    for words in [(), ("transaction",)]:
        for encoding in ENCODINGS:
            run(cluster, *words, given=windows(f"set a {value}\n\nappend a !", encoding))
            assert cluster.cli("del", "a") == value + "!\n"
        run(cluster, *words, given=rb"set $'\xfe' $'\xe9'")
        assert run(cluster, "del", b"\xfe").stdout == b"\xe9\n"
        assert b"line 2" in run(cluster, *words, given=windows("ping\nset a 12", "utf-16-le")[:-1], status=64).stderr
        assert b"not UTF-8" in run(cluster, *words, given="set a 1\n".encode("utf-16-le"), status=64).stderr
        run(cluster, "get", "a", status=1)
    run(cluster, "set", "file", "--file", "-", given=windows("x\n", "utf-8"))
    assert run(cluster, "get", "--raw", "file").stdout == windows("x\n", "utf-8")


def test_a_history_may_come_from_windows_through_a_pipe(cluster):
    history = '{"process":1,"op":"set","key":"k","arg":"a","out":null,"start":1,"end":2,"ok":true}\n\n'
    assert b"ok, 1 operations" in run(cluster, "check-history", "/dev/stdin", given=windows(history, "utf-16-le")).stdout


def test_errors_name_the_line(cluster):
    start = b"# comment\n\nset j [\n1]\n"
    for mistake in [b"set a", b"set a 'b", b"nonsense"]:
        for words in [(), ("transaction",)]:
            assert b"line 5: " in run(cluster, *words, given=start + mistake + b"\nping\n", status=64).stderr
    assert run(cluster, given=start + b"append --item j x", status=2).stderr.startswith(b"line 5: ")
    assert json.loads(run(cluster, "--output", "json", given=start + b"set a", status=64).stderr)["line"] == 5


def test_pasted_json_is_stored_as_typed_or_refused(cluster):
    for value in ['{"a":"x"}', r'''{ "a": ["it's; #}", "\"\n\\"], "b": -1e3 }''', "[1, null]", '{\n  "a": [\n    true\n  ]\n}', "{user}:1"]:
        for words in [(), ("transaction",)]:
            run(cluster, *words, given=f"set j {value} --ttl 600\n".encode())
            assert cluster.cli("del", "j") == value + "\n"
    for value in ['{"a":"x"', "{'a':'x'}", '{a:"x"}', '"{"a":"x"}"', 'v={"a":1}', '{"a":1}x', "{", r"C:\Users\ann"]:
        assert run(cluster, "--keep-going", given=f"set j {value}\nget j\n".encode(), status=64).stdout == b"(nil)\n", value
    assert run(cluster, given=rb"set j $'\101\033'; get j").stdout == b"OK\n$'A\\x1b'\n"


def stored(cluster):
    return {each["key"]: each["value"]["data"] for each in map(json.loads, run(cluster, "export").stdout.splitlines())}


@pytest.mark.parametrize("words", [(), ("transaction",)])
def test_whatever_shlex_quotes_is_stored_exactly(cluster, words):
    chance = random.Random(1)
    pieces = [*"'''\"\\{}[]$`#;,:=@-* \t\n\r\0a1é😀\ufeff", "\r\n", "--", '{"a":', "\ndel k\n", "\n\ufeff"]

    def text():
        return "".join(chance.choices(pieces, k=chance.randrange(9)))

    values = ["--", "-", "-h", "@file", "nx", "else", "[warn] can't", *(text() for _ in range(400))]
    pairs = {f"{text().lstrip('-')}/{number}": value for number, value in enumerate(values)}
    run(cluster, *words, given="".join(shlex.join(["set", *pair]) + "\n" for pair in pairs.items()).encode())
    assert stored(cluster) == pairs


def test_only_a_quoted_value_spans_lines(cluster):
    script = "set a 'x\ny'\nset b it's\nset c it's\nset d 'open\nset e 'z'\nset f \"[it\"\\'s]\nset g 'x\ny'"
    for given in (script.encode(), windows(script, "utf-16-le")):
        errors = run(cluster, "--keep-going", given=given, status=64).stderr.splitlines()
        assert [error[:6] for error in errors] == [b"line 3", b"line 4", b"line 5"]
        assert stored(cluster) == {"a": "x\ny", "e": "z", "f": "[it's]", "g": "x\ny"}


@pytest.mark.parametrize("long", ["x" * 20_000, "word " * 4_000, "e" + "\u0301" * 10_000], ids=["word", "words", "marks"])
def test_errors_quote_only_the_start_of_long_input(cluster, long):
    document = json.dumps({long: 1}, ensure_ascii=False)
    scripts = [f"{start}'{long}'" for start in ("", "help ", "get --", "get k --at ", "lease ", "lease revoke ", "if a b ")]
    cases = [(words, script) for script in scripts for words in [(), ("transaction",)]]
    cases += [(words, document) for words in [("import", "--file", "-"), ("check-history", "/dev/stdin"), ("-w", "json")]]
    cases += [((*start.split(), long), "") for start in ("", "get", "--endpoints", "export --at", "import --file", "transfer-leadership")]
    for words, given in cases:
        done = cluster.try_cli(*words, input=given)
        assert done.returncode and 0 < len(done.stderr) < 1_000, (words[:-1], given[:20])
    for path, body in [("/v1/kv/get", {long: 1}), ("/v3/kv/range", {"limit": long})]:
        response = httpx.post(f"http://{cluster.endpoints[0]}{path}", json=body, timeout=60)
        assert response.status_code == 400 and len(response.text) < 1_000


def test_a_lease_id_from_etcdctl_never_names_another_lease(cluster):
    def grant(*ids):
        for each in ids:
            httpx.post(f"http://{cluster.endpoints[0]}/v3/lease/grant", json={"ID": str(each), "TTL": 600}, timeout=60).raise_for_status()

    digits = "1234567890123456"
    grant(10, 16, int(digits, 16))
    cluster.cli("lease", "revoke", f"{16:016x}")
    cluster.cli("put", "a", "1", "--lease", digits)
    cluster.cli("transaction", f"put b 1 --lease {digits}")
    assert cluster.cli("lease", "timetolive", digits).splitlines()[1:] == ["a", "b"]
    grant(digits)
    assert b"ambiguous" in run(cluster, "lease", "revoke", digits, status=64).stderr
    cluster.cli("lease", "revoke", "0x" + digits)
    assert cluster.cli("lease", "keep-alive", "--once", digits) == "OK\n"
    assert cluster.cli("lease", "list") == f"10  10m\n{digits}  10m\n"


def test_completion_considers_every_key(cluster):
    keys = [f"{prefix}{i:03}" for prefix in ["r/apps/", "flat-a", "one/only/"] for i in range(300)] + ["r/m/1", "r/pods/1", "flat-z"]
    cluster.cli("transaction", input="".join(f"set {key} x\n" for key in keys))
    with terminal(cluster) as converse:
        converse(b"", b"swiftwater> ")
        assert b"r/apps/  r/m/" in converse(b"get r/\t", b"r/pods/")
        converse(b"p\t\n", b'"x"\r\nswiftwater> ')
        converse(b"get o\t299\n", b'"x"\r\nswiftwater> ')
        converse(b"get f\t\t", b"more matches")
        converse(b"z\n", b'"x"')


def test_a_terminal_gets_escapes_and_a_pipe_exact_bytes(cluster):
    text = "k\x1b]0;title\a\x9b\u202e\x7fend".encode()
    run(cluster, "set", text, text)
    run(cluster, "set", "--list", "list", text)
    assert run(cluster, "keys", "k").stdout == run(cluster, "get", text).stdout == text + b"\n"
    for words in [("keys",), ("get", text), ("get", "--raw", text), ("get", "list"), ("get", b"missing" + text), ("keys", "--output=json"),
                  ("transaction", "get", text), ("del", text)]:
        with terminal(cluster, *words) as converse:
            shown = converse(b"", b"end")
        assert shown.isascii() and not any(raw in shown for raw in [b"\x1b]", b"\a", b"\x7f"]), words


def test_exists_prefixes_and_wildcards(cluster, tmp_path):
    cluster.cli("transaction", "PUT a1 ''; PUT a2 2; PUT b* 3")
    assert cluster.cli("EXISTS", "a1", "a2") == "2\n"
    assert cluster.cli("exists", "a", status=1) == "0\n"
    assert cluster.cli("exists", "--prefix", "a") == "1\n"
    assert cluster.cli("get", "a", "--prefix", "--limit", "1") == 'a1 ""\n'
    for words in [("keys", "*"), ("get", "--prefix", "a*"), ("del", "--prefix", "a*"), ("keys", "--count", "a?")]:
        assert b"wildcard" in run(cluster, *words).stderr
    literal = run(cluster, "keys", "b*")
    assert (literal.stdout, literal.stderr) == (b"b*\n", b"")
    for name, status in [("x", 0), ("y", 64)]:
        (tmp_path / name).touch()
        assert b"expanded *" in run(cluster, "keys", *os.listdir(tmp_path), cwd=tmp_path, status=status).stderr
    cluster.cli("role", "add", "r")
    cluster.cli("role", "grant-permission", "r", "--prefix=true", "READ", "a")
    cluster.cli("role", "grant", "r", "write", "c", "--prefix")
    role = next(each for each in json.loads(cluster.cli("role", "list", "-w", "json"))["roles"] if each["name"] == "r")
    assert role["permissions"] == [{"kind": "read", "start": "a", "end": "b"}, {"kind": "write", "start": "c", "end": "d"}]

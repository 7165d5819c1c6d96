"""`export`, `import --file` and `du`. KEYS=1000000 runs the round trip at full size."""

import base64
import json
import os
import random
import signal
import subprocess

import pytest
from expect import eventually

pytestmark = [pytest.mark.suite(quick=True), pytest.mark.cluster(members=1)]
KEYS = int(os.environ.get("KEYS", 5_000))


def background(cluster, *words, **options):
    command = [cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], *words]
    return cluster.spawn(words[0], *command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options).child


def run(cluster, *words, status=0, stdout=subprocess.PIPE, **options):
    return cluster.try_cli(*words, status=status, text=False, capture_output=False, stdout=stdout, stderr=subprocess.PIPE, **options)


def load(cluster, content, *words, status=0):
    return run(cluster, "import", "--file", "-", *words, input=content, status=status)


def exported(cluster, *words):
    return [json.loads(line) for line in run(cluster, "export", *words).stdout.splitlines()]


def b64(data):
    return base64.b64encode(data).decode()


def record(key, value):
    def encoded(data):
        try:
            return data if isinstance(data, str) else data.decode()
        except UnicodeDecodeError:
            return {"base64": b64(data)}
    return {"key": encoded(key), "value": {"list": value} if isinstance(value, list) else {"data": encoded(value)}}


def lines(records):
    return b"".join(json.dumps(each).encode() + b"\n" for each in records)


def numbered(count, value):
    return [record(f"k{i:06}", value) for i in range(count)]


def mixed():
    generator = random.Random(1)
    yield record("a" * 65_536, generator.randbytes(3 << 19))
    yield record("combining", "e" + "\u0301" * 2_000)
    for i in range(KEYS):
        values = [f"text {i}", generator.randbytes(40), [str(i), "", 'é"\n'], [], "", '\ufeff\0\x1b\\"\r\n😀\u2028', '["no list"]']
        yield record(b"k/%08d" % i + [b"", b"\xff", b"\n"][i % 3], values[i % 7])


def test_mixed_keys_survive_a_round_trip(cluster, tmp_path):
    file = tmp_path / "keys.jsonl"
    load(cluster, lines(mixed()))
    assert json.loads(run(cluster, "export", "--file", file, "--output", "json").stderr)["keys"] == KEYS + 2
    for line, expected in zip(file.read_bytes().splitlines(), mixed(), strict=True):
        assert json.loads(line) == expected
    cluster.cli("--timeout", "60s", "del", "--all")
    assert exported(cluster) == []
    assert cluster.cli("import", "--file", file) == f"imported {KEYS + 2:,} keys\n"
    assert run(cluster, "export").stdout == file.read_bytes()
    assert run(cluster, "get", "--raw", "a" * 65_536).stdout == random.Random(1).randbytes(3 << 19)


def listing(cluster, *words):
    return run(cluster, "get", "--prefix", *words, "-w", "json").stdout


def test_our_own_listing_survives_a_round_trip(cluster):
    load(cluster, lines(mixed()))
    before, content = run(cluster, "export").stdout, listing(cluster, "a") + listing(cluster, "missing") + listing(cluster, "k/")
    cluster.cli("del", "--prefix", "a")
    cluster.cli("--timeout", "60s", "del", "--prefix", "k/")
    assert load(cluster, content).stdout == f"imported {KEYS + 1:,} keys\n".encode()
    assert run(cluster, "export").stdout == before
    assert b"warning: the input is empty" in load(cluster, listing(cluster, "missing")).stderr


def test_our_own_listing_is_refused_if_it_lacks_data(cluster):
    records = numbered(3, "precious")
    load(cluster, lines(records))
    cluster.cli("set", "--ttl", "1h", "leased", "v")
    cut = listing(cluster, "k", "--limit", "2")
    assert len(json.loads(cut)["entries"]) == 2
    assert b"--limit" in load(cluster, cut, status=65).stderr
    assert b"--keys-only" in load(cluster, listing(cluster, "k", "--keys-only"), status=65).stderr
    assert b"the end of the input" in load(cluster, listing(cluster, "k").partition(b"]")[0], status=65).stderr
    assert b"--leased skip" in load(cluster, listing(cluster, "leased"), status=64).stderr
    assert load(cluster, listing(cluster, "k", "--limit", "3")).stdout == b"imported 3 keys\n"
    assert exported(cluster, "k") == records
    load(cluster, listing(cluster, "k", "--keys-only"), "--accept-loss")
    assert exported(cluster, "k") == numbered(3, "")


def test_every_format_and_encoding_gives_the_same_keys(cluster):
    pairs = [("a/é😀", b"test"), ("b", b"\0\xff"), ("c/", b"")]
    expected = [record(*pair) for pair in pairs]
    kvs = [{"key": b64(key.encode()), "mod_revision": 2} | ({"value": b64(value)} if value else {}) for key, value in pairs]
    etcd = {"header": {"cluster_id": 2**64 - 1}, "kvs": kvs, "count": 3}
    consul = [{"key": key, "flags": 0, "value": b64(value)} for key, value in pairs]
    windows = "\r\n\r\n".join(json.dumps(each, ensure_ascii=False) for each in expected)
    files = [json.dumps(document, indent=indent).encode() for document in (etcd, consul) for indent in (None, "\t")]
    files += [f"\ufeff{windows}".encode(encoding) for encoding in ("utf-8", "utf-16-le", "utf-16-be")]
    for content in [*files, lines(kvs), lines([{"key": "a/é😀", "value": "test"}, *expected[1:]])]:
        load(cluster, content)
        assert exported(cluster) == expected, content
        cluster.cli("del", "--all")


def test_bad_input_is_named_by_line_and_nothing_is_written(cluster):
    good = lines(numbered(2, "v"))
    for bad, problem in [
        (b'{"key":"a","value":"b"', "incomplete record"), (b'{"key":"a","value":', "incomplete record"),
        (b'{"key":"a', "unterminated"), (b'{"key":"a"}', "missing field"), (b'{"key":"","value":""}', "empty"),
        (b'{"key":"a","value":1}', "expected a string"), (b'{"key":"a","value":{"list":[1]}}', "expected a string"),
        (b'{"key":"a","vaule":""}', "unknown field"), (b'{"key":"a","key":"b"}', "duplicate"), (b"a=b", "JSON object"),
        (b'{"key":{"base64":"!"}}', "base64"), (b'{"key":"\xe9"}', "UTF-8"), (rb'{"key":"\ud800"}', "surrogate"),
        (b'[{"key":"a","value":"test"}]', "ambiguous"), (lines([record("a" * 65_537, "")]), "limit"),
    ]:
        said = load(cluster, good + bad + b"\n" + good, status=65).stderr.decode()
        assert "line 3:" in said and problem in said and "nothing was written" in said
    batches = lines(numbered(2_500, "v"))
    assert b"line 2501:" in load(cluster, batches + b"{", status=65).stderr
    assert b"line 2501:" in load(cluster, batches + lines([record("large", "x" * (2 << 20))]), status=2).stderr
    assert load(cluster, good, "--dry-run").stdout == b"would import 2 keys\n"
    load(cluster, good, "--data-dir", "unused", status=64)
    assert exported(cluster) == []


def test_leased_keys_become_permanent_or_are_skipped(cluster):
    cluster.cli("set", "--ttl", "1h", "leased", "v")
    content = run(cluster, "export").stdout
    cluster.cli("del", "leased")
    for words in (), ("--dry-run",), ("--accept-loss",):
        assert b"--leased skip" in load(cluster, content, *words, status=64).stderr
    load(cluster, content, "--leased", "skip")
    assert exported(cluster) == []
    assert b"1 key will not expire" in load(cluster, content, "--leased", "keep").stderr
    assert exported(cluster) == [record("leased", "v")]


def test_a_listing_that_lacks_data_is_refused_before_any_write(cluster):
    bare = [{"key": b64(key), "mod_revision": 2} for key in (b"a", b"b")]
    full = {"kvs": [each | {"value": b64(b"precious")} for each in bare]}
    for documents, problem in [([{"kvs": bare[:1]}], b"--keys-only"), (bare, b"--keys-only"), ([full, {"kvs": bare}], b"--keys-only"),
                               ([full | {"more": True}], b"--limit"), ([[{"key": "a", "flags": 7, "value": ""}]], b"flags")]:
        load(cluster, lines([full]))
        for words in (), ("--dry-run",), ("--output", "json"):
            said = load(cluster, lines(documents), *words, status=65).stderr
            assert problem in said and b"--accept-loss" in said
        assert exported(cluster) == [record("a", "precious"), record("b", "precious")]
        assert problem in load(cluster, lines(documents), "--accept-loss").stderr
    load(cluster, lines([full, {"kvs": bare[:1]}]))
    assert exported(cluster) == [record("a", ""), record("b", "precious")]


@pytest.mark.cluster(members=1, flags=["--max-txn-ops", "128", "--max-request-size", "4KiB"])
def test_batches_fit_lowered_limits_and_the_last_duplicate_wins(cluster):
    records = numbered(1_000, "v" * 50)
    last = record("k000999", "last")
    load(cluster, lines([*records, last]))
    assert exported(cluster) == [*records[:-1], last]


def assert_reports_what_was_written(cluster, report, records, *words):
    written = [each for first, last in report["written_records"] for each in records[first - 1:last]]
    assert 0 < len(written) == report["keys"] < len(records)
    assert exported(cluster, *words) == written


@pytest.mark.cluster(members=1, flags=["--quota", "1MiB"])
def test_a_full_store_stops_the_import(cluster):
    records = numbered(500, "v" * 10_000)
    assert_reports_what_was_written(cluster, json.loads(load(cluster, lines(records), "--output", "json", status=2).stderr), records)
    usage = json.loads(cluster.cli("du", "--output", "json"))
    assert usage["store_bytes"] >= usage["quota_bytes"] == 1 << 20


def test_input_without_keys_gives_a_warning(cluster):
    for content in (b"", b" \r\n", b"\xef\xbb\xbf", b"[]", b'{"header":{"revision":1}}'):
        for words in [(), ("--dry-run",)]:
            assert b"warning: the input is empty" in load(cluster, content, *words).stderr
    assert "empty" in json.loads(load(cluster, b"", "--output", "json").stdout)["warnings"][0]


def assert_dry_run_agrees(cluster, records, status, *words, reader=()):
    before = exported(cluster, *reader)
    said = load(cluster, lines(records), "--dry-run", *words, status=status).stderr
    assert exported(cluster, *reader) == before
    load(cluster, lines(records), *words, status=status)
    return said


@pytest.mark.cluster(members=1, flags=["--quota", "1MiB", "--max-value-size", "16KiB"])
def test_a_dry_run_knows_the_size_limit_and_the_quota(cluster):
    assert b"line 2" in assert_dry_run_agrees(cluster, [record("a", ""), record("b", "v" * 20_000)], 2)
    assert_dry_run_agrees(cluster, numbered(90, "v" * 10_000), 0)
    # Overwriting takes no room.
    assert assert_dry_run_agrees(cluster, numbered(90, "w" * 10_000), 0) == b""
    assert b"quota" in assert_dry_run_agrees(cluster, numbered(300, "v" * 10_000), 2)
    assert b"quota" in assert_dry_run_agrees(cluster, [record("one more", "")], 2)
    cluster.kill()
    assert b"not checked" in load(cluster, lines([record("a", "")]), "--dry-run", "--timeout", "100ms").stderr


def test_a_dry_run_knows_the_permissions(cluster):
    for line in ("user add root", "user grant root root", "user add app", "role add app", "role grant app write k --prefix",
                 "user grant app app", "auth enable"):
        cluster.cli(*line.split(), input="secret\n")
    app, root, records = ("--user", "app:secret"), ("--user", "root:secret"), numbered(5, "v")
    assert b"were not checked" in cluster.try_cli("import", "--file", "-", "--dry-run", input=lines(records), text=False, status=0).stderr
    cluster.try_cli("import", "--file", "-", input=lines(records), text=False, status=2)
    assert_dry_run_agrees(cluster, records, 0, *app, reader=root)
    assert b"line 6" in assert_dry_run_agrees(cluster, [*records, record("other", ""), *records], 2, *app, reader=root)


def test_an_import_waits_for_a_rate_limit_and_can_be_interrupted(cluster, tmp_path):
    for line in ("user add root", "user grant root root", "user add slow", "user grant slow root",
                 "user limit slow --requests 2", "auth enable"):
        cluster.cli(*line.split(), input="secret\n")
    records, file = numbered(20_000, "v"), tmp_path / "keys.jsonl"
    file.write_bytes(lines(records))
    process = background(cluster, "import", "--file", file, "--user", "slow:secret", "--output", "json")
    eventually(lambda: process.poll() is not None or int(cluster.cli("--user", "root:secret", "keys", "--count")) >= 3_000,
               "three batches are written", pause=0.1)
    process.send_signal(signal.SIGINT)
    report = json.loads(process.communicate()[1])
    assert (process.returncode, report["error"]) == (3, "import interrupted")
    assert_reports_what_was_written(cluster, report, records, "--user", "root:secret")


def test_an_export_shows_one_revision(cluster):
    records = numbered(300, "v" * 10_000)
    load(cluster, lines([*records, record("other", "")]))
    process = background(cluster, "export", "k", "--output", "json", bufsize=0)
    first = process.stdout.read(1)
    cluster.cli("del", "--prefix", "k")
    rest, summary = process.communicate()
    assert [json.loads(line) for line in (first + rest).splitlines()] == records
    assert exported(cluster, "k000299", "--at", str(json.loads(summary)["revision"])) == records[-1:]


def test_a_failed_export_exits_non_zero_and_keeps_the_previous_file(cluster, tmp_path):
    cluster.cli("set", "k", "v")
    with open("/dev/full", "wb") as full:
        assert b"No space left" in run(cluster, "export", stdout=full, status=74).stderr
    file = tmp_path / "keys.jsonl"
    run(cluster, "export", "--file", file)
    previous = file.read_text()
    cluster.kill()
    run(cluster, "export", "--file", file, "--timeout", "100ms", status=3)
    assert [path.read_text() for path in tmp_path.iterdir()] == [previous]


def test_du_lists_the_largest_folders_first(cluster):
    load(cluster, lines([record("a/x/1", "v" * 95), record("a/x/2", "v" * 95), record("a/y", "v" * 7), record("z\x1b/1", "v" * 996),
                         *numbered(200, "")]))

    def rows(*words):
        return [(row["name"], row["keys"], row["bytes"]) for row in json.loads(cluster.cli("du", "--output", "json", *words))["entries"]]

    assert rows("--limit", "3") == [("z\x1b/", 1, 1_000), ("a/", 3, 210), ("k000000", 1, 7)]
    assert rows("a") == rows("a/") == [("a/x/", 2, 200), ("a/y", 1, 10)]
    assert (len(rows()), len(rows("--limit", "0")), rows("missing")) == (50, 202, [])
    text = cluster.cli(input="du\n")
    assert "(152 more" in text and "204  (total)" in text and "\x1b" not in text

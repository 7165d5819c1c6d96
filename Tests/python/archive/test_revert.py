"""`swiftwater revert` puts a prefix of a running cluster back."""

import json
import shlex
import signal
import subprocess

from archive_rig import now, rpc
from expect import eventually


def revert(cluster, *words, **options):
    command = [cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], "revert", *map(str, words)]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)


def wait_for_question(process):
    said = ""
    while not said.endswith("[y/N] "):
        character = process.stderr.read(1)
        assert character, said
        said += character


def test_a_prefix_comes_back_as_writes_that_watchers_see(archiving):
    cluster, keys = archiving.cluster()
    for key in (b"a/gone", b"a/changed", b"a/same", b"a/\xff\x1b[2J", b"b"):
        keys.put(key, b"old")
    before, when = keys.all(), now()
    keys.delete(b"a/gone")
    for key in (b"a/changed", b"a/new", b"a/\xff\x1b[2J", b"b"):
        revision = keys.put(key, b"new")
    after = keys.all()
    preview = cluster.cli("revert", "a/", "--to", when, "--dry-run")
    assert all(line in preview for line in ("+ a/gone", "~ a/changed", "- a/new")) and "a/same" not in preview and "\x1b" not in preview
    for answer in ("", "n\n"):
        cluster.cli("revert", "a/", "--to", when, input=answer, status=2)
    assert keys.all() == after
    assert "reverted 4 keys" in cluster.cli("revert", "a/", "--to", when, input="y\n")
    assert keys.values() == {key: b"old" for key in before} | {b"b": b"new"}
    assert keys.all()[b"a/same"] == before[b"a/same"]
    request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"a/", range_end=b"a0", start_revision=revision + 1))
    events = (event for response in keys.watches.Watch(iter([request]), timeout=10) for event in response.events)
    assert [next(events).kv.mod_revision - revision for _ in range(4)] == [1, 2, 3, 4]
    assert "nothing to change" in cluster.cli("revert", "a/", "--to", when)


def test_a_key_that_changes_after_the_preview_is_left_alone(archiving):
    cluster, keys = archiving.cluster()
    for key in (b"a/1", b"a/2", b"a/3"):
        revision = keys.put(key, b"old")
    keys.delete(b"a/")
    keys.put(b"a/2", b"wrong")
    keys.put(b"a/4", b"wrong")
    process = revert(cluster, "a/", "--to", revision)
    wait_for_question(process)
    for key in (b"a/1", b"a/2", b"a/4"):
        keys.put(key, b"newer")
    output, _ = process.communicate("yes\n")
    assert process.returncode == 2 and "3 keys changed after the preview" in output
    assert keys.values() == {b"a/1": b"newer", b"a/2": b"newer", b"a/3": b"old", b"a/4": b"newer"}


def test_keys_keep_a_living_lease_and_are_left_out_when_it_has_ended(archiving):
    cluster, keys = archiving.cluster()
    living, ended, ending = (keys.grant(600) for _ in range(3))
    for key, lease in [(b"a/living", living), (b"a/ended", ended), (b"a/ending", ending)]:
        revision = keys.put(key, b"v", lease=lease)
    keys.delete(b"a/")
    keys.revoke(ended)
    process = revert(cluster, "a/", "--to", revision)
    wait_for_question(process)
    keys.revoke(ending)
    output, _ = process.communicate("y\n")
    assert process.returncode == 0 and "! a/ended" in output and "! a/ending" in output
    assert {key: facts[4] for key, facts in keys.all().items()} == {b"a/living": living}
    report = json.loads(cluster.cli("--output", "json", "revert", "a/", "--to", str(revision), "--without-leases", "--yes"))
    assert (report["written"], report["lease_ended"]) == (2, ["a/ended", "a/ending"])
    assert {key: facts[4] for key, facts in keys.all().items()} == {b"a/living": living, b"a/ended": 0, b"a/ending": 0}


def test_the_archive_serves_when_history_is_compacted_and_an_interrupted_revert_is_finished(archiving):
    cluster, keys = archiving.cluster()
    prefix = "it's $HOME/"
    lines = [json.dumps({"key": f"{prefix}{i}", "value": {"data": f"{i}"}}) for i in range(20_000)]
    cluster.cli("import", "--file", "-", input="\n".join(lines))
    before, when = keys.values(), now()
    keys.kv.Compact(rpc.CompactionRequest(revision=keys.delete(prefix.encode())))
    errors = revert(cluster, prefix, "--to", when, "--yes").communicate()[1]
    assert "compacted" in errors and archiving.url in errors
    cluster.wait_for_archive()
    process = revert(cluster, prefix, "--to", when, "--from", archiving.url, "--yes")
    eventually(lambda: keys.kv.Range(rpc.RangeRequest(key=b"\0", range_end=b"\0", count_only=True)).count, "it begins", 60)
    cluster.processes[0].send_signal(signal.SIGSTOP)
    process.send_signal(signal.SIGINT)
    cluster.processes[0].send_signal(signal.SIGCONT)
    errors = process.communicate()[1]
    assert process.returncode == 3 and len(keys.all()) < len(lines)
    command = errors.split("to finish, run: swiftwater")[1].strip()
    subprocess.run(["bash", "-c", f"{shlex.quote(str(cluster.binaries / 'swiftwater'))} {command} --yes"], check=True, capture_output=True)
    assert keys.values() == before


def test_a_time_that_nothing_covers_is_refused(archiving):
    cluster, keys = archiving.cluster()
    assert "no member remembers" in revert(cluster, "a/", "--to", "1h", "ago").communicate()[1]
    shown = archiving.archive.rename(archiving.directory / "behind")
    archiving.archive.touch()
    keys.put(b"a/1", b"not archived")
    assert "has not reached" in revert(cluster, "a/", "--to", now(), "--from", shown.as_uri(), "--yes").communicate()[1]
    assert keys.values() == {b"a/1": b"not archived"}

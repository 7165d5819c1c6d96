"""`swiftwater revert` puts a prefix of a running cluster back."""

import json
import shlex
import shutil
import signal
import subprocess

import pytest

from archive_rig import FAST, now, rpc
from expect import eventually

pytestmark = pytest.mark.suite(io_threads=2)


def revert(cluster, *words):
    command = [cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], "revert", *words]
    return cluster.spawn("revert", *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True).child


def wait_for_question(process):
    said = ""
    while not said.endswith("[y/N] "):
        character = process.stderr.read(1)
        assert character, said
        said += character


@pytest.mark.main_path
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
    events = (event for response in keys.watches.Watch(iter([request]), timeout=60) for event in response.events)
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
    process = revert(cluster, "a/", "--to", revision, "--include-leased")
    wait_for_question(process)
    keys.revoke(ending)
    output, _ = process.communicate("y\n")
    assert process.returncode == 0 and "! a/ended" in output and "! a/ending" in output
    assert {key: facts[4] for key, facts in keys.all().items()} == {b"a/living": living}
    report = json.loads(cluster.cli("--output", "json", "revert", "a/", "--to", str(revision), "--without-leases", "--yes"))
    assert (report["written"], report["lease_ended"]) == (2, ["a/ended", "a/ending"])
    assert {key: facts[4] for key, facts in keys.all().items()} == {b"a/living": living, b"a/ended": 0, b"a/ending": 0}


@pytest.mark.parametrize("source", ["history", "archive"])
def test_keys_of_live_leases_are_left_alone_and_listed(archiving, source):
    cluster, keys = archiving.cluster(*FAST)
    lease, other, ended = (keys.grant(600) for _ in range(3))
    for key in (b"a/changed", b"a/detached", b"a/moved", b"a/released", b"a/same"):
        keys.put(key, b"old", lease)
    keys.put(b"a/taken-over", b"old", ended)
    keys.put(b"a/attached", b"old")
    revision = keys.put(b"a/plain", b"old")
    before = keys.values()
    keys.revoke(ended)
    keys.delete(b"a/released")
    for key in (b"a/attached", b"a/changed", b"a/created", b"a/taken-over"):
        keys.put(key, b"new", lease)
    keys.put(b"a/moved", b"old", other)
    keys.put(b"a/detached", b"new")
    cluster.cli("set", "a/leader", "n7", "--if-absent", "--ttl", "10m")
    keys.put(b"a/plain", b"new")
    after = keys.all()
    cluster.wait_for_archive()
    words = ["revert", "a/", "--to", revision, "--without-leases", *(["--from", archiving.url] if source == "archive" else [])]
    left = [f"a/{name}" for name in ("attached", "changed", "created", "detached", "leader", "moved", "released", "taken-over")]
    done = cluster.try_cli(*words, "--dry-run", status=2)
    assert "8 keys of live leases" in done.stdout and all(f"! {key}\n" in done.stdout for key in left) and "--include-leased" in done.stderr
    report = cluster.json(*words, "--yes", status=2)
    assert (report["lease_live"], report["lease_ended"], report["written"]) == (left, [], 1)
    assert keys.values()[b"a/plain"] == b"old" and keys.all() | {b"a/plain": after[b"a/plain"]} == after
    assert "nothing to change" not in cluster.cli(*words, "--yes", status=2)
    assert cluster.json(*words, "--yes", "--include-leased")["lease_live"] == []
    assert keys.values() == before


@pytest.mark.parametrize("flags", [[], ["--include-leased"]])
def test_a_key_that_gets_a_lease_after_the_preview_is_left_alone(archiving, flags):
    cluster, keys = archiving.cluster()
    keys.put(b"a/restore", b"old")
    revision = keys.put(b"a/overwrite", b"old")
    keys.delete(b"a/restore")
    for key in (b"a/overwrite", b"a/delete"):
        keys.put(key, b"new")
    process = revert(cluster, "a/", "--to", revision, *flags)
    wait_for_question(process)
    lease = keys.grant(600)
    for key in (b"a/restore", b"a/overwrite", b"a/delete"):
        keys.put(key, b"new", lease)
    held = keys.all()
    _, errors = process.communicate("y\n")
    assert process.returncode == 2 and keys.all() == held
    assert ("--include-leased" in errors) == bool(flags), "the command for a new preview keeps the flag"


def test_a_lock_keeps_its_queue_and_an_earlier_holder_does_not_return(archiving):
    cluster, keys = archiving.cluster()

    def join(name):
        count = len(keys.all())
        holder = cluster.spawn(name, cluster.binaries / "swiftwater", "--endpoints", cluster.endpoints[0], "lock", "a/lock", "--", "cat",
                               stdin=subprocess.PIPE).child
        eventually(lambda: len(keys.all()) > count, f"the {name} has its key")
        return holder
    first = join("first")
    [(key, facts)] = keys.all().items()
    first.communicate()
    join("holder")
    join("waiter")
    queue = keys.all()
    words = ["revert", "a/", "--to", facts[2], "--yes", "--without-leases"]
    report = cluster.json(*words, status=2)
    assert (report["lease_live"], report["lease_ended"]) == ([name.decode() for name in queue], [key.decode()])
    assert keys.all() == queue
    cluster.cli(*words, "--include-leased")
    assert list(keys.all()) == [key]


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
    eventually(lambda: keys.kv.Range(rpc.RangeRequest(key=b"\0", range_end=b"\0", count_only=True)).count, "it begins")
    cluster[0].pause()
    process.send_signal(signal.SIGINT)
    cluster[0].resume()
    errors = process.communicate()[1]
    assert process.returncode == 3 and len(keys.all()) < len(lines)
    command = errors.split("to finish, run: swiftwater")[1].strip()
    cluster.run("bash", "-c", f"{shlex.quote(str(cluster.binaries / 'swiftwater'))} {command} --yes", status=0)
    assert keys.values() == before


def test_a_time_that_nothing_covers_is_refused(archiving):
    cluster, keys = archiving.cluster()
    assert "no member remembers" in revert(cluster, "a/", "--to", "1h", "ago").communicate()[1]
    shown = archiving.archive.rename(archiving.directory / "behind")
    archiving.archive.touch()
    keys.put(b"a/1", b"not archived")
    assert "has not reached" in revert(cluster, "a/", "--to", now(), "--from", shown.as_uri(), "--yes").communicate()[1]
    assert keys.values() == {b"a/1": b"not archived"}


def test_several_prefixes_are_one_plan_and_an_exact_key_is_no_prefix(archiving):
    cluster, keys = archiving.cluster()
    for key in (b"a/1", b"a/b/1", b"c/1", b"shop", b"z"):
        revision = str(keys.put(key, b"old"))
    for prefix in (b"a", b"c", b"shop", b"z"):
        keys.delete(prefix)
    keys.put(b"shop-eu", b"new")
    assert "reverted 1 key" in cluster.cli("revert", "--exact", "shop", "--to", revision, "--yes")
    report = json.loads(cluster.cli("--output", "json", "revert", "c/", "a/b/", "a/", "c/", "--to", revision, "--yes"))
    assert (report["restore"], report["written"]) == (["a/1", "a/b/1", "c/1"], 3)
    for words in (["a/", ""], ["--exact", ""], ["--exact", "--prefix", "a/"], ["minutes", "ago", "a/"], []):
        cluster.cli("revert", "--yes", "--to", "2", *words, status=64)
    assert set(keys.all()) == {b"a/1", b"a/b/1", b"c/1", b"shop", b"shop-eu"}


@pytest.mark.parametrize("has_same_id", [False, True])
def test_the_archive_of_another_cluster_must_be_named(archiving, has_same_id):
    cluster, keys = archiving.cluster(*FAST)
    revision = keys.put(b"k", b"staging")
    when, timeline, own = now(), cluster.wait_for_archive()["timeline"], (archiving.directory / "own").as_uri()
    cluster.stop()
    if has_same_id:
        shutil.rmtree(cluster[0].data)
        keys = cluster.resume(["--archive", own])
    else:
        cluster, keys = archiving.cluster(url=own)
    keys.put(b"k", b"production")
    for words in ([when, "--yes"], [revision, "--dry-run"]):
        assert f"--timeline {timeline}" in revert(cluster, "k", "--from", archiving.url, "--to", *words).communicate()[1]
    assert keys.values() == {b"k": b"production"}
    output = cluster.cli("revert", "k", "--to", when, "--from", archiving.url, "--timeline", timeline, "--yes")
    assert f"cluster {timeline[:16]}, timeline {timeline}, revision {revision} as of 2" in output
    assert keys.values() == {b"k": b"staging"}


def test_a_dry_run_finds_what_the_cluster_would_refuse(archiving):
    cluster, keys = archiving.cluster(*FAST, "--quota", "10MiB")
    for key in (b"a/1", b"b/1"):
        revision = keys.put(key, b"old")
    keys.delete(b"a/")
    keys.delete(b"b/")
    cluster.wait_for_archive()

    def check_refusal(said, *words):
        for flag in ("--dry-run", "--yes"):
            process = revert(cluster, "a/", "b/", "--to", revision, "--from", archiving.url, flag, *words)
            assert said in process.communicate()[1] and process.returncode == 2
    for i in range(10):
        keys.put(b"junk/%d" % i, bytes(1 << 20))
    check_refusal("quota")
    assert "reverted 12 keys" in cluster.cli("revert", "--all", "--to", str(revision), "--from", archiving.url, "--yes")
    keys.put(b"a/1", b"new")
    keys.put(b"b/1", b"new")
    for user in ("root", "ann"):
        cluster.cli("user", "add", user, input="secret\n")
    for line in ("user grant root root", "role add r", "role grant r readwrite a/ --prefix", "role grant r read b/ --prefix",
                 "user grant ann r", "auth enable"):
        cluster.cli(*line.split())
    check_refusal("cannot write b/1", "--user", "ann:secret")
    assert "new" in cluster.cli("--user", "ann:secret", "get", "a/1")

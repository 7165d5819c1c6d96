"""A command under `swiftwater lock` runs as it would from the shell."""

import os
import signal
import subprocess
from pathlib import Path

import pytest
from expect import eventually
from rig import free_ports

pytestmark = [pytest.mark.suite(quick=True), pytest.mark.cluster(members=1)]
# After SIGTERM, it starts a cleanup command that lasts until the file `go` exists. It also ends with the test's directory.
WORKER = """
trap 'sh -c "touch $1.told; while [ ! -e go -a -e worker ]; do sleep 0.05; done; touch $1.cleaned"; exit' TERM
echo $$ >$1.new && mv $1.new $1.pid
while [ -e worker ]; do sleep 0.05; done
"""


def test_the_command_inherits_open_descriptors(shared, tmp_path):
    (tmp_path / "input").write_text("inherited")
    with open(tmp_path / "input") as file:
        assert shared.cli("lock", "job", "--", "cat", f"/dev/fd/{file.fileno()}", pass_fds=[file.fileno()]) == "inherited"


def test_the_command_is_found_through_a_relative_path_entry(shared, tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/greet").write_text("#!/bin/sh\necho hello\n")
    (tmp_path / "bin/greet").chmod(0o755)
    assert shared.cli("lock", "job", "--", "greet", cwd=tmp_path, env={"PATH": "bin"}) == "hello\n"


def test_a_killed_command_releases_the_lock(shared):
    shared.cli("lock", "job", "--", "sh", "-c", "kill -9 $$", status=128 + 9)
    assert "job" not in shared.cli("keys")


@pytest.fixture
def lock(shared, rig):
    """Starts a script under a lock, and waits for the workers that it starts with `sh worker NAME`."""
    (rig.directory / "worker").write_text(WORKER)

    def start(script, *workers, prefix=(), ttl="10m", verb=("lock",)):
        holder = rig.spawn("lock", *prefix, shared.binaries / "swiftwater", "--endpoints", shared[0].endpoint, verb[0], "--ttl", ttl,
                           rig.directory.name, *verb[1:], "--", "sh", "-c", script, stdin=subprocess.PIPE, start_new_session=True)
        wait_for_files(rig, "pid", workers)
        return holder
    return start


def wait_for_files(rig, suffix, workers):
    eventually(lambda: all((rig.directory / f"{name}.{suffix}").exists() for name in workers), f"{workers} each have a .{suffix}")


def state(rig, worker):
    return Path(f"/proc/{(rig.directory / f'{worker}.pid').read_text().strip()}/stat").read_text().split()[2]


def has_ended(rig, worker):
    try:
        return state(rig, worker) == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def finish_cleanup(rig, holder, workers):
    """Returns the holder's exit code."""
    wait_for_files(rig, "told", workers)
    holder.assert_running()
    (rig.directory / "go").touch()
    code = holder.wait_for_exit()
    assert all((rig.directory / f"{name}.cleaned").exists() for name in workers)
    return code


def test_a_signal_reaches_every_descendant_and_the_lock_is_renewed_until_all_have_ended(shared, rig, lock):
    workers = ["orphan", "daemon", "child"]
    holder = lock("(sh worker orphan &); (setsid sh worker daemon &); sh worker child; true", *workers, ttl="5s")
    assert os.getpgid(int((rig.directory / "child.pid").read_text())) == holder.pid
    holder.child.terminate()
    wait_for_files(rig, "told", workers)
    shared.cli("set", "timer", "", "--ttl", "6s")
    eventually(lambda: "timer" not in shared.cli("keys"), "an unrenewed lease has expired")
    assert rig.directory.name in shared.cli("keys")
    assert finish_cleanup(rig, holder, workers) == 128 + signal.SIGTERM
    assert rig.directory.name not in shared.cli("keys")


def test_a_loss_reaches_every_descendant(shared, rig, lock):
    holder = lock("sh worker child; true", "child")
    shared.cli("del", "--prefix", rig.directory.name)
    assert finish_cleanup(rig, holder, ["child"]) == 2 and "its key was deleted" in holder.log()


def test_no_process_escapes_by_starting_during_the_signal(rig, lock):
    holder = lock("for i in 1 2 3; do (for _ in $(seq 100); do sleep 100 & touch $i.pid; done; wait) & done; wait", "1", "2", "3")
    try:
        assert holder.stop() == 128 + signal.SIGTERM
    finally:
        # This also removes any survivor.
        with pytest.raises(ProcessLookupError):
            os.killpg(holder.pid, signal.SIGKILL)


@pytest.mark.parametrize("trap", ["", "trap 'exit 0' INT;"], ids=["killed", "exits"])
def test_ctrl_c_that_ends_the_script_first_still_ends_its_worker(rig, lock, trap):
    # A shell's background commands ignore SIGINT.
    holder = lock(f"{trap} echo $$ >script.pid; sh worker child & wait", "child")
    holder.pause()
    os.killpg(holder.pid, signal.SIGINT)
    eventually(lambda: has_ended(rig, "script"), "the script ends")
    holder.resume()
    assert finish_cleanup(rig, holder, ["child"]) == (0 if trap else 128 + signal.SIGINT)


def test_after_a_normal_exit_nobody_is_signalled_or_awaited(shared, rig, lock):
    holder = lock("sh worker daemon & read _; exit 7", "daemon")
    holder.child.stdin.close()
    assert holder.wait_for_exit() == 7 and rig.directory.name not in shared.cli("keys")
    assert state(rig, "daemon") in "RSD" and not (rig.directory / "daemon.told").exists()


def test_orphans_are_reaped_and_the_callers_own_children_are_spared(rig, lock):
    caller = ["sh", "-c", 'sh worker earlier & exec "$@"', "sh"]
    holder = lock("(sh worker orphan &); read _", "earlier", "orphan", prefix=caller)
    orphan = int((rig.directory / "orphan.pid").read_text())
    os.kill(orphan, signal.SIGKILL)
    eventually(lambda: not Path(f"/proc/{orphan}").exists(), "the orphan is reaped")
    assert holder.stop() == 128 + signal.SIGTERM
    assert state(rig, "earlier") in "RSD" and not (rig.directory / "earlier.told").exists()


def kill_by_name(holder):
    holder.pause()
    subprocess.run(["pkill", "-KILL", "--parent", str(holder.pid), "swiftwater"], check=False)
    holder.child.kill()


DEATHS = {
    "SIGKILL": lambda holder: holder.child.kill(),
    "SIGUSR1": lambda holder: holder.child.send_signal(signal.SIGUSR1),
    "group": lambda holder: os.killpg(holder.pid, signal.SIGKILL),
    "name": kill_by_name,
}


@pytest.mark.parametrize("verb", [("lock",), ("elect", "me")], ids=lambda verb: verb[0])
@pytest.mark.parametrize("death", DEATHS)
def test_no_descendant_outlives_a_holder_that_dies(shared, rig, lock, verb, death):
    workers = ["orphan", "daemon", "child"]
    holder = lock("(sh worker orphan &); (setsid env -i sh worker daemon &); sh worker child; true", *workers, verb=verb)
    DEATHS[death](holder)
    eventually(lambda: all(has_ended(rig, worker) for worker in workers), "all workers end")
    assert rig.directory.name in shared.cli("keys")


def test_a_holder_that_is_killed_during_a_slow_shutdown_takes_it_along(rig, lock):
    holder = lock("sh worker child; true", "child")
    holder.child.terminate()
    wait_for_files(rig, "told", ["child"])
    holder.child.kill()
    eventually(lambda: has_ended(rig, "child"), "the worker ends")
    assert not (rig.directory / "child.cleaned").exists()


def test_the_holder_stops_the_command_if_the_guard_is_killed(rig, lock):
    holder = lock("sh worker child; true", "child")
    subprocess.run(["pkill", "-KILL", "--parent", str(holder.pid), "--exact", "lock-guard"], check=True)
    assert finish_cleanup(rig, holder, ["child"]) == 128 + signal.SIGKILL


@pytest.mark.parametrize("is_stopping", [False, True], ids=["working", "stopping"])
def test_a_loss_is_reported_at_once_and_ends_a_command_that_does_not_stop(shared, rig, lock, is_stopping):
    holder = lock("sh worker child; true", "child")
    if is_stopping:
        holder.child.terminate()
        wait_for_files(rig, "told", ["child"])
    shared.cli("del", "--prefix", rig.directory.name)
    eventually(lambda: "is lost" in holder.log(), "the loss is reported")
    assert not has_ended(rig, "child")
    assert holder.wait_for_exit() == 2 and holder.log().count("is lost") == 1
    assert has_ended(rig, "child") and not (rig.directory / "child.cleaned").exists()


def test_the_commands_exit_does_not_hang_up_a_group_with_a_stopped_process(shared, rig):
    script = 'sleep 100 & kill -STOP $!; "$@" lock job -- sleep 0.2; cut -d" " -f3 /proc/$!/stat; kill -KILL $!'
    caller = rig.spawn("caller", "sh", "-c", script, "sh", shared.binaries / "swiftwater", "--endpoints", shared[0].endpoint,
                       start_new_session=True)
    assert (caller.wait_for_exit(), caller.log()) == (0, "T\n")


def test_a_command_that_does_not_exist_is_named(shared, rig):
    holder = rig.spawn("lock", shared.binaries / "swiftwater", "--endpoints", shared[0].endpoint,
                       "lock", "missing", "--", "no-such-program")
    assert holder.wait_for_exit() == 2 and "cannot start no-such-program: No such file" in holder.log()
    assert "missing" not in shared.cli("keys")


def ignored_signals(pid):
    mask = int(Path(f"/proc/{pid}/status").read_text().split("SigIgn:")[1].split()[0], 16)
    return {number for number in (signal.SIGHUP, signal.SIGINT, signal.SIGPIPE, signal.SIGTERM) if mask >> (number - 1) & 1}


IGNORING = ["sh", "-c", 'trap "" HUP INT PIPE; exec "$@"', "sh"]


@pytest.mark.parametrize("prefix", [[], IGNORING], ids=["none", "three"])
def test_the_command_ignores_the_signals_that_the_caller_ignores(rig, lock, prefix):
    lock("echo $$ >script.pid; touch started.pid; read _", "started", prefix=prefix)
    expected = {signal.SIGHUP, signal.SIGINT, signal.SIGPIPE} if prefix else set()
    assert ignored_signals(int((rig.directory / "script.pid").read_text())) == expected


@pytest.mark.parametrize("words", ["lock held", "elect office me", "elect office", "watch k", "dashboard --port {0}",
                                   "up --nodes 1 --base-port {0} --http-base-port {1}"])
def test_a_signal_that_was_ignored_at_the_start_stays_ignored(shared, rig, words):
    process = rig.spawn("endless", *IGNORING, shared.binaries / "swiftwater", "--endpoints", shared[0].endpoint,
                        *words.format(*free_ports(2)).split())

    def handles_sigterm():
        caught = Path(f"/proc/{process.pid}/status").read_text().split("SigCgt:")[1].split()[0]
        return int(caught, 16) >> (signal.SIGTERM - 1) & 1
    eventually(handles_sigterm, "the command has installed its handlers")
    assert ignored_signals(process.pid) == {signal.SIGHUP, signal.SIGINT, signal.SIGPIPE}
    process.stop()


def test_a_daemon_that_keeps_a_handlers_input_does_not_stop_the_watch(shared, rig):
    (rig.directory / "worker").write_text(WORKER)
    for value in ("x" * 100_000, "last"):
        shared.cli("set", "site", value)
    handler = 'if [ "$SWIFTWATER_VALUE" = last ]; then sh worker slow; true; else setsid -f sh worker daemon; fi'
    watch = rig.spawn("watch", shared.binaries / "swiftwater", "--endpoints", shared[0].endpoint, "watch", "--key", "site", "--from", "1",
                      "--exec", handler)
    wait_for_files(rig, "pid", ["daemon", "slow"])
    assert watch.stop() == 0
    wait_for_files(rig, "told", ["slow"])
    assert not (rig.directory / "daemon.told").exists()

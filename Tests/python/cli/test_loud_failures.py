"""The command line says when it cannot do its job."""

import os
import signal
import socket
import subprocess

import pytest
from expect import eventually
from rig import PATIENCE

pytestmark = pytest.mark.cluster(members=1)


def spawn(cluster, name, *words, **options):
    return cluster.spawn(name, cluster.binaries / "swiftwater", "--endpoints", cluster[0].endpoint, *words, **options)


@pytest.mark.parametrize("line", ["get k", "keys", "get --prefix k -w json", "status", "request_log", "watch --from 1", "lock pipe",
                                  "elect pipe", "export", "top --once", "help", "<<< 'get k'"])
def test_output_that_cannot_be_written_is_an_error_but_a_closed_pipe_is_quiet(shared, line):
    shared.cli("set", "k", "v")
    command = f"exec {shared.binaries}/swiftwater --endpoints {shared[0].endpoint} {line}"
    for target in "/dev/full", "&-":
        assert "standard output" in shared.run("bash", "-c", f"{command} >{target}", status=74).stderr
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer) as pipe:
        assert shared.run("bash", "-c", command, capture_output=False, stdout=pipe, stderr=subprocess.PIPE).stderr == ""


@pytest.mark.parametrize("line", ["watch", "watch --initial", "elect pipe", "elect pipe me", "lock pipe"])
@pytest.mark.parametrize("end", [lambda it: it.send_signal(signal.SIGINT), lambda it: it.stdout.close()], ids=["signal", "pipe"])
def test_an_endless_command_ends_quietly_during_its_first_call(rig, line, end):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(PATIENCE)
        process = rig.spawn("endless", rig.binaries / "swiftwater", "--endpoints", f"127.0.0.1:{silent.getsockname()[1]}",
                            "--timeout", "3600s", *line.split(), stdout=subprocess.PIPE)
        with silent.accept()[0]:
            end(process.child)
            assert (process.wait_for_exit(), process.log()) == (0, "")


def test_a_watch_reports_each_outage_once_and_goes_on(cluster):
    cluster.kill()
    watch = spawn(cluster, "watch", "--timeout", "500ms", "watch", "--from", "1")
    for outage in 1, 2:
        eventually(lambda outage=outage: watch.log().count(f"\n  {cluster[0].endpoint}: ") == outage, "it says why")
        cluster.start().cli("set", "k", outage)
        eventually(lambda outage=outage: f"set k {outage}" in watch.log(), "it goes on")
        assert watch.log().count("is not connected") == watch.log().count("is connected") == outage
        cluster.kill()


@pytest.mark.main_path
def test_a_lock_that_gives_up_or_is_interrupted_runs_nothing_and_leaves_the_queue(shared):
    holder = spawn(shared, "holder", "lock", "door", stdout=subprocess.PIPE)
    holder.child.stdout.readline()
    for words in "lock --wait 0 door", "lock door --wait 200ms", "elect --wait=0 door me":
        done = shared.try_cli(*words.split(), "--", "echo", "ran", status=69)
        assert (done.stdout, "another client holds" in done.stderr) == ("", True)
    waiter = spawn(shared, "waiter", "lock", "door", "--", "true")
    eventually(lambda: shared.cli("keys", "door/", "--count") == "2\n", "it waits")
    assert (waiter.stop(), holder.stop(), shared.cli("keys", "door/")) == (69, 0, "")
    assert shared.cli("lock", "--wait", "1ms", "door", "--", "sh", "-c", "sleep 0.1; echo ran") == "ran\n"
    assert shared.cli("lock", "door", "echo", "--wait", "5") == "--wait 5\n"


def test_user_limit_names_the_limit_that_it_drops(shared):
    shared.cli("user", "add", "ann", "--no-password")
    for options, dropped in ("--requests 5", ""), ("--bytes 1MiB", "--requests 5"), ("--bytes 2MiB", ""), ("--requests 6", "--bytes 2MiB"):
        errors = shared.try_cli("user", "limit", "ann", *options.split(), status=0).stderr
        assert errors.partition("removed the earlier limit ")[2].partition(";")[0] == dropped

"""Watching from the shell and over HTTP, while members are killed, stopped and come back.

    watching.py .build/release
"""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time

import httpx

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

from expect import equal, eventually, true  # noqa: E402
from http_api import HTTPCluster  # noqa: E402
from readme import wait_until_ready  # noqa: E402
from runner import Runner, checks_of  # noqa: E402


class Shell:
    """The command line, for one cluster."""

    def __init__(self, own):
        self.own = own
        self.words = [str(own.binaries / "swiftwater"), "--endpoints", ",".join(own.endpoints)]

    def run(self, *words):
        done = subprocess.run([*self.words, *words], capture_output=True, text=True, timeout=30, check=False)
        equal((done.returncode, done.stderr), (0, ""))
        return done.stdout

    def set(self, key, value):
        """The revision of the write."""
        self.run("set", key, value)
        return json.loads(self.run("--output", "json", "get", key))["revision"]

    @contextlib.contextmanager
    def watch(self, *words):
        """A watch whose lines are gathered."""
        process = subprocess.Popen([*self.words, *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        process.lines = []
        reader = threading.Thread(target=lambda: process.lines.extend(iter(process.stdout.readline, "")))
        reader.start()
        try:
            yield process
        finally:
            process.kill()
            process.wait()
            reader.join()


def check_lines_and_objects(shell):
    first = shell.set("lines/a", "two words")
    shell.run("set", "--list", "lines/b", "cat", "dog")
    shell.run("del", "lines/a")
    with shell.watch("watch", "lines/", "--from", str(first), "--previous") as lines, \
            shell.watch("--output", "json", "watch", "--key", "lines/a", "--from", str(first)) as objects:
        eventually(lambda: len(lines.lines) == 3 and len(objects.lines) == 2, "all changes are told")
        equal(lines.lines, [f'{first} set lines/a "two words"\n', f'{first + 1} set lines/b ["cat","dog"]\n',
                            f'{first + 2} del lines/a was "two words"\n'])
        equal([json.loads(line) for line in objects.lines], [
            {"revision": first, "type": "set", "key": "lines/a", "value": "two words"},
            {"revision": first + 2, "type": "del", "key": "lines/a", "value": None}])


def check_members_that_die_and_members_that_stop(shell):
    own = shell.own
    first = shell.set("lost/0", "0")
    with shell.watch("watch", "lost/", "--from", str(first)) as watch:
        for number in range(1, 61):
            if number % 20 == 10:
                # In turn, so that whoever serves the watch is among them.
                victim = number // 20
                own.processes[victim].send_signal(signal.SIGKILL if victim != 1 else signal.SIGTERM)
                own.processes[victim].wait()
            if number % 20 == 19:
                own.restart(number // 20)
                wait_until_ready(own)
            shell.run("set", f"lost/{number}", str(number))
        eventually(lambda: len(watch.lines) >= 61, "all lines come", 40)
        time.sleep(0.5)
        equal([line.split(" ", 1)[1] for line in watch.lines], [f"set lost/{number} {number}\n" for number in range(61)])


def check_the_end(shell):
    first = shell.set("end", "x")
    with shell.watch("watch", "end", "--from", str(first)) as watch:
        eventually(lambda: watch.lines, "a line comes at once, also into a pipe")
        watch.send_signal(signal.SIGINT)
        equal(watch.wait(5), 0)
        equal(watch.stderr.read(), "")
    command = " ".join([*shell.words, "watch", "end", "--from", str(first), "| head -1; echo ${PIPESTATUS[0]}"])
    done = subprocess.run(["bash", "-c", command], capture_output=True, text=True, timeout=10, check=True)
    equal((done.stdout, done.stderr), (f"{first} set end x\n0\n", ""))


def check_a_command_for_each_change(shell):
    first = shell.set("run/a", "one\ntwo")
    large = "x" * 120_000
    shell.run("set", "run/b", large)
    shell.run("del", "run/a")
    command = 'echo "$SWIFTWATER_REVISION $SWIFTWATER_TYPE $SWIFTWATER_CHANGED_KEY ${#SWIFTWATER_VALUE} $(wc -c)"'
    with shell.watch("watch", "run/", "--from", str(first), "--exec", command) as watch:
        eventually(lambda: len(watch.lines) == 3, "three commands have run")
        equal(watch.lines, [f"{first} set run/a 7 7\n", f"{first + 1} set run/b 0 120000\n", f"{first + 2} del run/a 0 0\n"])


class Events:
    """Server-sent events as a browser reads them."""

    def __init__(self, address, query, last=None):
        headers = {"Last-Event-ID": last} if last else {}
        self.request = httpx.stream("GET", f"http://{address}/v1/kv/watch?{query}", headers=headers, timeout=15)

    def __enter__(self):
        self.answer = self.request.__enter__()
        return self

    def __exit__(self, *_):
        self.request.__exit__(None, None, None)

    def __iter__(self):
        event = {}
        for line in self.answer.iter_lines():
            if line:
                name, value = line.split(": ", 1)
                event[name] = value
            elif "data" in event:
                yield event["id"], json.loads(event["data"])
                event = {}
            else:
                event = {}

    def changes(self, count):
        """The next ones, and the id that came last."""
        found = []
        for last, data in self:
            equal(str(data["revision"]), last)
            found += data["changes"]
            if len(found) >= count:
                return found, last
        raise AssertionError(f"the stream ended after {found}")


def check_http(shell):
    first = shell.set("http/a b", "1")
    query = "prefix=http/a%20b&previous=true"
    with Events(shell.own.http[0], f"{query}&from={first}") as events:
        equal(events.answer.headers["content-type"], "text/event-stream")
        shell.run("set", "http/a b", "2")
        found, last = events.changes(2)
        equal(found[0], {"type": "SET", "key": "http/a b", "revision": first, "value": {"data": "1"}, "created": first, "version": 1})
        equal(found[1]["previous"], {"data": "1"})
    shell.run("del", "http/a b")
    with Events(shell.own.http[1], f"{query}&from={first}", last) as events:
        found, _ = events.changes(1)
        equal(found, [{"type": "DELETE", "key": "http/a b", "revision": first + 2, "previous": {"data": "2"}}])
    for wrong in ["key=a&prefix=b", "key=", "from=soon", "previous=maybe", "colour=red"]:
        equal((wrong, httpx.get(f"http://{shell.own.http[0]}/v1/kv/watch?{wrong}").status_code), (wrong, 400))


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    os.environ.pop("SWIFTWATER_ENDPOINTS", None)
    with HTTPCluster(sys.argv[1]) as own:
        wait_until_ready(own)
        runner = Runner()
        for title, check in checks_of(sys.modules[__name__]):
            runner.check(title, check, Shell(own))
        if runner.failures:
            print(own.logs())
        return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

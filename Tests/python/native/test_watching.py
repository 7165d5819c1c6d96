"""Watching from the shell and over HTTP, while members are killed, stopped and come back."""

import json
import signal
import subprocess

import httpx
import pytest
from expect import equal

pytestmark = pytest.mark.suite(quick=True)


def run(cluster, *words):
    equal(cluster.try_cli(*words, status=0).stderr, "")


def write(cluster, key, value):
    """The revision of the write."""
    return cluster.json("set", key, value)["revision"]


@pytest.fixture
def watch(shared, rig):
    """Starts the command line, with its output in a pipe."""
    return lambda *words: rig.spawn("watch", rig.binaries / "swiftwater", "--endpoints", ",".join(shared.endpoints), *words,
                                    stdout=subprocess.PIPE, text=True)


def lines(process, count):
    return [process.child.stdout.readline() for _ in range(count)]


def test_lines_and_objects(shared, watch):
    first = write(shared, "lines/a", "two words")
    run(shared, "set", "--list", "lines/b", "cat", "dog")
    run(shared, "del", "lines/a")
    equal(lines(watch("watch", "lines/", "--from", first, "--previous"), 3), [
        f'{first} set lines/a "two words"\n', f'{first + 1} set lines/b ["cat","dog"]\n', f'{first + 2} del lines/a was "two words"\n'])
    equal([json.loads(line) for line in lines(watch("--output", "json", "watch", "--key", "lines/a", "--from", first), 2)], [
        {"revision": first, "type": "set", "key": "lines/a", "value": "two words"},
        {"revision": first + 2, "type": "del", "key": "lines/a", "value": None}])


def test_members_that_die_and_members_that_stop(shared, watch):
    watching = watch("watch", "lost/", "--from", write(shared, "lost/0", "0"))
    for number in range(1, 62):
        if number % 20 == 10:
            # In turn, so that whoever serves the watch is among them.
            victim = number // 20
            shared[victim].stop(signal.SIGKILL if victim != 1 else signal.SIGTERM)
        if number % 20 == 19:
            shared.start()
        run(shared, "--timeout", "60s", "set", f"lost/{number}", number)
    equal([line.split(" ", 1)[1] for line in lines(watching, 62)], [f"set lost/{number} {number}\n" for number in range(62)])


def test_the_end(shared, watch):
    first = write(shared, "end", "x")
    watching = watch("watch", "end", "--from", first)
    # A line comes at once, also into a pipe.
    equal(lines(watching, 1), [f"{first} set end x\n"])
    equal((watching.stop(signal.SIGINT), watching.log()), (0, ""))
    done = shared.run("bash", "-c", '"$@" | head -1; echo ${PIPESTATUS[0]}', "bash", *watching.arguments, status=0)
    equal((done.stdout, done.stderr), (f"{first} set end x\n0\n", ""))


def test_a_command_for_each_change(shared, watch):
    first = write(shared, "run/a", "one\ntwo")
    large = "x" * 120_000
    run(shared, "set", "run/b", large)
    run(shared, "del", "run/a")
    command = 'echo "$SWIFTWATER_REVISION $SWIFTWATER_TYPE $SWIFTWATER_CHANGED_KEY ${#SWIFTWATER_VALUE} $(wc -c)"'
    equal(lines(watch("watch", "run/", "--from", first, "--exec", command), 3),
          [f"{first} set run/a 7 7\n", f"{first + 1} set run/b 0 120000\n", f"{first + 2} del run/a 0 0\n"])


class Events:
    """Server-sent events as a browser reads them."""

    def __init__(self, address, query, last=None):
        headers = {"Last-Event-ID": last} if last else {}
        self.request = httpx.stream("GET", f"http://{address}/v1/kv/watch?{query}", headers=headers, timeout=60)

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


def test_http(shared):
    first = write(shared, "http/a b", "1")
    query = "prefix=http/a%20b&previous=true"
    with Events(shared.endpoints[0], f"{query}&from={first}") as events:
        equal(events.answer.headers["content-type"], "text/event-stream")
        run(shared, "set", "http/a b", "2")
        found, last = events.changes(2)
        equal(found[0], {"type": "SET", "key": "http/a b", "revision": first, "value": {"data": "1"}, "created": first, "version": 1})
        equal(found[1]["previous"], {"data": "1"})
    run(shared, "del", "http/a b")
    with Events(shared.endpoints[1], f"{query}&from={first}", last) as events:
        found, _ = events.changes(1)
        equal(found, [{"type": "DELETE", "key": "http/a b", "revision": first + 2, "previous": {"data": "2"}}])
    for wrong in ["key=a&prefix=b", "key=", "from=soon", "previous=maybe", "colour=red"]:
        equal((wrong, httpx.get(f"http://{shared.endpoints[0]}/v1/kv/watch?{wrong}").status_code), (wrong, 400))

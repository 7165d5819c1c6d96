"""Runs the examples of the README, docs/start and docs/use: every `console` block must print what it shows, and every Python
program must run.

    readme.py .build/release
"""

import contextlib
import json
import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

import cluster as clusters  # noqa: E402
from etcd_stores import ETCDCTL  # noqa: E402
from expect import equal  # noqa: E402
from http_api import HTTPCluster  # noqa: E402
from manual_pages import blocks, page  # noqa: E402
from runner import Runner  # noqa: E402

README = (clusters.ROOT / "README.md").read_text()
# In the order in which they run: the tutorial lists all keys, and "history" compacts the revisions that "watches" reads.
PAGES = ["start/tutorial", "use/transactions", "use/watches", "use/history", "use/locks", "use/leases", "use/clients", "use/export"]
PYTHON_OUTPUT = {
    "start/tutorial": "b'green'\n",
    "use/transactions": "b'3'\n",
    "use/watches": "SET b'jobs/2' b'mop'\nDELETE b'jobs/2' b''\n",
    "use/leases": "10000\n" * 3 + "False\n",
    "use/clients": "1\n",
}
# The addresses that the reader has; the tests' members listen elsewhere.
ADDRESSES = ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]
HTTP = "localhost:7401"


def without_revisions(text):
    """What the store has done before decides which revision comes next."""
    return re.sub(r'((?:revision|created|compacted)"?:? )\d+', r"\g<1>0", text)


def later(command, revisions):
    """A command that names a revision of a new store, for one that has seen more."""
    return re.sub(r'(--at |revision": )(\d+)', lambda found: found[1] + str(int(found[2]) + revisions), command)


def session(block):
    """A session at the prompt: [(command, what it prints)]."""
    prompt = re.search(r"^(\S+> )", block, re.M)[1]
    steps = block.split(prompt)[1:]
    return prompt, [(step.split("\n", 1)[0], step.split("\n", 1)[1].rstrip("\n")) for step in steps]


class Terminal:
    """A program in a pseudo terminal, and what it shows."""

    def __init__(self, arguments):
        self.pid, self.descriptor = pty.fork()
        if self.pid == 0:
            os.environ.update(TERM="dumb", COLUMNS="120", LINES="40", HOME=tempfile.gettempdir())
            os.execv(arguments[0], arguments)
        self.seen = ""

    def read_until(self, ending, seconds=10):
        until = time.monotonic() + seconds
        while True:
            # What a terminal would not show: escape sequences and carriage returns.
            text = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]|\x1b[=>]|\r|\x07", "", self.seen)
            if text.endswith(ending):
                self.seen = ""
                return text
            if time.monotonic() > until:
                raise AssertionError(f"waiting for {ending!r}, the terminal shows {text!r}")
            if select.select([self.descriptor], [], [], 0.2)[0]:
                try:
                    self.seen += os.read(self.descriptor, 65536).decode(errors="replace")
                except OSError:
                    raise AssertionError(f"the program ended after {text!r}") from None

    def type(self, text):
        os.write(self.descriptor, text.encode())

    def close(self):
        os.close(self.descriptor)
        os.waitpid(self.pid, 0)


def check_session(own, block, revisions):
    prompt, steps = session(block)
    prompt = prompt.replace(ADDRESSES[0], own.endpoints[0])
    terminal = Terminal([str(own.binaries / "swiftwater"), "--endpoints", own.endpoints[0]])
    try:
        terminal.read_until(prompt)
        for command, wanted in steps:
            command = later(command, revisions)
            terminal.type(command + "\n")
            shown = terminal.read_until(prompt).removesuffix(prompt)
            # What is typed before the prompt reads keys one by one is echoed by the terminal too: once more, or not.
            lines = shown.rstrip("\n").split("\n")
            echoes = [number for number, line in enumerate(lines) if line.endswith(command)]
            answer = "\n".join(lines[max(echoes, default=0) + 1:])
            if without_revisions(answer) != without_revisions(wanted.replace(ADDRESSES[0], own.endpoints[0])):
                raise AssertionError(f"after {command!r} the document has\n{wanted}\nand the terminal\n{answer}")
    finally:
        terminal.close()
    if len(steps) < 5:
        raise AssertionError("the document's session has shrunk to nothing")


def check_python(own, program, wanted):
    for address, endpoint in zip(ADDRESSES, own.endpoints, strict=True):
        if address not in program:
            raise AssertionError(f"the document's client does not name {address}")
        program = program.replace(address, endpoint)
    with tempfile.TemporaryDirectory() as directory:
        command = re.search(r"^python (-m grpc_tools.protoc .*)$", page("start/tutorial"), re.M)[1]
        pathlib.Path(directory, "proto").symlink_to(clusters.ROOT / "proto")
        subprocess.run(["bash", "-c", f'"$0" {command}', sys.executable], cwd=directory, check=True)
        path = pathlib.Path(directory) / "client.py"
        path.write_text(program)
        done = subprocess.run([sys.executable, path], cwd=directory, capture_output=True, text=True, timeout=30, check=False)
    if done.returncode != 0:
        raise AssertionError(f"exit code {done.returncode}: {done.stdout}{done.stderr}")
    equal(done.stdout, wanted)


def revisions_seen(own):
    """By how many changes the store is ahead of a new one."""
    told = subprocess.run(
        [str(own.binaries / "swiftwater"), "--endpoints", own.endpoints[0], "--output", "json", "history"], capture_output=True, check=True)
    return json.loads(told.stdout)["revision"] - 1


@contextlib.contextmanager
def shell(own, command, directory):
    """Starts a command against the test's cluster, and kills it with its children afterwards, or after 30 seconds."""
    path = f"{pathlib.Path(own.binaries).resolve()}:{directory}:{os.environ['PATH']}"
    environment = {**os.environ, "PATH": path, "SWIFTWATER_ENDPOINTS": ",".join(own.endpoints)}
    command = command.replace(HTTP, own.http[0]).replace("etcdctl ", f"{ETCDCTL} ").replace("curl ", "curl --silent --fail ")
    with subprocess.Popen(
            ["bash", "-c", command], cwd=directory, env=environment, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
        def kill():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        timer = threading.Timer(30, kill)
        timer.start()
        try:
            yield process
        finally:
            timer.cancel()
            kill()


def comparable(output):
    """Ignores revisions, and the layout of JSON."""
    with contextlib.suppress(ValueError):
        output = json.dumps(json.loads(output), sort_keys=True)
    return re.sub(r'^\d+(?= set | del )|(?:(?<=^id: )|(?<="created":)|(?<="revision":))\d+', "0", without_revisions(output), flags=re.M)


def check_shell(own, block, revisions):
    with tempfile.TemporaryDirectory() as directory:
        for step in re.split(r"^\$ ", block, flags=re.M)[1:]:
            command, wanted = step.split("\n", 1)
            with shell(own, later(command, revisions), directory) as process:
                if re.search(r"\b(watch|elect)\b", command):  # These run until they are interrupted.
                    printed = "".join(process.stdout.readline() for _ in wanted.splitlines())
                else:
                    printed = process.stdout.read()
                    equal((command, process.wait()), (command, 0))
            equal((command, comparable(printed)), (command, comparable(wanted)))


def check_nginx_example(own):
    """A stand-in for systemctl prints the file at each reload."""
    start = revisions_seen(own) + 2
    changes = "(swiftwater set site.conf one; swiftwater del site.conf; swiftwater set site.conf two) > /dev/null"
    example = blocks(page("use/watches"), "sh")[0].strip()
    with tempfile.TemporaryDirectory() as directory:
        systemctl = pathlib.Path(directory, "systemctl")
        systemctl.write_text('#!/bin/sh\necho "$(cat site.conf)"\n')
        systemctl.chmod(0o755)
        with shell(own, f"{changes}; {example} --from {start}", directory) as process:
            equal([process.stdout.readline(), process.stdout.readline()], ["one\n", "two\n"])


def check_no_page_is_left_out():
    names = [f"{folder}/{path.stem}" for folder in ("start", "use") for path in (clusters.ROOT / "docs" / folder).glob("*.md")]
    equal({name for name in names if blocks(page(name), "console") or blocks(page(name), "python")}, set(PAGES))


def run_examples(runner, own, name, text):
    revisions = revisions_seen(own)
    for number, block in enumerate(blocks(text, "console"), 1):
        check = check_session if block.startswith("$ swiftwater\n") else check_shell
        runner.check(f"{name}: console example {number}", check, own, block, revisions)
    for program in blocks(text, "python"):
        runner.check(f"{name}: Python example", check_python, own, program, PYTHON_OUTPUT[name])


def wait_until_ready(own, seconds=30):
    until = time.monotonic() + seconds
    while subprocess.run([str(own.binaries / "swiftwater"), "--endpoints", own.endpoints[0], "set", "ready", "yes"], capture_output=True, check=False).returncode:
        if time.monotonic() > until:
            sys.exit(f"no write within {seconds} s\n{own.logs()}")
    subprocess.run([str(own.binaries / "swiftwater"), "--endpoints", own.endpoints[0], "del", "ready"], capture_output=True, check=True)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with HTTPCluster(sys.argv[1]) as own:
        wait_until_ready(own)
        runner = Runner()
        runner.check("every page with examples is run", check_no_page_is_left_out)
        for name in PAGES:
            run_examples(runner, own, name, page(name))
        run_examples(runner, own, "README", README)
        runner.check("the nginx example keeps its file when the key is deleted", check_nginx_example, own)
        return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

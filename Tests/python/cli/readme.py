"""The README and the pages on conditions, the past, watching, leases and locks keep their word: their sessions at the prompt are typed in a
terminal and must read as printed, and their Python clients and shell commands are run as they stand.

    readme.py .build/release
"""

import json
import os
import pathlib
import pty
import re
import select
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

import cluster as clusters  # noqa: E402
from http_api import HTTPCluster  # noqa: E402
from runner import Runner  # noqa: E402

README = (clusters.ROOT / "README.md").read_text()
CONDITIONS = (clusters.ROOT / "docs/CONDITIONS.md").read_text()
HISTORY = (clusters.ROOT / "docs/HISTORY.md").read_text()
WATCHING = (clusters.ROOT / "docs/WATCHING.md").read_text()
LEASES = (clusters.ROOT / "docs/LEASES.md").read_text()
LOCKS = (clusters.ROOT / "docs/LOCKS.md").read_text()
# The addresses that the reader has; the tests' members listen elsewhere.
ADDRESSES = ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]
HTTP = "localhost:7401"


def blocks(document):
    return [text for language, text in re.findall(r"^```(\w*)\n(.*?)^```", document, re.M | re.S) if not language]


def without_revisions(text):
    """What the store has done before decides which revision comes next."""
    return re.sub(r'((?:revision|created|compacted)"?:? )\d+', r"\g<1>0", text)


def later(command, revisions):
    """A command that names a revision of a new store, for one that has seen more."""
    return re.sub(r'(--at |revision": )(\d+)', lambda found: found[1] + str(int(found[2]) + revisions), command)


def session(document):
    """The document's prompt session: [(command, what it prints)]."""
    block = next(block for block in blocks(document) if re.match(r"\$ \S*swiftwater\n", block))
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


def check_session(own, document, revisions=0):
    prompt, steps = session(document)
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


def run_python_client(own, document, *protocols):
    """What the document's program prints. It needs these .proto files beside those that the README names."""
    program = re.search(r"^```python\n(.*?)^```", document, re.M | re.S)[1]
    for address, endpoint in zip(ADDRESSES, own.endpoints, strict=True):
        if address not in program:
            raise AssertionError(f"the document's client does not name {address}")
        program = program.replace(address, endpoint)
    with tempfile.TemporaryDirectory() as directory:
        command = re.search(r"^python -m grpc_tools.protoc (.*)$", README, re.M)[1].replace("-Iproto", f"-I{clusters.ROOT / 'proto'}")
        subprocess.run([sys.executable, "-m", "grpc_tools.protoc", *command.split(), *protocols], cwd=directory, check=True)
        path = pathlib.Path(directory) / "client.py"
        path.write_text(program)
        done = subprocess.run([sys.executable, path], cwd=directory, capture_output=True, text=True, timeout=30, check=False)
    if done.returncode != 0:
        raise AssertionError(f"exit code {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def check_python_client(own):
    printed = run_python_client(own, README)
    if not printed.startswith("b'green'\n") or "b'pets'" not in printed:
        raise AssertionError(f"it prints {printed}")


def check_compare_and_set(own):
    printed = run_python_client(own, CONDITIONS)
    if printed != "b'3'\n":
        raise AssertionError(f"it prints {printed}")


def check_worker(own):
    printed = run_python_client(own, LEASES, "swiftwater/v1/lease.proto")
    if printed != "10000\n" * 3 + "False\n":
        raise AssertionError(f"it prints {printed}")


def check_curl(own, document, revisions=0):
    """Each command and the JSON below it, whatever the order of its members."""
    found = re.findall(r"^\$ (curl .*)\n(\{.*\})$", document, re.M)
    for command, wanted in found:
        command = later(command, revisions)
        done = subprocess.run(["bash", "-c", command.replace(HTTP, own.http[0])], capture_output=True, text=True, timeout=30, check=True)
        answer = json.dumps(json.loads(done.stdout), sort_keys=True)
        if without_revisions(answer) != without_revisions(json.dumps(json.loads(wanted), sort_keys=True)):
            raise AssertionError(f"after {command!r} the document has\n{wanted}\nand the member answers\n{answer}")
    if len(found) < 2:
        raise AssertionError("the document's commands have shrunk to nothing")


def revisions_seen(own):
    """By how many changes the store is ahead of a new one."""
    told = subprocess.run(
        [str(own.binaries / "swiftwater"), "--endpoints", own.endpoints[0], "--output", "json", "history"], capture_output=True, check=True)
    return json.loads(told.stdout)["revision"] - 1


def check_shell(own, document):
    """Each command of the document, and what it prints first: some go on."""
    environment = {**os.environ, "PATH": f"{own.binaries}:{os.environ['PATH']}", "SWIFTWATER_ENDPOINTS": ",".join(own.endpoints)}
    steps = [step.split("\n", 1) for block in blocks(document) for step in re.split(r"^\$ ", block, flags=re.M)[1:]]
    for command, wanted in steps:
        words = ["bash", "-c", command.replace(HTTP, own.http[0])]
        with subprocess.Popen(words, env=environment, stdout=subprocess.PIPE, text=True) as process:
            stop = threading.Timer(20, process.kill)
            stop.start()
            printed = "".join(process.stdout.readline() for _ in wanted.splitlines())
            stop.cancel()
            process.kill()
        # What the store has done before decides the numbers.
        if re.sub(r"\b\d+\b", "0", printed) != re.sub(r"\b\d+\b", "0", wanted):
            raise AssertionError(f"after {command!r} the document has\n{wanted}\nand the shell\n{printed}")
    if len(steps) < 4:
        raise AssertionError("the document's commands have shrunk to nothing")


def check_watching_from_python(own):
    printed = run_python_client(own, WATCHING)
    if printed != "SET b'jobs/2' b'mop'\nDELETE b'jobs/2' b''\n":
        raise AssertionError(f"it prints {printed}")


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
        runner.check("the README's session at the prompt reads as printed", check_session, own, README)
        runner.check("the README's Python client runs as it stands", check_python_client, own)
        runner.check("the session with conditions reads as printed", check_session, own, CONDITIONS)
        runner.check("compare and set in Python counts to three", check_compare_and_set, own)
        runner.check("curl's transactions are answered as printed", check_curl, own, CONDITIONS)
        # Before the past is compacted.
        runner.check("the commands that watch print what the document has", check_shell, own, WATCHING)
        revisions = revisions_seen(own)
        runner.check("the session about the past reads as printed", check_session, own, HISTORY, revisions)
        runner.check("curl reads the past as printed", check_curl, own, HISTORY, revisions)
        runner.check("the commands that lock print what the document has", check_shell, own, LOCKS)
        runner.check("the Python client that watches runs as it stands", check_watching_from_python, own)
        runner.check("the session with leases reads as printed", check_session, own, LEASES)
        runner.check("a worker in Python keeps its lease alive, and is gone after it", check_worker, own)
        runner.check("curl's leases are answered as printed", check_curl, own, LEASES)
        return runner.finish()


if __name__ == "__main__":
    sys.exit(main())

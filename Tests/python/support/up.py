"""A cluster that `swiftwater up` runs, and the command line beside it."""

import json
import re
from pathlib import Path

from expect import eventually
from rig import Process, free_ports, kill_family


class Up(Process):
    """Its members have the default election timeout and number of I/O threads: `up` passes on no settings."""

    def __init__(self, rig, nodes=3, faults=True, port=None, words=(), **options):
        port = port or free_ports(2 * nodes)[0]
        self.directory = rig.directory / f"up-{port}"
        self.names = [f"n{i + 1}" for i in range(nodes)]
        self.endpoints = [f"127.0.0.1:{port + i}" for i in range(nodes)]
        self.http = [f"127.0.0.1:{port + nodes + i}" for i in range(nodes)]
        super().__init__(rig, self.directory.name, rig.binaries / "swiftwater", "up", "--nodes", nodes, "--data-dir", self.directory,
                         "--base-port", port, "--http-base-port", port + nodes, *(["--enable-faults"] if faults else []), *words,
                         **options)
        rig.callback(self.kill_orphans)

    def start(self):
        """Waits for the first leader."""
        super().start()
        eventually(lambda: self.assert_running() or "leads, in term" in self.log(), "up has a leader")
        return self

    def kill_orphans(self):
        """The rig cannot find the members of an `up` that has died."""
        if not self.is_running:
            for number in self.process_ids().values():
                kill_family(number)

    def dashboard(self, member=0):
        """The page's address as `up` prints it: with the token of the laboratory, where there is one."""
        first, key = re.search(r"dashboard, at any member: http://(\S+?)/(\S*)", self.log()).groups()
        if first != self.http[0]:
            raise AssertionError(f"the dashboard is at {self.http[0]}, not at {first}")
        return f"http://{self.http[member]}/{key}"

    def run(self, *words):
        """The command line, in the directory where `up` was started; (exit code, stdout, stderr)."""
        done = self.rig.swiftwater(*words, env={"SWIFTWATER_ENDPOINTS": ",".join(self.endpoints)})
        return done.returncode, done.stdout, done.stderr

    def json(self, *words):
        """What a command says as JSON; it must end well."""
        code, out, errors = self.run("--output", "json", *words)
        if code != 0:
            raise AssertionError(f"{' '.join(words)} ended with {code}: {errors}{out}")
        return json.loads(out)

    def lab(self, *words):
        return self.json("lab", *words)

    def of_process(self, *words):
        """An order that needs to know where `up` runs."""
        return self.lab(*words, "--data-dir", str(self.directory))

    def status(self):
        """By name, what each member says of itself."""
        return {member["name"]: member for member in self.json("status")["members"]}

    def leader(self):
        """Who leads in the newest term, once somebody does and all that answer know it."""
        found = []

        def look():
            # `status` fails while no restarted member listens yet.
            members = json.loads(self.run("--output", "json", "status")[1])["members"]
            answers = [member for member in members if member["reachable"]]
            newest = max((member["term"] for member in answers), default=0)
            found[:] = [member["name"] for member in answers if member["role"] == "leader" and member["term"] == newest]
            return len(found) == 1
        eventually(look, "somebody leads")
        return found[0]

    def process_ids(self):
        return {path.stem: int(path.read_text()) for path in self.directory.glob("*.pid")}

    def mend(self):
        """Whole again, whatever an earlier test left behind."""
        for process in self.of_process("show")["processes"]:
            if process["state"] != "running":
                self.of_process("restart", process["name"])
        eventually(lambda: self.run("lab", "heal")[0] == 0 and all(each["reachable"] for each in self.status().values()), "all answer")
        self.lab("heal")
        eventually(lambda: {each.get("leader") for each in self.status().values()} == {self.leader()}, "all follow")
        return self


def is_running(number):
    """Whether there is such a process, and not only what is left of one."""
    try:
        return Path(f"/proc/{number}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def wait_until_gone(numbers):
    eventually(lambda: not any(is_running(number) for number in numbers), "all processes are gone")

"""A temporary cluster for tests, run by `swiftwater up --test`. With pytest, ask for the fixture `swiftwater_cluster`."""

from __future__ import annotations

import contextlib
import importlib.metadata
import json
import os
import shutil
import subprocess
import tempfile
import threading
from typing import Any

from ._errors import Error

__all__ = ["Cluster"]


def _find_program() -> str:
    directory = os.environ.get("SWIFTWATER_BIN_DIR")
    path = directory or os.environ.get("PATH", os.defpath)
    if not directory:
        # A virtual environment need not be on PATH.
        with contextlib.suppress(importlib.metadata.PackageNotFoundError):
            files = importlib.metadata.files("swiftwater-server") or []
            path = os.pathsep.join([*(os.path.dirname(file.locate()) for file in files if file.name == "swiftwater"), path])
    program = shutil.which("swiftwater", path=path)
    if not program:
        raise Error(
            f"the program swiftwater is not in {directory or 'PATH'}; install a release's server with "
            "`pip install swiftwater_server-*.whl`, or set SWIFTWATER_BIN_DIR to the directory of swiftwater and swiftwaterd")
    return program


class Cluster:
    """Starts members named n1, n2 … on free ports, and waits for a leader. They end with `close`, or with this process."""

    endpoints: str
    """All addresses, as `Client` and SWIFTWATER_ENDPOINTS take them."""
    members: dict[str, str]
    """Each member's address, by name."""
    directory: str
    """Holds the members' data and logs, until the cluster ends."""

    def __init__(self, members: int = 3) -> None:
        command = [_find_program(), "up", "--test", f"--nodes={members}"]
        self._lock = threading.Lock()
        self._unanswered = 1
        self._log = tempfile.TemporaryFile()
        self._last_log = ""
        try:
            # In a session of its own, `up` survives a signal to our process group, and cleans up.
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log, encoding="utf-8", start_new_session=True)
        except OSError as error:
            self._log.close()
            raise Error(f"cannot run {command[0]}: {error.strerror}; install the server that was built for this system") from error
        try:
            started = self._ask(None)
        except BaseException:
            self.close()
            raise
        self.endpoints = started["endpoints"]
        self.members = {member["name"]: member["address"] for member in started["members"]}
        self.directory = started["directory"]

    def leader(self) -> str:
        """Waits for a leader, and returns its name. Fails unless a majority is running."""
        return str(self._ask("leader")["leader"])

    def kill(self, name: str) -> None:
        """Ends a member at once, as a crash would."""
        self._order("kill", name)

    def stop(self, name: str) -> None:
        """Shuts a member down. A leader hands over first."""
        self._order("stop", name)

    def freeze(self, name: str) -> None:
        """Suspends a member. Its connections stay open."""
        self._order("freeze", name)

    def resume(self, name: str) -> None:
        """Lets a frozen member continue."""
        self._order("resume", name)

    def restart(self, name: str) -> None:
        """Starts a member with its address and data, and waits until it answers. A running member is killed first."""
        self._order("restart", name)

    @property
    def log(self) -> str:
        """The messages of `swiftwater up`, with the last log lines of any member that crashed."""
        if self._log.closed:
            return self._last_log
        return os.pread(self._log.fileno(), os.fstat(self._log.fileno()).st_size, 0).decode(errors="replace")

    def close(self) -> None:
        """Ends the members, and removes their directory."""
        self._process.terminate()
        with self._lock:
            if not self._log.closed:
                self._process.communicate()
                self._last_log = self.log
                self._log.close()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _order(self, verb: str, name: str) -> None:
        if name not in self.members:
            raise Error(f"unknown member {name!r}; members are {', '.join(self.members)}")
        self._ask(f"{verb} {name}")

    def _ask(self, command: str | None) -> Any:
        assert self._process.stdin and self._process.stdout
        with self._lock:
            if self._log.closed:
                raise Error("the test cluster is closed; start another")
            if command:
                with contextlib.suppress(BrokenPipeError):
                    os.write(self._process.stdin.fileno(), f"{command}\n".encode())
                self._unanswered += 1
            # An interrupted call, such as by a test's timeout, has left its answer in the pipe.
            while self._unanswered:
                line = self._process.stdout.readline()
                self._unanswered -= 1
        if not line:
            raise Error(f"`swiftwater up --test` has ended:\n{self.log}")
        answer = json.loads(line)
        if "error" in answer:
            raise Error(answer["error"])
        return answer

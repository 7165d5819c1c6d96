"""What the `cluster` fixture gives a test."""

import subprocess

import etcd_stores
from cluster import Cluster


class FixtureCluster(Cluster):
    def __init__(self, binaries, members=3, flags=()):
        self.flags = list(flags)
        super().__init__(binaries, members)
        # Each member serves gRPC and HTTP on one port.
        self.http = self.endpoints

    def arguments(self, i):
        return super().arguments(i) + self.flags

    def wait_until_ready(self):
        for endpoint in self.endpoints:
            try:
                etcd_stores.wait_until_ready(endpoint, 30)
            except AssertionError as error:
                raise AssertionError(f"{error}\n{self.logs()}") from None

    def kill(self, i):
        self.processes[i].kill()
        self.processes[i].wait()

    def cli(self, *words, status=0, **options):
        """Runs `swiftwater` against the cluster, checks its exit status, and returns its output."""
        command = [self.binaries / "swiftwater", "--endpoints", ",".join(self.endpoints), *words]
        done = subprocess.run(command, capture_output=True, text=True, **options)
        assert done.returncode == status, f"exit status {done.returncode}: {done.stderr}"
        return done.stdout

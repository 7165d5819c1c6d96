"""Every route of the gateway, good and bad input, over real sockets: `http_api.py DIRECTORY-OF-THE-PROGRAMS`."""

import contextlib
import sys

import checks_events
import checks_http
import checks_http_lists
import checks_http_quorum
from cluster import Cluster, free_ports
from runner import Runner, checks_of


class HTTPCluster(Cluster):
    """Members, and where each speaks HTTP: by its one port, but for the last, which has a second port for it."""

    def __init__(self, binaries, members=3):
        *endpoints, http, one, another = [f"127.0.0.1:{port}" for port in free_ports(members + 3)]
        self.http = endpoints[:-1] + [http]
        self.spare = [one, another]
        super().__init__(binaries, members, endpoints=endpoints)

    def arguments(self, i):
        return super().arguments(i) + (["--http", self.http[i]] if self.http[i] != self.endpoints[i] else [])


@contextlib.contextmanager
def ready_cluster(binaries, runner):
    with HTTPCluster(binaries) as cluster:
        members = [checks_http.Member(address) for address in cluster.http]
        if not runner.check("the cluster gets a leader", checks_http.wait_until_ready, members):
            print(cluster.logs())
        yield cluster, members


def run_checks(module, binaries):
    """Runs a module's checks on one cluster, and returns the exit status."""
    runner = Runner()
    with ready_cluster(binaries, runner) as (cluster, members):
        for title, check in checks_of(module):
            runner.check(title, check, cluster, members)
    return runner.finish()


def main(binaries):
    runner = Runner()
    with ready_cluster(binaries, runner) as (cluster, members):
        for i, member in enumerate(members):
            for title, check in checks_of(checks_http_lists, checks_http):
                runner.check(f"n{i + 1}: {title}", check, member)
        for title, check in checks_of(checks_events, checks_http_quorum):
            runner.check(title, check, cluster, members)
    return runner.finish()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: http_api.py DIRECTORY-OF-THE-PROGRAMS")
    sys.exit(main(sys.argv[1]))

"""Full load, and nobody is taken for dead: counts elections while no member fails.

    steady.py BINARIES [--seconds 60] [--clients 100] [--inflight 10] [--busy 8] [--syncs 500 [--every 2]]

Three members under `swiftwater bench`. `--busy` starts so many processes beside them that only use the processor; with `--syncs`
every sync of their disks takes so many milliseconds longer, or with `--every 2` every other one (strace does it). Ends with 1 when
the term moved or no write succeeded.
"""

import argparse
import json
import subprocess
import sys
import time

from cluster import Cluster, generate_stubs


class Members(Cluster):
    def __init__(self, chosen):
        self.chosen = chosen
        super().__init__(chosen.binaries)

    def arguments(self, i):
        if not self.chosen.syncs:
            return super().arguments(i)
        delay = f"inject=fdatasync,fsync:delay_enter={self.chosen.syncs * 1000}:when=1+{self.chosen.every}"
        return ["strace", "-D", "-f", "-q", "-o", "/dev/null", "-e", "trace=fdatasync,fsync", "-e", delay, *super().arguments(i)]


def terms(members):
    return [member.cluster.Status(member.cluster_pb.StatusRequest(), timeout=10).term for member in members]


def settled_term(members):
    """The term in which all have followed one leader for three seconds: elections at the start are no matter."""
    since, term = time.monotonic(), None
    while time.monotonic() - since < 3:
        seen = [member.cluster.Status(member.cluster_pb.StatusRequest(), timeout=10) for member in members]
        if len({status.term for status in seen}) > 1 or not seen[0].leader or seen[0].term != term:
            since, term = time.monotonic(), seen[0].term
        time.sleep(0.1)
    return term


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries")
    for name, default in [("seconds", 60), ("clients", 100), ("inflight", 10), ("busy", 0), ("syncs", 0), ("every", 1)]:
        parser.add_argument(f"--{name}", type=int, default=default)
    chosen = parser.parse_args()
    stubs = generate_stubs()
    from every_command import wait_until_ready
    from member import Member
    with Members(chosen) as cluster:
        members = [Member(endpoint) for endpoint in cluster.endpoints]
        wait_until_ready(members, 60)
        before = settled_term(members)
        busy = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(chosen.busy)]
        try:
            load = subprocess.run(
                [f"{chosen.binaries}/swiftwater", "bench", "--endpoints", ",".join(cluster.endpoints), "--reads", "0.3", "--timeout", "20s",
                 "--clients", str(chosen.clients), "--inflight", str(chosen.inflight), "--seconds", str(chosen.seconds), "--output", "json"],
                capture_output=True, text=True, check=True)
            after = max(terms(members))
        finally:
            for process in busy:
                process.kill()
                process.wait()
        report = json.loads(load.stdout)
        print(f"{chosen.seconds} s, {report['writes']['count']:,} writes, {report['reads']['count']:,} reads, slowest second "
              f"{report['slowest_second']:,}; term {before} before, {after} after")
        if after != before:
            print(cluster.logs())
    del stubs
    return 0 if after == before and report["writes"]["count"] > 0 else 1


sys.exit(main())

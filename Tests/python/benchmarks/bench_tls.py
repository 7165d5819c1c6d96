"""What TLS costs: two clusters of three, one with mutual TLS 1.3 on all connections, under `swiftwater bench` in short turns.

    bench_tls.py BINARIES [--rounds 50] [--seconds 0.3] [--only "writes 100"]

Turns are many and short, because the speed of a shared machine swings from second to second.
"""

import argparse
import json
import subprocess
import tempfile

from cluster import Cluster, free_ports
from expect import equal
from tls import Certificates, SecureCluster, patiently


def ask(program, *words):
    return json.loads(subprocess.run([*program, "--output", "json", *map(str, words)], capture_output=True, check=True).stdout)


def at_leader(cluster, flags):
    """The command line that asks it."""
    def find():
        leaders = [member["address"] for member in ask([*program, cluster.endpoints[0]], "status")["members"] if member.get("role") == "leader"]
        equal(len(leaders), 1)
        return program + leaders

    program = [cluster.binaries / "swiftwater", *flags, "--endpoints"]
    return patiently(find, 20)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries")
    parser.add_argument("--rounds", type=int, default=50)
    parser.add_argument("--seconds", type=float, default=0.3, help="of one turn, which begins with new connections")
    parser.add_argument("--only", default="", help="one load, by its kind and its clients")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="swiftwater-certs-") as directory:
        certificates = Certificates(options.binaries, directory)
        certificates.make("client", "ann")
        endpoints = [f"127.0.0.1:{port}" for port in free_ports(3, skip=10)]
        with Cluster(options.binaries) as plain, SecureCluster(options.binaries, certificates, endpoints=endpoints) as secure:
            programs = [at_leader(plain, []), at_leader(secure, certificates.flags("ann"))]
            # Reads come first: a cluster that was written to may write a snapshot during the other one's turn.
            for kind, clients, inflight in [("reads", 1, 1), ("reads", 100, 10), ("writes", 1, 1), ("writes", 100, 10)]:
                if options.only not in ("", f"{kind} {clients}"):
                    continue
                words = ["bench", "--fill", "--keys", 100, "--clients", clients, "--inflight", inflight, "--seconds", options.seconds,
                         "--reads", int(kind == "reads")]
                counts = [0, 0]
                for turn in range(options.rounds):
                    for place in (turn % 2, 1 - turn % 2):
                        counts[place] += ask(programs[place], *words)[kind]["count"]
                seconds = options.seconds * options.rounds
                print(f"{kind:6} {clients:3} x {inflight:<2}  {counts[1] / counts[0]:.0%} of plain text ({counts[1] / seconds:,.0f} and {counts[0] / seconds:,.0f} /s)", flush=True)


main()

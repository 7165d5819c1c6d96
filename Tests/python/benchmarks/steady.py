"""Full load, and nobody is taken for dead: counts elections while no member fails.

    steady.py BINARIES [--seconds 60] [--clients 100] [--inflight 10] [--busy 8] [--syncs 500 [--every 2]]

Three members under `swiftwater bench`. `--busy` starts so many processes beside them that only use the processor; with `--syncs`
every sync of their disks takes so many milliseconds longer, or with `--every 2` every other one (strace does it). Ends with 1 when
the term moved or no write succeeded.
"""

import argparse
import sys
import time

from fleet import Fleet


def settled_term(members):
    """The term in which all have followed one leader for three seconds: elections at the start are no matter."""
    since, term = time.monotonic(), None
    while time.monotonic() - since < 3:
        seen = [member.status() for member in members]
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
    with Fleet(failover=True, binaries=chosen.binaries) as cluster:
        delay = f"inject=fdatasync,fsync:delay_enter={chosen.syncs * 1000}:when=1+{chosen.every}"
        for member in cluster.members if chosen.syncs else []:
            member.prefix = ["strace", "-D", "-f", "-q", "-o", "/dev/null", "-e", "trace=fdatasync,fsync", "-e", delay]
        before = settled_term(cluster.start().members)
        for _ in range(chosen.busy):
            cluster.spawn("busy", sys.executable, "-c", "while True: pass")
        report = cluster.json("bench", "--reads", "0.3", "--timeout", "20s", "--clients", chosen.clients, "--inflight", chosen.inflight,
                              "--seconds", chosen.seconds, timeout=None)
        after = max(member.status().term for member in cluster.members)
        print(f"{chosen.seconds} s, {report['writes']['count']:,} writes, {report['reads']['count']:,} reads, slowest second "
              f"{report['slowest_second']:,}; term {before} before, {after} after")
        if after != before:
            print(cluster.logs())
    return 0 if after == before and report["writes"]["count"] > 0 else 1


if __name__ == "__main__":
    sys.exit(main())

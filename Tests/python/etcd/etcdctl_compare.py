"""Every command of `etcdctl help`, against real etcd and against Swiftwater: what it prints must be the same, but for what
docs/reference/etcd.md explains.

    etcdctl_compare.py BINARIES [--table]

Both clusters are new and have three members. `--table` only prints what is compared. AGAINST=etcd compares
etcd with itself: that tests this test. It needs etcd and etcdctl 3.6: `ETCD` and `ETCDCTL` name them.
"""

import argparse
import re
import shlex
import subprocess
import sys

from etcd_stores import ETCDCTL, Etcd, store_under_test

# What differs, with the reason: lines of the script, or whole commands that are not in it.
DIFFERENT = {
    "auth": "compared in `test_etcdctl_users`", "user": "compared in `test_etcdctl_users`",
    "role": "compared in `test_etcdctl_users`",
    "completion": "asks no server", "downgrade": "refused: no etcd reads our files",
    "check": "loads the cluster for a minute: run by hand",
}

# What no two clusters have in common: ids (members are listed by them), addresses, times, sizes, places in the log, and the widths
# of tables that hold them.
NAMES = [
    (r'(?m)^\{"level":.*\n', ""), (r"(http://)?127\.0\.0\.1:\d+", "ADDRESS"), (r"/tmp/[\w-]+", "DIRECTORY"), (r"\bn[1-4]\b", "NAME"),
    (r"\b[0-9a-f]{14,16}\b|(?<=mutex/)\w+|(?<=office/)\w+", "ID"), (r'("(ID|id)":)\d+', r"\1ID"), (r"\b3\.[56]\.\d+", "VERSION"),
    (r"\b\d{17,20}\b", "ID"), (r"\b\d+(\.\d+)?(µs|ms|s)\b", "TIME"), (r'"took":"[^"]*"', "TIME"),
    (r'("(raft_?\w*|hash|dbSize\w*)":)\d+', r"\1N"), (r'("RaftTerm" : )\d+', r"\1N"), (r"\b\d+(\.\d+)? [kMG]?B\b", "SIZE"),
    (r"\b\d+%", "SHARE"),
    (r"(ADDRESS, )\d{6,}", r"\1HASH"),
    (r"-+", "-"), (r" +", " "), (r"\d+(,| \|) \d+(,| \|) \d+(?=,| \|)", "TERM, INDEX, APPLIED"),
]

# A line each: what `etcdctl` is given, and after `<<` its input. {…} are what earlier commands printed.
SCRIPT = r"""
version
put a 1
put a 2 --prev-kv
put a 3 --prev-kv -w json
put a --ignore-value
put missing --ignore-value
put a 4 --lease=1234
put b/1 one
put b/2 two -w fields
get a
get a -w json
get a -w fields
get a --rev=2
get a --rev=1000
get missing
get --prefix b/ --keys-only
get --prefix b/ --order=DESCEND --sort-by=VALUE --print-value-only
get --prefix b/ --limit=1 -w json
get --from-key a --count-only -w fields
get a c --hex
get a --consistency=s
txn << version("a") > "1"\nvalue("b/1") = "one"\n\nput c 5\nget c\ndel b/1 --prev-kv\n\nput c 6\n\n
txn -w json << create("c") = "0"\n\nget a\n\nget c\nput d 7\n\n
txn << mod("a") < "3"\n\nget a\n\nput e 1\nput e 2\n\n
~watch --prefix  --rev=1 --prev-kv
~watch a --rev=2 -w json
~watch a b --rev=1000
del missing
del c --prev-kv
del --prefix b/ -w json
del --from-key d -w fields
lease grant 1000
lease grant 1000 -w json
lease list
put leased 1 --lease={lease}
lease timetolive {lease} --keys
lease timetolive {lease} -w json
lease timetolive 1234
lease keep-alive --once {lease}
lease keep-alive --once 1234
lease revoke {lease}
lease revoke {lease}
get leased
lock mutex echo held
~lock mutex
~elect office ada
~elect -l office
get --prefix office
compaction 4
compaction 4
compaction 1000
compaction 6 --physical
get a --rev=3
~watch a --rev=3
alarm list
alarm disarm
defrag
endpoint health
endpoint health -w json
endpoint health --cluster
endpoint status
endpoint status -w json
endpoint status -w table
endpoint hashkv
endpoint hashkv -w json
snapshot save {directory}/snapshot
member list
member list -w json
member list -w table
member add n4 --peer-urls=http://127.0.0.1:1 --learner
member promote {added}
member update {added} --peer-urls=http://127.0.0.1:2
member remove {added}
member remove 1234
move-leader {follower}
move-leader 1234
~make-mirror --prefix a --dest-prefix copy/ {endpoint}
get --prefix copy/
"""


class Session:
    """A cluster, and what it told."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.known = {"directory": cluster.directory, "endpoint": cluster.endpoints[0], "added": "1234"}

    def run(self, line):
        """What a line of the script prints, and how it ends. `~`: it goes on until it is stopped."""
        line, _, given = line.partition(" << ")
        endpoint = self.cluster.endpoints[0]
        if line.startswith(("endpoint status", "move-leader")):
            endpoint = self.find_leader()
        arguments = [argument.format(**self.known) for argument in shlex.split(line.lstrip("~").replace("  ", " '' "))]
        command = [ETCDCTL, "--endpoints", endpoint, *arguments]
        if line.startswith("~"):
            command = ["timeout", "--signal=INT", "2", *command]
        done = self.cluster.run(*command, input=given.encode().decode("unicode_escape"))
        if found := re.search(r"lease (\w{16}) granted", done.stdout):
            self.known["lease"] = found[1]
        if found := re.search(r"Member +(\w+) added", done.stdout):
            self.known["added"] = found[1]
        text = done.stdout + done.stderr + f"exit {done.returncode}"
        for pattern, name in NAMES:
            text = re.sub(pattern, name, text)
        return text.strip()

    def find_leader(self):
        """The leader's endpoint; keeps the id of a follower."""
        leader = self.cluster.leader()
        follower = next(member for member in self.cluster.members if member is not leader)
        self.known["follower"] = self.cluster.run(ETCDCTL, "--endpoints", follower.endpoint, "endpoint", "status").stdout.split(", ")[1]
        return leader.endpoint


def table():
    """A row for each command of `etcdctl help`."""
    text = subprocess.run([ETCDCTL, "help"], capture_output=True, text=True).stdout
    listed = text.split("COMMANDS:\n")[1].split("\nOPTIONS")[0].splitlines()
    lines = SCRIPT.strip().splitlines()
    rows = ["| etcdctl | compared | differs |", "| --- | --- | --- |"]
    names = [line.strip().split("\t")[0] for line in listed if line.strip()]
    # One row for all of `auth`, `user`, `role`.
    for command in dict.fromkeys(name.split()[0] if name.split()[0] in DIFFERENT else name for name in names):
        compared = [line for line in lines if line.lstrip("~").startswith(command)]
        reasons = {reason for line, reason in DIFFERENT.items() if line.startswith(command) or command.startswith(line)}
        if not compared and not reasons and command != "help":
            raise AssertionError(f"nothing compares etcdctl {command}")
        rows.append(f"| {command} | {len(compared) or ''} | {'; '.join(sorted(reasons))} |")
    return "\n".join(rows)


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("binaries")
    parser.add_argument("--table", action="store_true")
    options = parser.parse_args()
    # It fails unless every command is compared or has a reason not to be.
    rows = table()
    if options.table:
        print(rows)
        return 0
    differences = 0
    with Etcd(3, binaries=options.binaries) as etcd, store_under_test(binaries=options.binaries) as cluster:
        theirs, ours = Session(etcd), Session(cluster)
        for line in SCRIPT.strip().splitlines():
            wanted, found = theirs.run(line), ours.run(line)
            if line not in DIFFERENT and found != wanted:
                differences += 1
                print(f"etcdctl {line}\n  etcd:       {wanted!r}\n  Swiftwater: {found!r}")
    print(f"{differences} commands differ")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main())

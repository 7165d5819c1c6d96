"""Writes packaging/hot-functions.txt: the functions that the linker places together.

Three members run under callgrind, with TLS. They serve the lone updates of `turn-cost`, each kind of single-key request through both APIs,
and then the Kubernetes workload.
"""

import collections
import re
from argparse import ArgumentParser, Namespace
from pathlib import Path

from .rig import single_key
from .rig.base import ROOT, require
from .rig.cluster import Member, Swiftwater
from .rig.h2load import H2Load
from .rig.session import Rig
from .rig.workload import Workload
from .turn_cost import prepare_for_valgrind, profile_updates

REQUESTS, UPDATES = 500, 40


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--output", type=Path, default=ROOT / "packaging/hot-functions.txt", metavar="FILE", help="write another file")


class Traced(Swiftwater):
    def command(self, member: Member, joins: bool) -> list[object]:
        return ["valgrind", "--tool=callgrind", "--fair-sched=yes", "--compress-strings=no", "--separate-recs=1",
                f"--callgrind-out-file={self.directory}/calls.%p", self.rig.data / "swiftwaterd", *super().command(member, joins)[1:]]

    def control(self, command: str) -> None:
        self.rig.spawn("callgrind_control", ["callgrind_control", command, *(member.process.pid for member in self.members)]).result()

    def called(self, times: float) -> list[str]:
        """The functions that some member has called so often since `control("--zero")`."""
        self.control("--dump")
        return frequent_functions(list(self.directory.glob("calls.*.*")), times)


def frequent_functions(dumps: list[Path], times: float) -> list[str]:
    """Also deletes the dumps."""
    found = set()
    for dump in dumps:
        counts: collections.Counter[str] = collections.Counter()
        for name, count in re.findall(r"^cfn=([$_a-zA-Z][$.\w]*)\ncalls=(\d+)", dump.read_text(), re.M):
            counts[name] += int(count)
        found |= {name for name, count in counts.items() if count >= times}
        dump.unlink()
    require(found, "callgrind recorded no calls")
    return sorted(found)


def run(rig: Rig, options: Namespace) -> object:
    prepare_for_valgrind(rig)
    names = frequent_functions(profile_updates(rig, UPDATES), UPDATES / 2)
    with Traced(rig, tls="server", flags=["--election-timeout", "3s"]) as cluster:
        value, token = single_key.prepare(cluster, 256), cluster.enable_authentication()
        for kind in ("reads", "writes", "transactions"):
            for api in (single_key.native_requests, single_key.etcd_requests):
                cluster.control("--zero")
                H2Load(rig, cluster.leader(), api(value)[kind], (1, 1), "-n", REQUESTS, "-H", f"token: {token}").totals()
                names += cluster.called(REQUESTS / 4)
        workload = Workload(cluster, 20, "--keys", 200, "--inflight", 1, "--timeout", "60s")
        workload.wait_for("load")
        cluster.control("--zero")
        # Each member receives a third of the requests, and events are a tenth of those.
        names += cluster.called(workload.report()["requests"] / 40)
    # Each load adds its functions after those of the earlier ones.
    names = list(dict.fromkeys(names))
    options.output.write_text("# Written by scripts/bench hot-functions. The linker skips names that no longer exist.\n"
                              + "".join(f"{name}\n" for name in names))
    print(f"{options.output}: {len(names)} functions; remove swiftwaterd from the build directory to link it again")
    return names

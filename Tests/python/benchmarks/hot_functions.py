"""Writes packaging/hot-functions.txt: the functions that members call for every request (docs/internals/decisions/build.md).

Three members run under callgrind, with TLS, while one client sends each kind of request of scripts/bench-vs-etcd through both APIs.
"""

import argparse
import collections
import pathlib
import re
import subprocess
import tempfile

import bench_vs_etcd as bench
from tls import Certificates

LIST = bench.ROOT / "packaging/hot-functions.txt"
REQUESTS = 500


class Traced(bench.Swiftwater):
    def spawn(self, name, arguments):
        callgrind = ["valgrind", "--tool=callgrind", "--fair-sched=yes", "--compress-strings=no", "--separate-recs=1"]
        super().spawn(name, [*callgrind, f"--callgrind-out-file={self.directory}/calls.%p", *arguments, "--election-timeout", "3s"])

    def control(self, command):
        subprocess.run(["callgrind_control", command, *(str(process.pid) for process in self.processes)], capture_output=True, check=True)

    def hot_functions(self, call):
        """Those that some member calls for one request in four, or more often."""
        leader = self.wait_for_leader(120)
        self.control("--zero")
        bench.h2load(leader, *call, 1, 1, REQUESTS, "https", self.metadata)
        self.control("--dump")
        found = set()
        for dump in self.directory.glob("calls.*.*"):
            counts = collections.Counter()
            for name, count in re.findall(r"^cfn=([$_a-zA-Z][$.\w]*)\ncalls=(\d+)", dump.read_text(), re.M):
                counts[name] += int(count)
            found |= {name for name, count in counts.items() if count >= REQUESTS / 4}
            dump.unlink()
        return found


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=pathlib.Path)
    binaries = parser.parse_args().binaries
    with tempfile.TemporaryDirectory(prefix="swiftwater-hot-") as name:
        directory = pathlib.Path(name)
        # Debian's valgrind cannot read DWARF 5.
        subprocess.run(["strip", "--strip-debug", "-o", directory / "swiftwaterd", binaries / "swiftwaterd"], check=True)
        Traced.certificates = Certificates(binaries, directory / "certs")
        Traced.certificates.make("client", "root")
        for i in range(3):
            Traced.certificates.member(f"n{i}")
        store = Traced(directory, bench.free_ports(3), bytes(256), directory / "swiftwaterd", bench.compiled_messages(directory))
        try:
            store.wait_for_leader(120)
            store.sign_in(binaries / "swiftwater")
            own = store.calls
            bench.EtcdAPI.use_etcd_api(store)
            calls = [api[kind] for kind in ("reads", "writes", "transactions") for api in (own, store.calls)]
            store.calls = own
            # Each kind adds its own functions behind those of the kinds before it.
            names = dict.fromkeys(name for call in calls for name in sorted(store.hot_functions(call)))
        finally:
            store.stop()
    LIST.write_text("# Written by scripts/hot-functions. The linker skips names that no longer exist.\n" + "".join(f"{name}\n" for name in names))
    print(f"{LIST.relative_to(bench.ROOT)}: {len(names)} functions; remove .build/release/swiftwaterd to link it again")


if __name__ == "__main__":
    main()

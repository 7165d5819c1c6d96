"""Watch throughput and delay, on three members.

  crowd     1,000 watchers of one key, which is written at full speed
  others    writes, with 10,000 watchers of other keys on each member
  latency   from a write's response to its event on another member, at 10,000 writes a second
  laggard   a watcher that starts a million changes behind
"""

import contextlib
import time
from argparse import ArgumentParser, Namespace

from .rig import single_key
from .rig.base import require
from .rig.client import etcd_request, kv_pb, native_request
from .rig.cluster import Swiftwater
from .rig.h2load import GRPC_PREFIX_BYTES, H2Load
from .rig.options import add_names, add_number
from .rig.report import Figures, alternate, medians, print_table
from .rig.session import Rig


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--kinds", ("crowd", "others", "latency", "laggard"))
    add_number(parser, "--seconds", 5, "length of a run")
    add_number(parser, "--value-size", 16, "bytes", zero=True)


class Watching:
    def __init__(self, cluster: Swiftwater, options: Namespace) -> None:
        self.cluster, self.leader, self.follower, self.seconds = cluster, cluster.leader(), cluster.follower(), options.seconds
        self.put = single_key.native_requests(single_key.prepare(cluster, options.value_size))["writes"]

    def write(self, *flags: object) -> H2Load:
        return H2Load(self.cluster.rig, self.leader, self.put, (100, 10), *flags)

    def crowd(self) -> Figures:
        """h2load counts only bytes, so one more watcher samples the size of an event."""
        watch = native_request("Watch", key=single_key.KEY)
        watchers = H2Load(self.cluster.rig, self.follower, watch, (20, 50), "-D", self.seconds + 2)
        events = size = 0
        with self.follower.stream(watch) as sample:
            time.sleep(1)
            writer, until = self.write("-D", self.seconds), time.monotonic() + self.seconds / 2
            while not events or time.monotonic() < until:
                message = next(sample)
                events += len(kv_pb.WatchResponse.FromString(message).changes)
                size += GRPC_PREFIX_BYTES + len(message)
        return {"Writes/s": writer.totals().rate, "Events/s": watchers.totals().data_bytes * events / size / self.seconds}

    def others(self) -> Figures:
        watches = [etcd_request("Watch/Watch", create_request={"key": b"other/%d" % number}) for number in range(10_000)]

        def once(case: str) -> Figures:
            with contextlib.ExitStack() as stack:
                for member in self.cluster.members if case == "with" else []:
                    responses = stack.enter_context(member.stream(*watches))
                    for _ in watches:
                        next(responses)
                    require(member.metrics()["watchers"] >= len(watches), f"{member.name} has dropped watchers")
                return {"rate": self.write("-D", self.seconds).totals().rate}

        return {f"Writes/s {case} watchers": own["rate"] for case, own in medians(alternate(["without", "with"], 3, once)).items()}

    def latency(self) -> Figures:
        writer = self.write("-D", self.seconds + 2, "--rps", 100)
        time.sleep(1)
        delay = self.cluster.bench("--watch", "--reads", 0, "--clients", 1, "--inflight", 1, "--seconds", self.seconds,
                                   at=[self.leader, self.follower])["events"]
        return {"Writes/s": writer.totals().rate, "Median delay, ms": delay["p50_us"] / 1000, "p99 delay, ms": delay["p99_us"] / 1000}

    def laggard(self, changes: int = 1_000_000) -> Figures:
        start = self.leader.revision()
        before = self.write("-n", changes).totals().rate
        writer = self.write("-D", self.seconds + 5)
        time.sleep(2)
        began = time.monotonic()
        with self.follower.stream(native_request("Watch", key=single_key.KEY, from_revision=start + 1)) as messages:
            responses = map(kv_pb.WatchResponse.FromString, messages)
            require(any(each.changes and each.revision >= start + changes for each in responses), "the watch ended early")
        rate = changes / (time.monotonic() - began)
        return {"Events/s": rate, "Writes/s before": before, "Writes/s meanwhile": writer.totals().rate}


def run(rig: Rig, options: Namespace) -> object:
    with Swiftwater(rig) as cluster:
        watching = Watching(cluster, options)
        found = {kind: getattr(watching, kind)() for kind in options.kinds}
    print_table(["Case", "Measure", "Result"], ([kind, *figure] for kind in found for figure in found[kind].items()), labels=2)
    return found

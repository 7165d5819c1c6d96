"""A million watches survive the kill of their member, and each gets its next event once.

All watches are on keys of their own, at the leader of three members. After its kill they resume at the two others, from the revision at
which they began. Half of the keys change before they resume, and half afterwards. Meanwhile two clients write other keys.
The members use fsync and no TLS. The times include a single-threaded client in Python.
"""

import json
import signal
import time
from argparse import ArgumentParser, Namespace
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from .rig.base import MIB, require
from .rig.breadth_loads import key
from .rig.client import etcd_pb
from .rig.cluster import Member, Swiftwater
from .rig.crowd import Crowd, Stream
from .rig.options import add_number
from .rig.report import print_table
from .rig.session import Rig


def add_options(parser: ArgumentParser) -> None:
    add_number(parser, "--watches", 1_000_000, "in all")
    add_number(parser, "--connections", 1000, "each has one stream")


def write(member: Member, numbers: range) -> None:
    for first in range(0, len(numbers), 100):
        member.etcd("KV/Txn", success=[{"request_put": {"key": key("watched", number)}} for number in numbers[first:first + 100]])


def resume(survivors: list[Member], revision: int, options: Namespace) -> dict[str, float]:
    heard = bytearray(options.watches)

    def check(stream: Stream, response: Any) -> None:
        for event in response.events:
            number = response.watch_id * options.connections + stream.number
            require(event.kv.key == key("watched", number) and not heard[number], f"watch {number} got a wrong or repeated event")
            heard[number] = 1

    began = time.monotonic()
    with Crowd([member.address for member in survivors], options.connections) as crowd, ThreadPoolExecutor(1) as pool:
        crowd.on_response = check
        crowd.watch(options.watches, lambda number: {"key": key("watched", number), "start_revision": revision + 1})
        crowd.wait_for_events(len(range(0, options.watches, 2)))
        resumed = time.monotonic()
        writing = pool.submit(write, survivors[0], range(1, options.watches, 2))
        crowd.wait(lambda: crowd.events >= options.watches or writing.done() and writing.exception() is not None)
        writing.result()
        finished = time.monotonic()
        # A repeated event would arrive before the answer.
        for stream in crowd.streams:
            stream.ask([etcd_pb.WatchRequest(progress_request={})])
        crowd.wait(lambda: crowd.reports == options.connections)
    require(all(heard), "a watch missed its event")
    return {"Resume, with the missed events, s": resumed - began, "Write the other keys and deliver their events, s": finished - resumed}


def run(rig: Rig, options: Namespace) -> object:
    require(options.connections <= options.watches, "--connections must not exceed --watches")
    with Swiftwater(rig) as cluster:
        leader = cluster.leader()
        survivors = [member for member in cluster.members if member is not leader]
        revision, idle, began = leader.revision(), leader.process.memory("RssAnon"), time.monotonic()
        with Crowd([leader.address], options.connections) as crowd:
            crowd.watch(options.watches, lambda number: {"key": key("watched", number)})
            figures = {"Open all watches, s": time.monotonic() - began,
                       "Memory per watch, with its connection, bytes": (leader.process.memory("RssAnon") - idle) / options.watches}
            leader.process.kill()
        cluster.leader()
        write(survivors[0], range(0, options.watches, 2))
        term = cluster.term()
        writer = cluster.cli("bench", "--clients", 2, "--inflight", 1, "--reads", 0, "--seconds", 3600, at=survivors)
        figures |= resume(survivors, revision, options)
        writer.child.send_signal(signal.SIGINT)
        report = json.loads(writer.result())
        rig.expect(not report["errors"] and cluster.term() == term, "writes failed, or the leader changed, while the watches resumed")
        figures |= {"p99 of other writes meanwhile, ms": report["writes"]["p99_us"] / 1e3,
                    "Slowest of them, ms": report["writes"]["max_us"] / 1e3,
                    "Peak memory of a survivor, with all keys, MiB": max(each.process.memory("VmHWM") for each in survivors) / MIB}
    print_table(["Measure", "Swiftwater"], figures.items())
    return {"machine": rig.machine, "table": figures}

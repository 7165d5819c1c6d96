"""What watching costs, on three members of this machine with fsync on.

    crowd      events a second that 1,000 watchers of one key are told, while it is written as fast as it goes
    others     writes a second with 10,000 watchers of other keys at each member, beside writes without any
    latency    from the answer to a write until another member tells of it, at 10,000 writes a second
    laggard    changes a second that a watcher is told who is a million behind, and what writes lose meanwhile

h2load (nghttp2) writes, and reads for the crowd.
"""

import argparse
import json
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time

import grpc
from bench_vs_etcd import KEY, ROOT, Broken, Swiftwater, compiled_messages, field, free_ports

WATCH = "/swiftwater.v1.KV/Watch"
UNLIMITED = [("grpc.max_receive_message_length", -1)]


def load(port, path, body, clients, streams, *, seconds=None, requests=None, rate=None):
    """h2load with one gRPC request again and again, already begun."""
    file = tempfile.NamedTemporaryFile(suffix=".grpc")  # noqa: SIM115 - it is read until the process ends
    file.write(b"\0" + len(body).to_bytes(4, "big") + body)
    file.flush()
    amount = ["-D", str(seconds)] if seconds else ["-n", str(requests)]
    paced = ["--rps", str(rate / clients)] if rate else []
    process = subprocess.Popen(
        ["h2load", *amount, *paced, "-c", str(clients), "-m", str(streams), "-d", file.name, "-H", "content-type: application/grpc",
         "-H", "te: trailers", f"http://127.0.0.1:{port}{path}"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    process.file = file
    return process


def done(process):
    """(requests a second, bytes of answers)"""
    said = process.communicate(timeout=300)[0]
    rate = re.search(r"^finished in .*, ([\d.]+) req/s", said, re.M)
    data = re.search(r"\((\d+)\) data$", said, re.M)
    if not rate or not data:
        raise Broken(f"h2load said something unexpected:\n{said}")
    return float(rate[1]), int(data[1])


class Bench:
    def __init__(self, store, messages, seconds, binaries):
        self.store, self.kv, self.seconds, self.binaries = store, messages[0], seconds, binaries
        self.leader = store.wait_for_leader()
        self.follower = next(port for port in store.ports if port != self.leader)

    def stub(self, port):
        from swiftwater.v1 import kv_pb2_grpc
        return kv_pb2_grpc.KVStub(grpc.insecure_channel(f"127.0.0.1:{port}", UNLIMITED))

    def write(self, **more):
        return load(self.leader, *self.store.calls["writes"], 100, 10, **more)

    def crowd(self):
        """Bytes are counted, and one watcher more says how many make an event."""
        watch = self.kv.WatchRequest(key=KEY)
        watchers = load(self.follower, WATCH, watch.SerializeToString(), 20, 50, seconds=self.seconds + 2)
        sample = self.stub(self.follower).Watch(watch)
        counted = [0, 0]

        def count():
            try:
                for message in sample:
                    counted[0] += len(message.changes)
                    counted[1] += message.ByteSize() + 5
            except grpc.RpcError:
                pass
        reader = threading.Thread(target=count)
        reader.start()
        time.sleep(1)
        writes = done(self.write(seconds=self.seconds))[0]
        data = done(watchers)[1]
        sample.cancel()
        reader.join()
        events = data * counted[0] / counted[1]
        return f"{events / self.seconds:,.0f} events a second to 1,000 watchers, with {writes:,.0f} writes a second"

    def others(self):
        """Of keys that nobody writes, in one stream of etcd's API for each member."""
        rates = {False: [], True: []}
        for turn in range(6):
            is_watched = turn % 2 == 1
            streams = [self.watch_others(port) for port in self.store.ports] if is_watched else []
            rates[is_watched].append(done(self.write(seconds=self.seconds))[0])
            for finish in streams:
                finish()
        alone, beside = statistics.median(rates[False]), statistics.median(rates[True])
        return f"{beside:,.0f} writes a second with 10,000 watchers at each member, {alone:,.0f} without"

    def watch_others(self, port):
        """Gives what ends the watches."""
        over = threading.Event()

        def requests():
            for number in range(10_000):
                yield field(1, field(1, b"other/%d" % number))
            over.wait()
        channel = grpc.insecure_channel(f"127.0.0.1:{port}")
        created = channel.stream_stream("/etcdserverpb.Watch/Watch")(requests())
        for _ in range(10_000):
            next(created)
        return lambda: (over.set(), created.cancel(), channel.close())

    def latency(self):
        writer = self.write(seconds=self.seconds + 2, rate=10_000)
        time.sleep(1)
        told = subprocess.run(
            [self.binaries / "swiftwater", "--endpoints", f"127.0.0.1:{self.leader},127.0.0.1:{self.follower}", "--output", "json",
             "bench", "--watch", "--reads", "0", "--clients", "1", "--inflight", "1", "--seconds", str(self.seconds)],
            capture_output=True, text=True, check=True)
        late, rate = json.loads(told.stdout)["events"], done(writer)[0]
        return (f"{late['p50_us'] / 1000:.2f} ms in the median, {late['p99_us'] / 1000:.2f} at the 99th percentile of {late['count']:,}, "
                f"at {rate:,.0f} writes a second")

    def laggard(self, changes=1_000_000):
        first = self.store.state(self.leader)[0] + 1
        alone = done(self.write(requests=changes))[0]
        last = first + changes - 1
        writer = self.write(seconds=self.seconds + 5)
        time.sleep(2)
        began, count = time.monotonic(), 0
        channel = grpc.insecure_channel(f"127.0.0.1:{self.follower}", UNLIMITED)
        # As bytes: Python would take longer to read them than the member to send them.
        watch = self.kv.WatchRequest(key=KEY, from_revision=first).SerializeToString()
        for message in channel.unary_stream(WATCH)(watch):
            count += len(message)
            if message[0] == 0x08 and revision(message) >= last:
                break
        took = time.monotonic() - began
        beside = done(writer)[0]
        return (f"{changes / took:,.0f} changes a second ({count >> 20} MiB in {took:.2f} s); "
                f"{beside:,.0f} writes a second meanwhile, {alone:,.0f} before")


def revision(message):
    """WatchResponse.revision, which stands first."""
    number = shift = 0
    for byte in message[1:]:
        number |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            return number
    return 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", type=pathlib.Path, help="where swiftwaterd is")
    parser.add_argument("--kinds", default="crowd,others,latency,laggard")
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--value-size", type=int, default=16, help="bytes")
    options = parser.parse_args()
    base = ROOT / ".build"
    base.mkdir(exist_ok=True)
    directory = pathlib.Path(tempfile.mkdtemp(prefix="bench-watch-", dir=base))
    messages = compiled_messages(directory, with_services=True)
    store = Swiftwater(directory, free_ports(3), b"v" * options.value_size, str(options.binaries / "swiftwaterd"), messages)
    try:
        bench = Bench(store, messages, options.seconds, options.binaries)
        for kind in options.kinds.split(","):
            print(f"{kind:8} {getattr(bench, kind)()}", flush=True)
    finally:
        store.stop()
        shutil.rmtree(directory, ignore_errors=True)


if __name__ == "__main__":
    try:
        main()
    except Broken as broken:
        print(f"bench-watch: {broken}", file=sys.stderr)
        sys.exit(1)

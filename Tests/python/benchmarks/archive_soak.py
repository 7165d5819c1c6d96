"""Writes while leaders are killed and S3 is away, destroys the cluster, and compares restores with a model.

    archive_soak.py BINARIES [--minutes 10] [--restores 50]
"""

import argparse
import os
import pathlib
import random
import shutil
import threading
import time

import grpc

from archive_rig import S3, ArchiveRig, Keys, rpc
from expect import equal, true


class Writer(threading.Thread):
    """The only client, so it can find out whether a write without an answer happened."""

    def __init__(self, endpoints):
        super().__init__(daemon=True)
        self.members, self.is_done = [Keys(endpoint) for endpoint in endpoints], False
        # For each revision from 2 on: the key, its value or None, and when it was acknowledged.
        self.writes = []

    def run(self):
        present = set()
        while not self.is_done:
            key = b"k%04d" % random.randrange(2000)
            value = None if key in present and random.random() < 0.2 else os.urandom(random.randrange(1, 500))
            self.write(key, value, len(self.writes) + 2)
            present.discard(key) if value is None else present.add(key)

    def write(self, key, value, revision):
        # It takes effect once, however often it is sent.
        guard = rpc.Compare(key=b"turn", target=rpc.Compare.MOD, result=rpc.Compare.EQUAL, mod_revision=revision - 1 if self.writes else 0)
        change = (rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) if value
                  else rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key)))
        request = rpc.TxnRequest(compare=[guard], success=[change, rpc.RequestOp(request_put=rpc.PutRequest(key=b"turn"))])
        while not self.is_done:
            try:
                random.choice(self.members).kv.Txn(request, timeout=2)
                return self.writes.append((key, value, time.time()))
            except grpc.RpcError:
                time.sleep(0.01)
        # It may be in the archive all the same.
        self.writes.append((key, value, None))

    def model(self, revision):
        keys = {}
        for number, (key, value, _) in enumerate(self.writes[:revision - 1], 2):
            for name, content in [(key, value), (b"turn", b"")]:
                _, created, _, version, _ = keys.pop(name, (None, number, 0, 0, 0))
                if content is not None:
                    keys[name] = (content, created, number, version + 1, 0)
        return keys


def storm(cluster, s3, seconds):
    rounds = 20
    for number in range(rounds):
        time.sleep(seconds / rounds - 1)
        leader = cluster.leader()
        if number == 8:
            s3.stop()
        if number == 12:
            s3.start()
        if number < rounds - 1:
            leader.kill()
            time.sleep(1)
            leader.start()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", type=pathlib.Path)
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--restores", type=int, default=50)
    options = parser.parse_args()
    with ArchiveRig(options.binaries) as rig:
        s3 = S3(rig)
        true(s3.minio, "this needs MinIO: moto forgets its objects when it stops")
        os.environ.update(s3.environment)
        rig.url, key = "s3://bucket/soak", ["--archive-key-file", rig.key()]
        cluster, _ = rig.cluster(*key, "--snapshot-after", "1MiB", "--election-timeout", "500ms", members=3)
        writer = Writer(cluster.endpoints)
        writer.start()
        storm(cluster, s3, 60 * options.minutes)
        cluster.kill()
        destroyed, writer.is_done = time.time(), True
        writer.join()
        for member in cluster.members:
            shutil.rmtree(member.data)
        print(rig.tool("archive", "verify", rig.url, *key).stdout)
        (span,) = rig.timelines()[0]["spans"]
        last = span["to"]["revision"]
        equal(rig.restore(*key), writer.model(last))
        lost = [at for *_, at in writer.writes[last - 1:] if at]
        seconds = destroyed - min(lost, default=destroyed)
        print(f"{len(writer.writes)} writes; {len(lost)} were lost with the cluster, those of its last {seconds:.2f} s")
        for revision in random.sample(range(1, last + 1), options.restores):
            equal(rig.restore(*key, "--at-revision", revision), writer.model(revision))
        print(f"{options.restores} restores to random revisions equal the model")


if __name__ == "__main__":
    main()

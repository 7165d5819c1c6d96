"""An S3 server on loopback, clusters that archive, and a model of their keys."""

import contextlib
import json
import os
import shutil
import socket
import time
from datetime import datetime, timezone

import grpc

from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as rpc_grpc
from expect import eventually
from members import CHANNEL, Cluster, Daemon
from rig import PATIENCE, ROOT, Process, Rig, free_address, free_ports
from strict_bucket import StrictBucket

FAST = ["--archive-interval", "100ms"]


def now():
    """A time that every earlier write is before, and every later one after."""
    time.sleep(0.15)
    text = datetime.now(timezone.utc).isoformat()
    time.sleep(0.05)
    return text


class S3(Process):
    """MinIO with a bucket named `bucket`, or moto where MinIO is not installed."""

    USER, SECRET = "archivist", "se/cret+archivist"

    def __init__(self, rig):
        super().__init__(rig, "s3", env={"MINIO_ROOT_USER": self.USER, "MINIO_ROOT_PASSWORD": self.SECRET, "MINIO_UPDATE": "off",
                                         "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"})
        self.minio = shutil.which("minio", path=f"{ROOT}/.venv/minio/bin:{os.environ['PATH']}")
        self.port, self.console = free_ports(2)
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.environment = {"AWS_ENDPOINT_URL": self.endpoint, "AWS_ACCESS_KEY_ID": self.USER, "AWS_SECRET_ACCESS_KEY": self.SECRET}
        self.start()
        eventually(lambda: self.curl("-X", "PUT", f"{self.endpoint}/bucket").returncode == 0, "a bucket", pause=0.1)

    def command(self):
        if not self.minio:
            return [ROOT / ".venv/bin/moto_server", "--host", "127.0.0.1", "--port", self.port]
        return [self.minio, "server", "--quiet", "--certs-dir", self.rig.directory / "certs", "--address", f"127.0.0.1:{self.port}",
                "--console-address", f"127.0.0.1:{self.console}", self.rig.directory / "minio"]

    def start(self):
        super().start()
        eventually(self.is_listening, "the S3 server listens")

    def is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def curl(self, *words):
        empty = "x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        return self.rig.run("curl", "--silent", "--fail", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-H", empty,
                            "-H", "Content-Length: 0", "--user", f"{self.USER}:{self.SECRET}", *words)

    @contextlib.contextmanager
    def hanging(self):
        self.pause()
        try:
            yield
        finally:
            self.resume()


class Keys:
    """etcd's API of one member."""

    def __init__(self, endpoint):
        channel = grpc.insecure_channel(endpoint, CHANNEL)
        self.kv, self.leases, self.watches = rpc_grpc.KVStub(channel), rpc_grpc.LeaseStub(channel), rpc_grpc.WatchStub(channel)

    def put(self, key, value, lease=0):
        return self.kv.Put(rpc.PutRequest(key=key, value=value, lease=lease), timeout=PATIENCE, wait_for_ready=True).header.revision

    def delete(self, prefix):
        return self.kv.DeleteRange(rpc.DeleteRangeRequest(key=prefix, range_end=prefix + b"\xff"), timeout=PATIENCE).header.revision

    def grant(self, ttl):
        return self.leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=ttl), timeout=PATIENCE).ID

    def revoke(self, lease):
        self.leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), timeout=PATIENCE)

    def all(self, revision=0):
        found = self.kv.Range(rpc.RangeRequest(key=b"\0", range_end=b"\0", revision=revision), timeout=PATIENCE, wait_for_ready=True)
        return {kv.key: (kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease) for kv in found.kvs}

    def values(self):
        return {key: facts[0] for key, facts in self.all().items()}


class Members(Cluster):
    def status(self, i=None):
        """The i-th member's, or the leader's."""
        members = self.json("status")["members"]
        return members[i] if i is not None else next((member for member in members if member.get("role") == "leader"), {})

    def resume(self, flags=None):
        """Starts the members that do not run, and returns a client. `flags` replace the cluster's own."""
        if flags is not None:
            for member in self.members:
                member.flags[:len(self.flags)] = flags
            self.flags = list(flags)
        return Keys(self.start().endpoints[0])

    def wait_for_archive(self):
        def has_caught_up():
            archive = self.status().get("archive")
            return archive and archive["timeline"] and archive["lag_ms"] == 0 and archive
        return eventually(has_caught_up, "the archive catches up", pause=0.05)


class Nameless(Daemon):
    def command(self):
        return [self.binaries / "swiftwaterd", "--data-dir", self.data, "--listen", self.endpoint, *self.flags]


class Restored(Members):
    """The one member of a directory that `restore` has made."""

    def __init__(self, binaries, data, endpoint, flags=()):
        super().__init__(0, flags, failover=True, binaries=binaries)
        self.members = [Nameless(self, "restored", self.flags, endpoint)]
        self[0].data = data
        # A restored cluster keeps the feature level of its archive.
        self[0].wait_until_founded = lambda: None


class ArchiveRig(Rig):
    def __init__(self, binaries=None):
        super().__init__(binaries)
        self.archive = self.directory / "the archive"
        self.url = self.archive.as_uri()

    def cluster(self, *flags, members=1, url=None, prefix=()):
        # A lone member cannot lose an election, and waits for one timeout after each restart.
        cluster = Members(members, ["--archive", url or self.url, *flags], failover=members == 1, binaries=self.binaries)
        cluster[0].prefix = prefix
        self.enter_context(cluster).wait_for_archive()
        return cluster, Keys(cluster.endpoints[0])

    def bucket(self):
        (self.directory / ".aws").mkdir()
        (self.directory / ".aws/credentials").write_text("[default]\naws_access_key_id = test\naws_secret_access_key = test\n")
        bucket = self.enter_context(StrictBucket())
        self.callback(bucket.shutdown)
        return bucket

    def key(self, name="key"):
        (self.directory / name).write_text(os.urandom(32).hex() + "\n")
        return self.directory / name

    def tool(self, *words, status=0, **options):
        return self.swiftwater(*words, status=status, **options)

    def timelines(self, url=None, status=0):
        return json.loads(self.tool("--output", "json", "archive", "status", url or self.url, status=status).stdout)["timelines"]

    def objects(self, kind):
        return sorted(self.archive.glob(f"*/{kind}/[0-9]*"))

    @contextlib.contextmanager
    def restored(self, *words, url=None, flags=()):
        data, endpoint = self.directory / "restored", free_address()
        self.tool("restore", url or self.url, "--data-dir", data, "--advertise", endpoint, *words)
        with Restored(self.binaries, data, endpoint, flags) as member:
            yield member
        shutil.rmtree(data)

    def restore(self, *words, url=None):
        with self.restored(*words, url=url) as member:
            return Keys(member.endpoints[0]).all()

    def refusal(self, *words, status, url=None, **options):
        """The error of a restore, which must leave nothing behind."""
        parent = self.directory / "refused"
        parent.mkdir(exist_ok=True)
        errors = self.tool("restore", url or self.url, "--data-dir", parent / "data", *words, status=status, **options).stderr
        assert list(parent.iterdir()) == []
        return errors

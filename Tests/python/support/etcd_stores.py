"""Real etcd as a process, and the stubs of its services from proto/etcd."""

import atexit
import importlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import grpc

from cluster import ROOT, Cluster, free_ports

# What scripts/setup fetched, or another one that somebody wants to compare with.
ETCD = os.environ.get("ETCD") or str(ROOT / ".venv/etcd/usr/bin/etcd")
ETCDCTL = os.environ.get("ETCDCTL") or "etcdctl"
# etcdctl allows a sign-in two seconds by default, too little on a busy machine.
PATIENT = ["--dial-timeout=30s", "--command-timeout=30s"]


def is_before_3_6(program=ETCD):
    said = subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout
    return int(said.split(".")[1]) < 6


def etcd_stubs():
    """The modules `rpc_pb2` and `rpc_pb2_grpc` of etcd's services."""
    from grpc_tools import protoc
    directory = tempfile.mkdtemp(prefix="etcd-stubs-")
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    files = [str(path) for path in (ROOT / "proto/etcd").glob("*.proto")]
    if protoc.main(["protoc", f"-I{ROOT / 'proto'}", f"--python_out={directory}", f"--grpc_python_out={directory}", *files]) != 0:
        sys.exit("proto/etcd does not compile")
    sys.path.insert(0, directory)
    return importlib.import_module("etcd.rpc_pb2"), importlib.import_module("etcd.rpc_pb2_grpc")


class Etcd(Cluster):
    """Members of real etcd, started and stopped as ours are."""

    def __init__(self, members=1, arguments=(), ports=(), program=ETCD):
        self.program, self.more = program, list(arguments)
        addresses = [f"127.0.0.1:{port}" for port in ports or free_ports(2 * members)]
        self.peers = [f"http://{address}" for address in addresses[members:]]
        super().__init__("/", members, addresses[:members])

    def arguments(self, i):
        cluster = ",".join(f"n{j + 1}={peer}" for j, peer in enumerate(self.peers))
        client = f"http://{self.endpoints[i]}"
        return [self.program, "--name", f"n{i + 1}", "--data-dir", str(self.directory / f"n{i + 1}"), "--log-level", "error",
                "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", self.peers[i],
                "--initial-advertise-peer-urls", self.peers[i], "--initial-cluster", cluster, *self.more]


def wait_until_ready(endpoint, seconds=60):
    """Returns when the member at `endpoint` answers a linearizable read."""
    until = time.monotonic() + seconds
    with grpc.insecure_channel(endpoint) as channel:
        read = channel.unary_unary("/etcdserverpb.KV/Range")
        while True:
            try:
                return read(b"\x0a\x01a", timeout=2, wait_for_ready=True)
            except grpc.RpcError as error:
                if time.monotonic() > until:
                    raise AssertionError(f"{endpoint} answers no Range within {seconds} s: {error.details()}") from error
                time.sleep(0.1)


def leader_of(cluster):
    """The place of the leader among the members that run."""
    for i, endpoint in enumerate(cluster.endpoints):
        if cluster.processes[i].poll() is None:
            told = subprocess.run([ETCDCTL, "--endpoints", endpoint, "endpoint", "status", "-w", "json"], capture_output=True, text=True)
            statuses = [one["Status"] for one in json.loads(told.stdout or "null") or []]
            if any(status.get("leader") == status["header"]["member_id"] for status in statuses):
                return i
    raise AssertionError("no member says that it leads")

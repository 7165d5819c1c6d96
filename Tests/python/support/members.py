"""Real swiftwaterd processes, and clusters of them."""

import contextlib
import json
import sys

import grpc
from expect import eventually
from rig import PATIENCE, Process, Rig, free_address
from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, kv_pb2_grpc

# Long enough that a busy machine causes no election. A leader that exits is still replaced at once.
ELECTION_TIMEOUT = "3s"
# A channel reconnects soon after a restart, and shares no connection with another. gRPC's "minimum backoff" is its timeout for connecting.
CHANNEL = [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.min_reconnect_backoff_ms", 30_000), ("grpc.max_reconnect_backoff_ms", 200),
           ("grpc.use_local_subchannel_pool", 1), ("grpc.max_send_message_length", -1), ("grpc.max_receive_message_length", -1)]


class Daemon(Process):
    """One member. Its attributes may change between starts. Of two equal flags, the later one wins."""

    def __init__(self, rig, name, flags=(), endpoint=None):
        super().__init__(rig, name)
        self.flags, self.endpoint = list(flags), endpoint or free_address()
        self.binaries, self.data = rig.binaries, rig.directory / name
        # grpc.ssl_channel_credentials, for a member that requires TLS.
        self.credentials = None

    def command(self):
        return [self.binaries / "swiftwaterd", "--name", self.name, "--data-dir", self.data, "--listen", self.endpoint, *self.flags]

    def channel(self, *options):
        """A new connection, which the caller closes. The rig keeps none open, since tests count them."""
        if self.credentials:
            return grpc.secure_channel(self.endpoint, self.credentials, [*CHANNEL, *options])
        return grpc.insecure_channel(self.endpoint, [*CHANNEL, *options])

    def status(self, timeout=10):
        with self.channel() as channel:
            return cluster_pb2_grpc.ClusterStub(channel).Status(cluster_pb2.StatusRequest(), timeout=timeout)

    def wait_until_ready(self, seconds=PATIENCE):
        """Waits until the member serves a linearizable read, or refuses it for lack of a user or because it mirrors etcd."""
        def is_ready():
            self.assert_running()
            try:
                kv_pb2_grpc.KVStub(channel).Get(kv_pb2.GetRequest(key=b"a"), timeout=2, wait_for_ready=True)
            except grpc.RpcError as error:
                is_mirror = "mirroring an etcd" in (error.details() or "")
                return is_mirror or error.code() in (grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)
            return True
        with self.channel() as channel:
            eventually(is_ready, f"{self.name} serves reads", seconds)
        return self

    def wait_until_founded(self):
        """The members of a new cluster agree on the feature level soon after the first election."""
        eventually(lambda: (status := self.status()).feature_level == status.supported_feature_level, f"{self.name} has all features")


class Cluster(Rig):
    """Members n1, n2, …, by index or name. `with Cluster() as cluster` starts them and waits until all serve reads.

    To give members flags of their own, change them before entering. Tests of failover keep the default election timeout.
    """

    member_type = Daemon

    def __init__(self, members=3, flags=(), failover=False, binaries=None, directory=None):
        super().__init__(binaries, directory)
        self.flags = [*([] if failover else ["--election-timeout", ELECTION_TIMEOUT]), *flags]
        # For the command line, such as its certificate.
        self.cli_flags = []
        self.members = [self.member_type(self, f"n{i + 1}", self.flags) for i in range(members)]
        for member in self.members:
            member.flags += ["--initial-cluster", ",".join(f"{each.name}={each.endpoint}" for each in self.members)]

    def __enter__(self):
        try:
            for member in self.start().members:
                member.wait_until_founded()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __getitem__(self, which):
        return {member.name: member for member in self.members}[which] if isinstance(which, str) else self.members[which]

    @property
    def endpoints(self):
        return [member.endpoint for member in self.members]

    @property
    def running(self):
        return [member for member in self.members if member.is_running]

    def newcomer(self):
        """Another member, not yet started, that joins through one that runs."""
        self.members.append(self.member_type(self, f"n{len(self.members) + 1}", [*self.flags, "--join", self.running[0].endpoint]))
        return self.members[-1]

    def start(self):
        """Starts the members that do not run, and waits until all serve reads."""
        for member in self.members:
            if not member.is_running:
                member.start()
        return self.wait_until_ready()

    def wait_until_ready(self):
        for member in self.running:
            member.wait_until_ready()
        return self

    def stop(self):
        """Sends SIGTERM to all members at once, and returns their exit statuses."""
        running = self.running
        for member in running:
            member.child.terminate()
        return [member.wait_for_exit() for member in running]

    def kill(self):
        """Kills all members at once."""
        running = self.running
        for member in running:
            member.child.kill()
        for member in running:
            member.wait_for_exit()

    def newest_leader(self, among, timeout=2):
        """The member that claims to lead in the newest term, or None."""
        terms = {}
        for member in among:
            with contextlib.suppress(grpc.RpcError):
                if (status := member.status(timeout)).role == cluster_pb2.ROLE_LEADER:
                    terms[member] = status.term
        return max(terms, key=terms.get, default=None)

    def leader(self, among=None):
        """Waits for a leader among the members that run."""
        return eventually(lambda: self.newest_leader(among or self.running), "a member leads", pause=0.05)

    def followers(self):
        leader = self.leader()
        return [member for member in self.running if member is not leader]

    def try_cli(self, *words, at=None, **options):
        """Runs `swiftwater` against all members, or against those in `at`."""
        endpoints = ",".join(member.endpoint for member in at or self.members)
        return self.swiftwater("--endpoints", endpoints, *self.cli_flags, *words, **options)

    def cli(self, *words, status=0, **options):
        """Also checks the exit status, and returns the output."""
        return self.try_cli(*words, status=status, **options).stdout

    def json(self, *words, **options):
        return json.loads(self.cli("--output", "json", *words, **options))

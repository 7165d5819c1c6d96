"""Three members with TLS, users and an audit trail, and their clients."""

import grpc
from etcd import rpc_pb2, rpc_pb2_grpc
from expect import equal
from members import CHANNEL
from rig import PATIENCE
from swiftwater.v1 import auth_pb2, auth_pb2_grpc, kv_pb2_grpc
from tls import SecureCluster, curl

PASSWORD = "a-secret-password"


class Caller:
    """The stubs of one client at one member."""

    def __init__(self, channel):
        self.channel = channel
        self.kv, self.auth = kv_pb2_grpc.KVStub(channel), auth_pb2_grpc.AuthStub(channel)
        self.etcd, self.leases = rpc_pb2_grpc.KVStub(channel), rpc_pb2_grpc.LeaseStub(channel)

    def change(self, action, **fields):
        self.auth.ChangeAuth(auth_pb2.ChangeAuthRequest(action=f"AUTH_ACTION_{action}", **fields), timeout=PATIENCE)

    def sign_in(self, user, password=PASSWORD):
        return self.auth.SignIn(auth_pb2.SignInRequest(user=user, password=password), timeout=PATIENCE).token

    def raw(self, method, message=b""):
        return list(self.channel.unary_stream(method)(message, timeout=PATIENCE))

    def watch(self, key, end):
        request = rpc_pb2.WatchRequest(create_request={"key": key, "range_end": end})
        stream = rpc_pb2_grpc.WatchStub(self.channel).Watch(iter([request]), timeout=PATIENCE)
        if "permission denied" in next(stream).cancel_reason:
            raise PermissionError
        return stream


class World(SecureCluster):
    def __init__(self):
        super().__init__(client="root")
        for name in ("ann", "model", "nobody"):
            self.certificates.make("client", name)
        for member in self.members:
            member.flags += ["--audit-log", self.directory / f"{member.name}.audit"]
        self["n2"].flags.append("--audit-data")
        self.root = self.caller(0, certificate="root")

    def enable_auth(self):
        """With the users root and ann."""
        for line in ("user add root --no-password", "user grant root root", "role add app", "role grant app readwrite --prefix app/",
                     "role grant app read motd", "user add ann", "user grant ann app", "auth enable"):
            equal(self.tool(*line.split(), certificate="root", typed=PASSWORD + "\n"), "OK\n")
        return self

    def caller(self, place, certificate=None, token=None):
        if not token:
            return Caller(self.certificates.channel(self.endpoints[place], certificate))
        credentials = grpc.composite_channel_credentials(self.certificates.credentials(), grpc.access_token_call_credentials(token))
        return Caller(grpc.secure_channel(self.endpoints[place], credentials, CHANNEL))

    def user(self, name, place=1):
        """A new one that may read and write below NAME/, with its token."""
        self.root.change("ADD_USER", user=name, password=PASSWORD)
        self.root.change("ADD_ROLE", role=name)
        permission = {"kind": 2, "key": f"{name}/".encode(), "range_end": f"{name}0".encode()}
        self.root.change("GRANT_PERMISSION", role=name, permission=permission)
        self.root.change("GRANT_ROLE", user=name, role=name)
        token = self.caller(2).sign_in(name)
        return self.caller(place, token=token), token

    def tool(self, *words, certificate=None, typed="", code=0):
        flags = self.certificates.flags(certificate)[:6 if certificate else 2]
        done = self.swiftwater("--endpoints", ",".join(self.endpoints), *flags, *words, input=typed, status=code,
                               env={"XDG_CONFIG_HOME": self.directory})
        return done.stdout + done.stderr

    def http(self, path, *words, name=None):
        body, _ = curl(self.certificates, f"https://{self.endpoints[1]}{path}", "-w", "%{http_code}", *words, name=name)
        return int(body[-3:]), body[:-3]

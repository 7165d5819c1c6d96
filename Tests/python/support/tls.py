"""Certificates, members that require them, and clients that show them."""

import json
import re
import time

import grpc
from expect import eventually, true
from google.protobuf import descriptor_pb2
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc
from members import CHANNEL, Cluster
from rig import PATIENCE, ROOT
from swiftwater.v1 import kv_pb2, kv_pb2_grpc


class Certificates:
    """What `swiftwater certs` makes, in a directory of the rig's."""

    def __init__(self, rig, name="certs", **options):
        self.rig, self.directory = rig, rig.directory / name
        self.make("ca", **options)

    def make(self, *words, **options):
        more = [word for name, value in options.items() for word in (f"--{name}", str(value))]
        self.rig.swiftwater("certs", *words, "--dir", self.directory, *more, status=0)

    def member(self, name):
        self.make("member", name, "127.0.0.1", "localhost")

    def openssl(self, words, **options):
        self.rig.run("openssl", *words.split(), cwd=self.directory, status=0, **options)

    def forge(self, name, extensions, begins=-60, ends=3600):
        """One that `swiftwater certs` would not make: its times are in seconds from now."""
        stamps = [time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + seconds)) for seconds in (begins, ends)]
        (self.directory / "index").write_text("")
        (self.directory / "config").write_text(
            f"[own]\ndatabase=index\npolicy=any\nserial=serial\n[any]\ncommonName=supplied\n[more]\n{extensions}\n")
        if not (self.directory / f"{name}.key").exists():
            self.make("client", name)
        self.openssl(f"req -new -key {name}.key -subj /CN={name} -out request")
        self.openssl("ca -batch -config config -name own -extensions more -rand_serial -outdir . -md sha256 -cert ca.crt -keyfile ca.key "
                     f"-in request -notext -out draft -startdate {stamps[0]} -enddate {stamps[1]}")
        (self.directory / "draft").rename(self.file(f"{name}.crt"))

    def file(self, name):
        return str(self.directory / name)

    def flags(self, name):
        return ["--ca", self.file("ca.crt"), "--cert", self.file(f"{name}.crt"), "--key", self.file(f"{name}.key")]

    def credentials(self, name=None):
        """Without a name, without a certificate."""
        files = ["ca.crt", *([f"{name}.key", f"{name}.crt"] if name else [])]
        return grpc.ssl_channel_credentials(*((self.directory / file).read_bytes() for file in files))

    def channel(self, endpoint, name=None):
        return grpc.secure_channel(endpoint, self.credentials(name), CHANNEL)


class SecureCluster(Cluster):
    """Members that require TLS. The rig's own queries and `cli` show the certificate of `client`, which is made if it is missing."""

    def __init__(self, members=3, flags=(), certificates=None, client="ann", **options):
        super().__init__(members, flags, **options)
        self.certificates, self.client = certificates or Certificates(self), client
        if not (self.certificates.directory / f"{client}.crt").exists():
            self.certificates.make("client", client)
        self.cli_flags = self.certificates.flags(client)
        for member in self.members:
            self.certificates.member(member.name)
            member.flags += [*self.certificates.flags(member.name), "--crl", self.certificates.file("ca.crl")]
            member.credentials = self.certificates.credentials(client)


def kv_of(channel):
    return kv_pb2_grpc.KVStub(channel)


def set_key(kv, key, value=b"v", timeout=PATIENCE):
    return kv.Set(kv_pb2.SetRequest(key=key, value=kv_pb2.Value(data=value)), timeout=timeout)


def get_key(kv, key, timeout=PATIENCE):
    return kv.Get(kv_pb2.GetRequest(key=key), timeout=timeout).value.data


def refusal(call):
    try:
        call()
    except grpc.RpcError as error:
        return error.code()
    raise AssertionError("it was answered")


def wait_until_refused(channel):
    eventually(lambda: refusal(lambda: get_key(kv_of(channel), b"a")), "the certificate is refused", pause=0.1, ignoring=AssertionError)


def curl(certificates, url, *words, name="ann"):
    own = ["--cert", certificates.file(f"{name}.crt"), "--key", certificates.file(f"{name}.key")] if name else []
    done = certificates.rig.run("curl", "-sS", "--max-time", PATIENCE, "--cacert", certificates.file("ca.crt"), *own, *words, url)
    return done.stdout, done.stderr


def livez(cluster, name="ann"):
    """What the first member answers a client with that certificate; empty if the handshake fails."""
    return curl(cluster.certificates, f"https://{cluster.endpoints[0]}/livez", name=name)[0]


def wait_for_log(member, text):
    eventually(lambda: text in member.log(), f"{member.name} logs {text!r}")


def methods(certificates, endpoint):
    """Every method that the member has, as its own reflection tells."""
    with certificates.channel(endpoint, "ann") as channel:
        stub = reflection_pb2_grpc.ServerReflectionStub(channel)

        def ask(**question):
            return next(stub.ServerReflectionInfo(iter([reflection_pb2.ServerReflectionRequest(**question)])))

        found = []
        for service in ask(list_services="").list_services_response.service:
            answer = ask(file_containing_symbol=service.name).file_descriptor_response
            for data in answer.file_descriptor_proto:
                file = descriptor_pb2.FileDescriptorProto.FromString(data)
                for each in file.service:
                    if f"{file.package}.{each.name}" == service.name:
                        found += [f"/{service.name}/{method.name}" for method in each.method]
        return sorted(set(found))


def routes(certificates, endpoint):
    """Every route that the member's OpenAPI document names, and those of the page and of etcd's gateway, which it does not."""
    paths = json.loads(curl(certificates, f"https://{endpoint}/openapi.json")[0])["paths"]
    found = [(method.upper(), re.sub("[{}]", "", path)) for path in paths for method in paths[path] if method in ("get", "post")]
    table = (ROOT / "Sources/API/JSON/Etcd/EtcdPaths.swift").read_text()
    found += [("POST", f"/v3/{path}") for path in re.findall(r'"([a-z/]+)": "/', table)]
    for start, calls in re.findall(r'"([a-z/]+)", "\w+\.\w+",\s+\[(.*?)\]', table, re.S):
        found += [("POST", f"/v3/{start}/{path}") for path in re.findall(r'"([a-z-]+)":', calls)]
    true(len(found) > 70, found)
    return found + [("GET", path) for path in ("/", "/openapi.json", "/version", "/health", "/nothing")]

"""Clusters with any combination of features, and the few combinations in which each pair of them occurs."""

import itertools
import random

import python_package
from etcd_rig import ETCD_BIN, NativeMember
from tls import Certificates

sw = python_package.load()
FEATURES = ("tls", "users", "rates", "quotas", "archive", "little_memory", "io_threads", "etcd_name")
PASSWORD = "secret"


def pairs(combination):
    return set(itertools.combinations([(feature, feature in combination) for feature in FEATURES], 2))


def combinations(seed):
    """Each pair of features occurs with both, one and neither of them. The first two combinations have each feature once."""
    dice = random.Random(seed)

    def draw():
        return frozenset(feature for feature in FEATURES if dice.random() < 0.5)
    first = frozenset(dice.sample(FEATURES, len(FEATURES) // 2))
    chosen = [first, frozenset(FEATURES) - first]
    while len(covered := set().union(*map(pairs, chosen))) < 2 * len(FEATURES) * (len(FEATURES) - 1):
        chosen.append(max((draw() for _ in range(200)), key=lambda each: len(pairs(each) - covered)))
    return chosen


def label(combination):
    return "+".join(feature for feature in FEATURES if feature in combination) or "plain"


class FeaturedCluster:
    """Three members on an `EtcdRig`. The user `app` is well-behaved, and works under app/; `flood` works under bench/."""

    def __init__(self, rig, features):
        self.rig, self.features = rig, features
        self.certificates = Certificates(rig) if "tls" in features else None
        scheme = "https" if self.certificates else "http"
        self.members = self.etcd_members(scheme) if "etcd_name" in features else self.native_members(scheme)
        for member in self.members:
            member.env = {"SWIFTWATER_IO_THREADS": 2 if "io_threads" in features else 0}
            if "archive" in features:
                (rig.directory / "archive").mkdir(exist_ok=True)
                member.env |= {"SWIFTWATER_ARCHIVE": self.archive, "SWIFTWATER_ARCHIVE_INTERVAL": "500ms"}
            if "little_memory" in features:
                member.env["SWIFTWATER_MEMORY"] = "128MiB"
            if self.certificates:
                self.certificates.member(member.name)
        for user in ("root", "app", "flood") if self.certificates else ():
            self.certificates.make("client", user)
        for member in self.members:
            member.ctl_flags = self.etcdctl_tls("root")
        self.endpoints, self.has_users = ",".join(member.client_url for member in self.members), False

    @property
    def archive(self):
        return (self.rig.directory / "archive").as_uri()

    def etcd_members(self, scheme):
        members = self.rig.founders(3, scheme=scheme, peer_scheme=scheme)
        for member, side in itertools.product(members, ("", "peer-")) if self.certificates else ():
            member.flags |= {f"{side}{flag}": self.certificates.file(file) for flag, file in (
                ("cert-file", f"{member.name}.crt"), ("key-file", f"{member.name}.key"), ("trusted-ca-file", "ca.crt"))}
            member.flags[f"{side}client-cert-auth"] = "true"
        return members

    def native_members(self, scheme):
        members = [NativeMember(self.rig, f"m{number}", scheme, scheme) for number in (1, 2, 3)]
        founders = ",".join(f"{each.name}={each.endpoint}" for each in members)
        for member in members:
            member.arguments = [f"--name={member.name}", f"--data-dir={member.data}", f"--listen={member.endpoint}",
                                "--election-timeout=3s", f"--initial-cluster={founders}", *self.own_tls(member.name)]
        return members

    def start(self):
        self.rig.start(self.members)
        if "users" in self.features:
            for user, prefix in ("root", None), ("app", "app/"), ("flood", "bench/"):
                self.administer("user", "add", user, input=PASSWORD)
                if prefix:
                    self.administer("role", "add", user)
                    self.administer("role", "grant", user, "readwrite", "--prefix", prefix)
                self.administer("user", "grant", user, user)
            self.administer("auth", "enable")
            self.has_users = True
        limits = {"app/": [], "bench/": []}
        if "quotas" in self.features:
            limits = {"app/": ["--bytes", "10MiB"], "bench/": ["--bytes", "6MiB"]}
        if "rates" in self.features:
            limits = {"app/": [*limits["app/"], "--requests", 200], "bench/": [*limits["bench/"], "--requests", 300]}
            if self.has_users:
                self.administer("user", "limit", "app", "--requests", 200)
                self.administer("user", "limit", "flood", "--bytes", "2MiB")
        for prefix, words in limits.items():
            if words:
                self.administer("quota", "set", prefix, *words)

    # Clients, each with all endpoints

    def administer(self, *words, **options):
        return self.rig.run(*self.swiftwater("root"), "--timeout", "60s", *words, status=0, **options).stdout

    def own_tls(self, name):
        return self.certificates.flags(name) if self.certificates else []

    def swiftwater(self, user):
        return [self.rig.binaries / "swiftwater", "--endpoints", self.endpoints, *self.own_tls(user),
                *(["--user", f"{user}:{PASSWORD}"] if self.has_users else ())]

    def etcdctl_tls(self, user):
        files = (("cacert", "ca.crt"), ("cert", f"{user}.crt"), ("key", f"{user}.key")) if self.certificates else ()
        return [f"--{flag}={self.certificates.file(file)}" for flag, file in files]

    def etcdctl(self):
        return [ETCD_BIN / "etcdctl", f"--endpoints={self.endpoints}", "--dial-timeout=30s", "--command-timeout=30s",
                *self.etcdctl_tls("app"), *([f"--user=app:{PASSWORD}"] if self.has_users else ())]

    def python(self):
        files = {"ca": "ca.crt", "cert": "app.crt", "key": "app.key"} if self.certificates else {}
        login = {"user": "app", "password": PASSWORD} if self.has_users else {}
        return self.rig.enter_context(
            sw.Client(self.endpoints, timeout=60, **{name: self.certificates.file(file) for name, file in files.items()}, **login))

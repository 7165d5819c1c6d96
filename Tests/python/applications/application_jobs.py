"""Programs that keep their state in etcd. `work(n)` does a program's main job, and `remembers(n)` checks that it still stands.

They listen on fixed ports, so they need a private network. docs/reference/tested.md has their settings.
"""

import json
import os

import httpx
from expect import eventually
from rig import ROOT
from switch_steps import put

PATH = f"{ROOT}/.venv/applications/bin:{os.environ['PATH']}"


def patiently(condition, what):
    return eventually(condition, what, seconds=180, pause=0.3, ignoring=httpx.HTTPError)


def ask(method, port, path, **options):
    return httpx.request(method, f"http://127.0.0.1:{port}/{path}", timeout=20, trust_env=False, **options)


class Application:
    def __init__(self, rig, members):
        self.rig, self.members, self.env = rig, members, {"PATH": PATH, "HOME": rig.directory}
        self.endpoints, self.urls = [member.endpoint for member in members], [member.client_url for member in members]
        self.process = self.start()

    def spawn(self, *words, name=None, **env):
        return self.rig.spawn(name or words[0], *words, env=self.env | env)

    def write(self, name, text):
        (self.rig.directory / name).write_text(text)
        return self.rig.directory / name

    def put(self, key, value):
        put(next(member for member in self.members if member.is_running), value, key)

    def restart(self):
        """Empties its caches."""
        self.process.stop()
        self.process.start()


class Traefik(Application):
    """Routes by the rules that it watches."""

    def start(self):
        self.put("traefik/http/services/app/loadBalancer/servers/0/url", "http://127.0.0.1:8080")
        return self.spawn("traefik", f"--providers.etcd.endpoints={','.join(self.endpoints)}", "--entrypoints.web.address=:8000", "--ping",
                          "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false")

    def work(self, number):
        assert not number or not self.remembers(number)
        self.put(f"traefik/http/routers/r{number}/service", "app")
        self.put(f"traefik/http/routers/r{number}/rule", f"Host(`h{number}.example.net`)")

    def remembers(self, number):
        return ask("GET", 8000, "ping", headers={"Host": f"h{number}.example.net"}).text == "OK"


class CoreDNS(Application):
    def start(self):
        return self.spawn("coredns", "-conf", self.write("Corefile", f"example.net {{\netcd {{\nendpoint {' '.join(self.urls)}\n}}\n}}\n"))

    def work(self, number):
        self.put(f"/skydns/net/example/h{number}", json.dumps({"host": f"192.0.2.{number}"}))

    def remembers(self, number):
        return self.rig.run("dig", "@127.0.0.1", "+short", f"h{number}.example.net").stdout.strip() == f"192.0.2.{number}"


class Vault(Application):
    """Stores secrets, and holds its leader's lock."""

    def start(self):
        process = self.spawn("vault", "server", "-config", self.write("vault.json", json.dumps({
            "storage": {"etcd": {"address": ",".join(self.urls), "ha_enabled": "true"}}, "disable_mlock": True,
            "listener": {"tcp": {"address": "127.0.0.1:8200", "tls_disable": True}}, "api_addr": "http://127.0.0.1:8200"})))
        self.keys = patiently(lambda: ask("PUT", 8200, "v1/sys/init", json={"secret_shares": 1, "secret_threshold": 1}), "it starts").json()
        self.unseal()
        patiently(lambda: self.call("POST", "sys/mounts/kv", type="kv").is_success, "it leads")
        return process

    def call(self, method, path, **body):
        return ask(method, 8200, f"v1/{path}", json=body or None, headers={"X-Vault-Token": self.keys["root_token"]})

    def unseal(self):
        patiently(lambda: self.call("PUT", "sys/unseal", key=self.keys["keys"][0]).is_success, "it is unsealed")

    def restart(self):
        super().restart()
        self.unseal()

    def work(self, number):
        patiently(lambda: self.call("PUT", f"kv/s{number}", value=number).is_success, "it stores a secret")

    def remembers(self, number):
        return self.call("GET", f"kv/s{number}").json().get("data") == {"value": number}


class SeaweedFS(Application):
    """Its filer keeps the directory tree."""

    def start(self):
        self.write("filer.toml", f'[etcd]\nenabled = true\nservers = "{",".join(self.endpoints)}"\nkey_prefix = "seaweedfs."\n')
        self.spawn("weed", "server", "-dir=.", "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=10", name="volumes")
        return self.spawn("weed", "filer", "-ip=127.0.0.1", "-master=127.0.0.1:9333")

    def work(self, number):
        patiently(lambda: ask("PUT", 8888, f"folder/f{number}", content=b"%d" % number * 10_000).is_success, "it stores a file")
        running = next(member for member in self.members if member.is_running)
        assert f"f{number}" in running.ctl("get", "--prefix", "seaweedfs./folder", "--keys-only")

    def remembers(self, number):
        listed = f'"/folder/f{number}"' in ask("GET", 8888, "folder/", headers={"Accept": "application/json"}).text
        return listed and ask("GET", 8888, f"folder/f{number}").content == b"%d" % number * 10_000


class RabbitMQ(Application):
    """New nodes find the cluster by the leased keys of the others."""

    def start(self):
        lines = [f"etcd.endpoints.{number + 1} = {endpoint}" for number, endpoint in enumerate(self.endpoints)]
        settings = "".join(f"cluster_formation.{line}\n" for line in ["peer_discovery_backend = etcd", *lines])
        self.env |= {"RABBITMQ_CONFIG_FILE": self.write("rabbitmq.conf", settings), "RABBITMQ_MNESIA_BASE": self.rig.directory,
                     "RABBITMQ_ENABLED_PLUGINS_FILE": self.write("plugins", "[rabbitmq_peer_discovery_etcd]."),
                     "RABBITMQ_LOGS": "-", "RABBITMQ_LOG_BASE": self.rig.directory}
        # Otherwise the first node starts one that outlives it.
        self.spawn("epmd")
        return self.work(9)

    def work(self, number):
        node = self.spawn("rabbitmq-server", name=f"r{number}", RABBITMQ_NODENAME=f"r{number}@localhost", RABBITMQ_NODE_PORT=5680 + number)
        patiently(lambda: node.assert_running() or "Server startup complete" in node.log(), "the node starts")
        return node

    def remembers(self, number):
        done = self.rig.run("rabbitmqctl", "--node=r9@localhost", "cluster_status", "--formatter=json", env=self.env)
        return done.returncode == 0 and f"r{number}@localhost" in json.loads(done.stdout)["running_nodes"]

    def restart(self):
        """A node asks etcd only at its first start."""


APPLICATIONS = [Traefik, CoreDNS, Vault, SeaweedFS, RabbitMQ]

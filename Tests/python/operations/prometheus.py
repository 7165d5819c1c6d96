"""Debian's Prometheus with the alerts of packaging/monitoring, in which a minute lasts a second. Thresholds stay as they are."""

import re
import subprocess

import httpx
import yaml

from cluster import ROOT
from expect import eventually, true

PROGRAMS = ROOT / ".venv/prometheus/usr/bin"
ALERTS = ROOT / "packaging/monitoring/alerts.yml"


def promtool(*arguments, text=None):
    done = subprocess.run([PROGRAMS / "promtool", *arguments], input=text, capture_output=True, text=True, check=False)
    true(done.returncode == 0, done.stdout + done.stderr)


class Prometheus:
    def __init__(self, directory, port, targets):
        rules = yaml.safe_load(ALERTS.read_text())
        self.unfired = set()
        for rule in rules["groups"][0]["rules"]:
            rule.update({"expr": re.sub(r"\b(\d+)m\b", r"\1s", rule["expr"]), "for": "500ms"})
            self.unfired.add(rule["alert"].removeprefix("Swiftwater"))
        (directory / "alerts.yml").write_text(yaml.safe_dump(rules))
        tls = {"ca_file": "certs/ca.crt", "cert_file": "certs/prometheus.crt", "key_file": "certs/prometheus.key"}
        members = [{"targets": [address], "labels": {"instance": name}} for name, address in targets.items()]
        (directory / "prometheus.yml").write_text(yaml.safe_dump({
            "global": {"scrape_interval": "500ms", "evaluation_interval": "250ms"}, "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "swiftwater", "scheme": "https", "tls_config": tls, "static_configs": members}]}))
        self.api = httpx.Client(base_url=f"http://127.0.0.1:{port}/api/v1", timeout=30)
        self.log = directory / "prometheus.log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([PROGRAMS / "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series",
                                             f"--web.listen-address=127.0.0.1:{port}"], cwd=directory, stderr=log)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def wait(self):
        eventually(lambda: "ready to receive" in self.log.read_text(), "Prometheus starts", 60)

    def query(self, expression):
        return self.api.get("/query", params={"query": expression}).raise_for_status().json()["data"]["result"]

    def firing(self):
        return [alert for alert in self.api.get("/alerts").json()["data"]["alerts"] if alert["state"] == "firing"]

    def fires(self, name, **labels):
        wanted = {"alertname": f"Swiftwater{name}", **labels}.items()
        summaries = [alert["annotations"]["summary"] for alert in self.firing() if wanted <= alert["labels"].items()]
        for summary in summaries:
            true(all(value in summary for value in labels.values()) and "error expanding" not in summary, summary)
            self.unfired.discard(name)
        return bool(summaries)

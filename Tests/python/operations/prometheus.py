"""Debian's Prometheus with the alerts of packaging/monitoring, in which a minute lasts a second. Thresholds stay as they are."""

import re

import httpx
import yaml
from expect import eventually, true
from rig import ROOT, Process, free_address

PROGRAMS = ROOT / ".venv/prometheus/usr/bin"
ALERTS = ROOT / "packaging/monitoring/alerts.yml"


def promtool(rig, *arguments, text=None):
    rig.run(PROGRAMS / "promtool", *arguments, input=text, status=0)


class Prometheus(Process):
    """Scrapes the members of a cluster, with the client certificate named `prometheus`."""

    def __init__(self, cluster):
        address, directory = free_address(), cluster.directory
        super().__init__(cluster, "prometheus", PROGRAMS / "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series",
                         f"--web.listen-address={address}")
        rules = yaml.safe_load(ALERTS.read_text())
        for rule in rules["groups"][0]["rules"]:
            rule.update({"expr": re.sub(r"\b(\d+)m\b", r"\1s", rule["expr"]), "for": "500ms"})
        (directory / "alerts.yml").write_text(yaml.safe_dump(rules))
        tls = {"ca_file": "certs/ca.crt", "cert_file": "certs/prometheus.crt", "key_file": "certs/prometheus.key"}
        members = [{"targets": [member.endpoint], "labels": {"instance": member.name}} for member in cluster.members]
        (directory / "prometheus.yml").write_text(yaml.safe_dump({
            "global": {"scrape_interval": "500ms", "evaluation_interval": "250ms"}, "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "swiftwater", "scheme": "https", "tls_config": tls, "static_configs": members}]}))
        self.api = cluster.enter_context(httpx.Client(base_url=f"http://{address}/api/v1", timeout=30))

    def wait_until_ready(self):
        eventually(lambda: "ready to receive" in self.log(), "Prometheus starts")

    def query(self, expression):
        return self.api.get("/query", params={"query": expression}).raise_for_status().json()["data"]["result"]

    def firing(self):
        return [alert for alert in self.api.get("/alerts").json()["data"]["alerts"] if alert["state"] == "firing"]

    def fires(self, name, **labels):
        wanted = {"alertname": f"Swiftwater{name}", **labels}.items()
        summaries = [alert["annotations"]["summary"] for alert in self.firing() if wanted <= alert["labels"].items()]
        for summary in summaries:
            true(all(value in summary for value in labels.values()) and "error expanding" not in summary, summary)
        return bool(summaries)

"""Puts and ranges through etcd's JSON gateway, on one member of each store with 64 HTTP/1.1 connections."""

import base64
import json
from argparse import ArgumentParser, Namespace

from .rig.client import Request
from .rig.cluster import cluster_of
from .rig.dataset import Dataset, key
from .rig.h2load import H2Load
from .rig.options import STORES, add_names, add_number
from .rig.report import Figures, alternate, medians, print_comparison
from .rig.session import Rig

LOADS = {
    "Range of 1 key": ("range", {"key": key(0)}),
    "Range of 100 keys": ("range", {"key": key(0), "range_end": key(100)}),
    "Put": ("put", {"key": b"p", "value": b"v" * 256}),
}


def add_options(parser: ArgumentParser) -> None:
    add_names(parser, "--stores", STORES)
    add_number(parser, "--rounds", 3, "runs of each store")
    add_number(parser, "--seconds", 3, "length of a run")


def measure(rig: Rig, store: str, seconds: int) -> Figures:
    figures = {}
    with cluster_of(store, rig, 1) as cluster:
        member = cluster.leader()
        Dataset(100, 256).write(member.send)
        for label, (method, fields) in LOADS.items():
            body = json.dumps({name: base64.b64encode(value).decode() for name, value in fields.items()}).encode()
            cpu = cluster.cpu_seconds()
            totals = H2Load(rig, member, Request(f"/v3/kv/{method}", body), (64, 1), "-D", seconds, is_json=True).totals()
            figures[f"{label}, requests per second"] = totals.rate
            figures[f"{label}, CPU µs"] = (cluster.cpu_seconds() - cpu) / totals.requests * 1e6
    return figures


def run(rig: Rig, options: Namespace) -> object:
    found = medians(alternate(options.stores, options.rounds, lambda store: measure(rig, store, options.seconds)))
    print_comparison({label: label for label in found[options.stores[0]]}, found, rig.etcd_version)
    return {"machine": rig.machine, "table": found}

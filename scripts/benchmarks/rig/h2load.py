"""h2load, which repeats one request."""

import re
from typing import NamedTuple

from .base import Failure, require
from .client import Client, Request
from .session import Rig

GRPC_PREFIX_BYTES = 5


class Totals(NamedTuple):
    requests: int
    rate: float
    # gRPC sends errors with status 200 and no data, so only this figure reveals them.
    data_bytes: int


class H2Load:
    """Starts at once. `flags` must say how long it runs: -n REQUESTS or -D SECONDS."""

    def __init__(self, rig: Rig, member: Client, request: Request, load: tuple[int, int], *flags: object, is_json: bool = False) -> None:
        body = rig.data / f"request-{len(rig.processes)}"
        body.write_bytes(request.body if is_json else len(request.body).to_bytes(GRPC_PREFIX_BYTES, "big") + request.body)
        protocol = ["--h1"] if is_json else ["-H", "content-type: application/grpc", "-H", "te: trailers"]
        command = ["h2load", "-c", load[0], "-m", load[1], "-d", body, *protocol, *flags, member.url + request.path]
        self.process = rig.spawn("h2load", command)

    def totals(self) -> Totals:
        text = self.process.result(3600)
        match = re.search(r"([\d.]+) req/s.* (\d+) succeeded, (\d+) failed.*\((\d+)\) data", text, re.S)
        if not match:
            raise Failure(f"unexpected output from h2load:\n{text}")
        require(match[3] == "0", f"{match[3]} requests of h2load failed")
        return Totals(int(match[2]), float(match[1]), int(match[4]))

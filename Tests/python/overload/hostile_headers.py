"""Headers and names that are cheap to send and costly to read. Costs are processor time, so a busy machine does not matter.

    hostile_headers.py .build/release
"""

import pathlib
import socket
import struct
import sys

from expect import equal, true
from http2 import ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PING, PREFACE, SETTINGS, frame, literal, request_headers
from http_api import run_checks
from http_raw import connect, request

# HPACK: the newest entry of the dynamic table (RFC 7541, 2.3.3).
NEWEST = b"\xbe"


def loop_seconds(cluster):
    """The processor time that the first member's loop has taken."""
    threads = pathlib.Path(f"/proc/{cluster.processes[0].pid}/task").iterdir()
    loop = next(thread for thread in threads if (thread / "comm").read_text().strip() == "member")
    return int((loop / "schedstat").read_text().split()[0]) / 1e9


def cost(cluster, name, value, frames):
    """Puts a field into the connection's table, sends the frames, and returns the loop's time for them."""
    host, port = cluster.endpoints[0].split(":")
    with socket.create_connection((host, int(port)), timeout=30) as connection, connection.makefile("rb") as answers:
        def send_and_wait(data):
            connection.sendall(data + frame(PING, 0, 0, bytes(8)))
            while True:
                head = answers.read(9)
                answers.read(int.from_bytes(head[:3]))
                if (head[3], head[4]) == (PING, ACK):
                    return
        indexed = b"\x40" + literal(name, value)[1:]
        send_and_wait(PREFACE + frame(SETTINGS, 0, 0) + frame(HEADERS, END_HEADERS | END_STREAM, 1, request_headers() + indexed))
        before = loop_seconds(cluster)
        send_and_wait(b"".join(frames))
        return loop_seconds(cluster) - before


def check_combining_marks_in_the_name_of_a_compression_cost_little(cluster, _members):
    marks = ("\u0344" * 975 + "\u0334" * 975).encode()
    calls = [frame(HEADERS, END_HEADERS, stream, request_headers() + NEWEST) + frame(DATA, END_STREAM, stream, struct.pack(">BI", 1, 0))
             for stream in range(3, 203, 2)]
    seconds = cost(cluster, b"grpc-encoding", marks, calls)
    true(seconds < 0.2, f"{seconds:.2f} s")


def check_a_name_of_a_compression_that_is_no_utf8_costs_little(cluster, _members):
    calls = [frame(HEADERS, END_HEADERS, stream, request_headers() + NEWEST * 4) + frame(DATA, END_STREAM, stream, bytes(5))
             for stream in range(3, 2003, 2)]
    seconds = cost(cluster, b"grpc-encoding", b"\xff" * 3900, calls)
    true(seconds < 0.2, f"{seconds:.2f} s")


def check_combining_marks_in_a_health_check_cost_little(cluster, _members):
    name = ("\u0344" * 1020 + "\u0334" * 1020).encode()
    message = struct.pack(">BI", 0, len(name) + 3) + b"\n\xf0\x1f" + name
    calls = [frame(HEADERS, END_HEADERS, stream, request_headers(b"/grpc.health.v1.Health/Check")) + frame(DATA, END_STREAM, stream, message)
             for stream in range(3, 103, 2)]
    seconds = cost(cluster, b"a", b"b", calls)
    true(seconds < 0.2, f"{seconds:.2f} s")


def check_web_requests_whose_fields_are_no_utf8_cost_little(cluster, _members):
    head = b"".join(literal(*field) for field in [(b":method", b"GET"), (b":scheme", b"http"), (b":path", b"/"), (b":authority", b"x")])
    requests = [frame(HEADERS, END_HEADERS | END_STREAM, stream, head + NEWEST * 4) for stream in range(3, 2003, 2)]
    seconds = cost(cluster, b"a", b"\xff" * 3900, requests)
    true(seconds < 0.4, f"{seconds:.2f} s")


def check_header_fields_over_http1_may_have_16_kib(_cluster, members):
    for name in ("Connection", "Cookie"):
        for count, status in [(8_000, b"200"), (9_000, b"431")]:
            with connect(members[0]) as connection:
                connection.sendall(request("GET", "/livez", b"", f"{name}: {'a,' * count}"))
                equal(connection.recv(100).split()[1], status)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(run_checks(sys.modules[__name__], sys.argv[1]))

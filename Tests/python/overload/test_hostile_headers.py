"""Headers and names that are cheap to send and costly to read."""

import struct

import pytest
from expect import equal
from http2 import DATA, END_HEADERS, END_STREAM, HEADERS, connect, frame, greet, literal, request_headers, wait_until_read
from http_raw import request
from work import costing_less_than

pytestmark = pytest.mark.cluster(members=1)

# HPACK: the newest entry of the dynamic table (RFC 7541, 2.3.3).
NEWEST = b"\xbe"


def expect_cheap(units, member, name, value, frames):
    """Puts a field into the connection's table, and sends the frames."""
    indexed = b"\x40" + literal(name, value)[1:]
    with greet(member) as connection:
        wait_until_read(connection, frame(HEADERS, END_HEADERS | END_STREAM, 1, request_headers() + indexed))
        with costing_less_than(units, member):
            wait_until_read(connection, b"".join(frames))


def test_combining_marks_in_the_name_of_a_compression_cost_little(shared):
    marks = ("\u0344" * 975 + "\u0334" * 975).encode()
    calls = [frame(HEADERS, END_HEADERS, stream, request_headers() + NEWEST) + frame(DATA, END_STREAM, stream, struct.pack(">BI", 1, 0))
             for stream in range(3, 203, 2)]
    expect_cheap(40, shared[0], b"grpc-encoding", marks, calls)


def test_a_name_of_a_compression_that_is_no_utf8_costs_little(shared):
    calls = [frame(HEADERS, END_HEADERS, stream, request_headers() + NEWEST * 4) + frame(DATA, END_STREAM, stream, bytes(5))
             for stream in range(3, 2003, 2)]
    expect_cheap(40, shared[0], b"grpc-encoding", b"\xff" * 3900, calls)


def test_combining_marks_in_a_health_check_cost_little(shared):
    name = ("\u0344" * 1020 + "\u0334" * 1020).encode()
    message = struct.pack(">BI", 0, len(name) + 3) + b"\n\xf0\x1f" + name
    calls = [frame(HEADERS, END_HEADERS, stream, request_headers(b"/grpc.health.v1.Health/Check"))
             + frame(DATA, END_STREAM, stream, message) for stream in range(3, 103, 2)]
    expect_cheap(40, shared[0], b"a", b"b", calls)


def test_web_requests_whose_fields_are_no_utf8_cost_little(shared):
    head = b"".join(literal(*field) for field in [(b":method", b"GET"), (b":scheme", b"http"), (b":path", b"/"), (b":authority", b"x")])
    requests = [frame(HEADERS, END_HEADERS | END_STREAM, stream, head + NEWEST * 4) for stream in range(3, 2003, 2)]
    expect_cheap(80, shared[0], b"a", b"\xff" * 3900, requests)


@pytest.mark.parametrize("name", ["Connection", "Cookie"])
@pytest.mark.parametrize("count, status", [(8_000, b"200"), (9_000, b"431")])
def test_header_fields_over_http1_may_have_16_kib(shared, name, count, status):
    with connect(shared[0]) as connection:
        connection.sendall(request("GET", "/livez", b"", f"{name}: {'a,' * count}"))
        equal(connection.recv(100).split()[1], status)

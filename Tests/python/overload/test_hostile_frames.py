"""Bad HTTP/2 frames and connections. Meanwhile and afterwards an honest client is served, no member dies, and memory is bounded."""

import contextlib
import gzip
import os
import pathlib
import resource
import socket
import struct

import pytest
from expect import eventually
from floods import send_all, web_headers
from http2 import (
    CONTINUATION,
    DATA,
    GZIP,
    HEADERS,
    PING,
    PREFACE,
    RST,
    SETTINGS,
    WINDOW,
    frame,
    literal,
    request_headers,
    until_closed,
    wait_until_read,
)
from members import Cluster
from work import loops, processor_seconds, wait_until_idle

pytestmark = pytest.mark.suite(seconds=45, heavy=True, io_threads=2)

GARBAGE = {
    "http1": b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
    "random": os.urandom(4096),
    "zeros": b"\0" * 100_000,
    "wrong_preface": b"PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n",
    "tls": b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + os.urandom(500),
}
BAD_FRAMES = {
    "data_on_stream_0": frame(DATA, 0, 0, b"x"),
    "headers_on_stream_0": frame(HEADERS, 4, 0, b""),
    "even_stream": frame(HEADERS, 4, 2, request_headers()),
    "short_ping": frame(PING, 0, 0, b"short"),
    "empty_window_update": frame(WINDOW, 0, 0, b"\0\0\0\0"),
    "stray_continuation": frame(CONTINUATION, 4, 1, b""),
    "frame_size_of_0": frame(SETTINGS, 0, 0, b"\0\5\0\0\0\0"),
    "bad_hpack": frame(HEADERS, 4, 1, b"\xff\xff\xff\xff\xff\xff"),
    "frame_of_8_mib": struct.pack(">I", 1 << 23)[1:] + b"\0\0\0\0\0\1",
}


@pytest.mark.parametrize("garbage", GARBAGE)
def test_garbage_instead_of_http2(world, garbage):
    with world.connect() as connection:
        send_all(connection, GARBAGE[garbage])
        until_closed(connection)
    world.honest()


@pytest.mark.parametrize("bad", BAD_FRAMES)
def test_frames_that_break_the_rules(world, bad):
    with world.http2() as connection:
        send_all(connection, BAD_FRAMES[bad])
        until_closed(connection)
    world.honest()


def test_header_bomb(world):
    """Headers without end, and headers that grow when unpacked: 16 KiB is what a list may have."""
    with world.http2() as connection:
        send_all(connection, frame(HEADERS, 0, 1, request_headers()))
        for _ in range(2000):
            try:
                connection.sendall(frame(CONTINUATION, 0, 1, literal(b"x-bomb", b"y" * 8000)))
            except OSError:
                break
        else:
            raise AssertionError("16 MB of headers were taken")
    indexed = b"\x40" + bytes([6]) + b"x-bomb" + b"\x7f" + bytes([3000 - 127 & 127 | 128, 3000 - 127 >> 7]) + b"y" * 3000
    with world.http2() as connection:
        for stream in range(1, 400, 2):
            block = (request_headers() + indexed if stream == 1 else request_headers()) + b"\xbe" * 4000
            try:
                connection.sendall(frame(HEADERS, 5, stream, block))
            except OSError:
                break
    world.honest()


def test_message_longer_than_announced_limit(world):
    """A gRPC prefix that announces 4 GiB: refused, not allocated."""
    before = world.memory()
    with world.http2() as connection:
        send_all(connection, frame(HEADERS, 4, 1, request_headers()) + frame(DATA, 0, 1, b"\0\xff\xff\xff\xff" + b"x" * 1000))
        wait_until_idle(world.cluster[0])
        if world.memory() - before > 64 << 20:
            raise AssertionError("memory was set aside for an announced length")
        world.honest()


def test_floods_of_control_frames(world):
    ping, settings = frame(PING, 0, 0, b"12345678"), frame(SETTINGS, 0, 0)
    open_and_reset = b"".join(frame(HEADERS, 4, stream, request_headers()) + frame(RST, 0, stream, b"\0\0\0\x08")
                              for stream in range(1, 40_001, 2))
    for flood in (ping * 200_000, settings * 200_000, open_and_reset, frame(DATA, 0, 1, b"") * 200_000):
        with world.http2() as connection:
            connection.settimeout(5)
            send_all(connection, flood)
            world.honest()


def holds_little(world, pieces, settings=b""):
    """Sends on one connection that never reads, as long as the member takes it."""
    before = world.memory()
    with world.http2() as connection, contextlib.suppress(ConnectionError, TimeoutError):
        connection.settimeout(2)
        connection.sendall(frame(SETTINGS, 0, 0, settings))
        for piece in pieces:
            connection.sendall(piece)
            if world.memory() - before > 150 << 20:
                break
        world.honest()
        wait_until_idle(world.cluster[0], most=200)
        if (grown := world.memory() - before) > 150 << 20:
            raise AssertionError(f"one connection takes {grown >> 20} MiB")
    world.honest()


def test_resets_that_nobody_reads_do_not_pile_up(world):
    holds_little(world, (b"".join(frame(HEADERS, 5, stream, b"\x83") for stream in range(first, first + 40_000, 2))
                         for first in range(1, 8_000_000, 40_000)))


def test_what_waits_for_a_hundred_connections_that_read_nothing_is_bounded_for_all_together(world):
    """Each leaves 20,000 resets behind."""
    rejected = b"".join(frame(HEADERS, 5, stream, b"\x83") for stream in range(1, 80_000, 2))
    host, port = world.cluster.endpoints[0].split(":")
    said = len(world.cluster[0].log())
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            connection = stack.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
            connection.connect((host, int(port)))
            connection.settimeout(2)
            with contextlib.suppress(ConnectionError, TimeoutError):
                connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + rejected)
        eventually(lambda: "bytes of responses are unread" in world.cluster[0].log()[said:], "some of them are dropped")
        world.honest()


def test_web_requests_that_are_reset_at_once_do_not_take_all_descriptors(world):
    head = web_headers(b"/livez")
    descriptors = pathlib.Path(f"/proc/{world.cluster[0].pid}/fd")
    before = len(os.listdir(descriptors))
    with world.http2() as connection:
        for first in range(1, 400_000, 2_000):
            streams = range(first, first + 2_000, 2)
            connection.sendall(b"".join(frame(HEADERS, 5, stream, head) + frame(RST, 0, stream, b"\0\0\0\x08") for stream in streams))
            if (grown := len(os.listdir(descriptors)) - before) > 1_000:
                raise AssertionError(f"one connection takes {grown} descriptors")
    world.honest()


def test_bodies_of_web_requests_in_frames_of_one_byte_fill_no_member(world):
    head = web_headers(b"/v1/kv/watch?key=a") + literal(b"content-length", b"9000000")
    streams = range(1, 80, 2)
    heads = b"".join(frame(HEADERS, 4, stream, head) for stream in streams)
    holds_little(world, [frame(SETTINGS, 1, 0) + heads] + [b"".join(frame(DATA, 0, stream, b"x") * 1_000 for stream in streams)] * 200)


def test_idle_streams_do_not_keep_what_they_unpacked(world):
    packed = gzip.compress(b"\x08\x01\x9a\x06\x80\x80\x80\x02" + bytes(4 << 20))
    head = request_headers(b"/swiftwater.v1.Lease/KeepAlive", GZIP)
    holds_little(world, (frame(HEADERS, 4, stream, head) + frame(DATA, 0, stream, b"\1" + struct.pack(">I", len(packed)) + packed)
                         for stream in range(1, 160, 2)))


def test_small_answers_that_nobody_reads_take_little_more_than_their_bytes(world):
    questions = b"\0\0\0\0\2\x08\x01" * 2_300
    head = request_headers(b"/swiftwater.v1.Lease/KeepAlive")
    holds_little(world, (frame(HEADERS, 4, stream, head) + frame(DATA, 0, stream, questions) * 4 for stream in range(1, 600, 2)),
                 settings=struct.pack(">HI", 4, 0))


def test_half_open_and_abandoned_connections(world):
    silent = [world.connect() for _ in range(50)]
    half = []
    for _ in range(50):
        connection = world.http2()
        connection.sendall(frame(HEADERS, 4, 1, request_headers()) + frame(DATA, 0, 1, b"\0\0\0"))
        half.append(connection)
    world.honest()
    # Those that never said a word are let go by themselves.
    for connection in silent:
        with connection:
            until_closed(connection)
    for connection in half:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.close()
    world.honest()


def test_ten_thousand_idle_connections(world):
    count = min(10_000, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - 1_000)
    connections = []
    try:
        for number in range(count):
            connection = world.http2(number % 3)
            connection.sendall(frame(SETTINGS, 1, 0))
            connections.append(connection)
            if number % 2500 == 0:
                world.honest()
        world.honest()
        print(f"      {count} connections, {world.memory() >> 20} MiB in the largest member")
    finally:
        for connection in connections:
            connection.close()
    world.honest()


def test_a_host_with_hundreds_of_idle_connections_gives_way_before_another():
    def greeted(source):
        connection = narrow.enter_context(socket.create_connection(tuple(narrow.endpoints[0].split(":")), 60, (source, 0)))
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0))
        connection.recv(1)
        return connection

    narrow = Cluster()
    for member in narrow.members:
        member.prefix = ["prlimit", "--nofile=1024"]
    with narrow:
        quietest, first = greeted("127.0.0.2"), greeted("127.0.0.66")
        for _ in range(850):
            greeted("127.0.0.66")
        until_closed(first)
        wait_until_read(quietest)


def test_calls_on_a_thousand_streams_at_once(world):
    """One connection, a thousand calls that stay open because their message never ends."""
    with world.http2() as connection:
        for stream in range(1, 2001, 2):
            connection.sendall(frame(HEADERS, 4, stream, request_headers()) + frame(DATA, 0, stream, b"\0\0\0\0\x10"))
        world.honest()
    world.honest()


def test_thousands_of_connections_that_speak_at_once_are_all_read(world):
    """While they waited for their turn, the loop polled them again and again: that took several times the work itself."""
    member = world.cluster[0]

    def cost(count, rounds):
        """Processor time for `count` connections that each send 2,000 frames of an unknown type and a PING."""
        before = processor_seconds(loops(member))
        for _ in range(rounds):
            member.pause()
            try:
                for connection in connections[:count]:
                    connection.sendall(frame(0x55, 0, 0, b"") * 2000 + frame(PING, 0, 0, b"answered"))
            finally:
                member.resume()
            for connection in connections[:count]:
                said = b""
                while b"answered" not in said:
                    if not (more := connection.recv(1000)):
                        raise AssertionError("a connection was closed")
                    said += more
        return processor_seconds(loops(member)) - before

    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(world.http2()) for _ in range(6000)]
        few, many = cost(300, 20), cost(6000, 1)
    print(f"      300 at a time: {few:.2f} s, 6,000 at once: {many:.2f} s")
    if many > 3 * few:
        raise AssertionError("the crowd costs more than three times its work")
    world.honest()

"""A load balancer between clients and members, whose links can misbehave."""

import contextlib
import itertools
import math
import socket
import threading
import time

from rig import free_address


def count_requests(sent):
    """In what a connection has carried: HTTP/2's HEADERS frames, or the request lines of HTTP/1.1."""
    if not sent.startswith(b"PRI "):
        return sent.count(b" HTTP/1.1\r\n")
    count, offset = 0, len(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
    while offset + 9 <= len(sent):
        count += sent[offset + 3] == 1
        offset += 9 + int.from_bytes(sent[offset:offset + 3])
    return count


class Relay:
    """Gives each new connection to the next member. Its attributes may change at any time."""

    def __init__(self, *members, rate=math.inf, endpoint=None):
        self.endpoint = endpoint or free_address()
        # Bytes a second, and seconds for each piece, in both directions.
        self.rate, self.delay = rate, 0
        self.is_silent = False
        # A connection that has carried a request with these bytes loses all responses. It happens this many times.
        self.deafening, self.times = b"", 0
        self.resets = False
        # One connection is reset after this many bytes of responses.
        self.cut_after = math.inf
        # A request with these bytes waits for `deliver_late`, and its client's connection is reset.
        self.detaining, self.detained = None, []
        # Called with each piece of a request before it is passed on.
        self.on_request = lambda data: None
        self.clients = []
        # All that each connection has carried to its member.
        self.sent = []
        host, port = self.endpoint.split(":")
        listener = members[0].rig.enter_context(socket.create_server((host, int(port))))
        threading.Thread(target=self.accept, args=(listener, members), daemon=True).start()

    def lose_responses_to(self, text, times=math.inf):
        self.deafening, self.times = text.encode(), times
        return self

    def break_connections(self):
        for client in list(self.clients):
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def reset_after(self, text):
        """The next request with this text arrives, and its connection is reset in place of a response."""
        self.lose_responses_to(text, times=1)
        self.resets = True

    def deliver_late(self):
        for server, data in self.detained:
            server.sendall(data)

    @property
    def request_count(self):
        return sum(map(count_requests, self.sent))

    def accept(self, listener, members):
        for member in itertools.cycle(members):
            try:
                client = listener.accept()[0]
            except OSError:
                return
            try:
                server = socket.create_connection(member.endpoint.split(":"))
            except OSError:
                client.close()
                continue
            self.clients.append(client)
            is_deaf = threading.Event()
            threading.Thread(target=self.pass_requests, args=(client, server, is_deaf), daemon=True).start()
            threading.Thread(target=self.pass_responses, args=(server, client, is_deaf), daemon=True).start()

    def pieces(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(16384):
                time.sleep(self.delay + len(data) / self.rate)
                if not self.is_silent:
                    yield data
        if not self.is_silent:
            target.shutdown(socket.SHUT_RDWR)

    def pass_requests(self, client, server, is_deaf):
        self.sent.append(sent := bytearray())
        with contextlib.suppress(OSError):
            for data in self.pieces(client, server):
                sent += data
                self.on_request(data)
                if self.detaining and self.detaining in data:
                    return self.detain(data, client, server)
                if self.times and self.deafening in data:
                    self.times -= 1
                    is_deaf.set()
                server.sendall(data)

    def detain(self, data, client, server):
        # The end of the request may come in a piece of its own.
        time.sleep(0.05)
        with contextlib.suppress(BlockingIOError):
            data += client.recv(16384, socket.MSG_DONTWAIT)
        self.detained.append((server, data))
        client.shutdown(socket.SHUT_RDWR)

    def pass_responses(self, server, client, is_deaf):
        sent = 0
        with contextlib.suppress(OSError):
            for data in self.pieces(server, client):
                if (sent := sent + len(data)) > self.cut_after:
                    self.cut_after = math.inf
                    client.shutdown(socket.SHUT_RDWR)
                if not is_deaf.is_set():
                    client.sendall(data)
                elif self.resets:
                    client.shutdown(socket.SHUT_RDWR)

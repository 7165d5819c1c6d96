"""A cluster as clients that behave badly see it, and an honest client beside them."""

import struct

from expect import equal
from http2 import SETTINGS, WINDOW, connect, frame, greet, literal
from member import Member
from process_memory import memory_of

MEMORY_LIMIT = 600 << 20
WIDE_OPEN = frame(SETTINGS, 0, 0, struct.pack(">HI", 4, (1 << 31) - 1)) + frame(WINDOW, 0, 0, struct.pack(">I", (1 << 31) - 65536))


class World:
    def __init__(self, cluster):
        self.cluster, self.members = cluster, [Member(endpoint) for endpoint in cluster.endpoints]

    def connect(self, index=0):
        return connect(self.cluster[index])

    def http2(self, index=0):
        return greet(self.cluster[index])

    def memory(self):
        """The largest resident size among the members, in bytes."""
        return max(map(memory_of, self.cluster.members))

    def honest(self):
        """An honest client at every member, on connections that it had before and on new ones."""
        for member in self.cluster.members:
            member.assert_running()
        for member in self.members:
            key = member.key()
            member.set(key, b"honest")
            fresh = Member(member.endpoint)
            equal(fresh.get(key).value.data, b"honest")
            fresh.channel.close()
        if self.memory() > MEMORY_LIMIT:
            raise AssertionError(f"{self.memory() >> 20} MiB in one member")


def send_all(connection, data):
    """Sends as much as the other side takes before it hangs up."""
    try:
        connection.sendall(data)
    except (ConnectionError, TimeoutError):
        pass


def web_headers(path):
    fields = [(b":method", b"GET"), (b":scheme", b"http"), (b":path", path), (b":authority", b"localhost")]
    return b"".join(literal(*field) for field in fields)

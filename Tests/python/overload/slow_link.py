"""Run in a network namespace of its own: 400 watchers read large events from a small member, over one link of 200 Mbit/s."""

import selectors
import subprocess

from expect import eventually
from sized import Sized
from stalled_watchers import stalled_watchers
from work import gauge

WATCHERS, SIZE = 400, 280_000


def read(links, least, member):
    """Returns the most that the member's sockets held meanwhile."""
    received, peak = dict.fromkeys(links, 0), 0
    with selectors.DefaultSelector() as selector:
        for link in links:
            selector.register(link, selectors.EVENT_READ)
        rounds = 0
        while min(received.values()) < least:
            assert (ready := selector.select(60)), "no event arrives"
            for key, _ in ready:
                assert (data := key.fileobj.recv(1 << 20)), "a reader was dropped"
                received[key.fileobj] += len(data)
            if (rounds := rounds + 1) % 5_000 == 0:
                peak = max(peak, gauge(member, "socket_bytes"))
    return peak


if __name__ == "__main__":
    subprocess.run(["ip", "link", "set", "lo", "up", "mtu", "1500"], check=True)
    with Sized(1, ["--memory", "256MiB"]) as cluster, stalled_watchers(cluster[0].endpoint, WATCHERS) as links:
        eventually(lambda: gauge(cluster[0], "watchers") == WATCHERS, "all watch")
        subprocess.run("tc qdisc add dev lo root tbf rate 200mbit burst 128k limit 4m".split(), check=True)
        cluster.stores[0].put(b"routes", bytes(SIZE))
        assert read(links, SIZE, cluster[0]) < 36 << 20
        # This revision is sent in parts.
        cluster.stores[0].put_all([b"a", b"b", b"c"], bytes(SIZE))
        assert read(links, 3 * SIZE, cluster[0]) < 36 << 20
        assert gauge(cluster[0], "watchers") == WATCHERS

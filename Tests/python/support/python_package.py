"""The checkout's Python package, and a link to a member that can misbehave."""

import contextlib
import importlib
import socket
import sys
import threading
import time

from rig import ROOT, free_address

SOURCE = ROOT / "swiftwater-python/src"


def load():
    """The suites' own stubs may have been imported under the same name."""
    if str(SOURCE) not in sys.path:
        sys.path.insert(0, str(SOURCE))
        sys.modules.pop("swiftwater", None)
    return importlib.import_module("swiftwater")


class Link:
    """A TCP relay. It can discard the member's responses, or limit both directions to `rate` bytes a second."""

    def __init__(self, member, rate=float("inf")):
        self.endpoint, self.rate, self.drops_responses = free_address(), rate, False
        listener = member.rig.enter_context(socket.create_server(("127.0.0.1", int(self.endpoint.split(":")[1]))))
        threading.Thread(target=self.accept, args=(listener, member), daemon=True).start()

    def accept(self, listener, member):
        with contextlib.suppress(OSError):
            while True:
                client, server = listener.accept()[0], socket.create_connection(member.endpoint.split(":"))
                for pair in (client, server, False), (server, client, True):
                    threading.Thread(target=self.pump, args=pair, daemon=True).start()

    def pump(self, source, target, is_response):
        with contextlib.suppress(OSError), source:
            while data := source.recv(16384):
                time.sleep(len(data) / self.rate)
                if not (is_response and self.drops_responses):
                    target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

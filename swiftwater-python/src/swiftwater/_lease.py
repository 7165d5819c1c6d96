from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from time import monotonic
from typing import Any

from ._errors import Error, LeaseLost, Refused
from ._retry import ATTEMPT_SECONDS, Retry
from ._transport import Transport, seconds_until
from ._values import milliseconds
from .v1 import lease_pb2

log = logging.getLogger("swiftwater")


class Lease:
    """A lease that a background thread renews until it is revoked or lost.

    The event `lost` is set when the lease ends, or when no renewal has succeeded for `ttl` seconds. A `with` block revokes the lease at
    its end, and raises `LeaseLost` if it was lost meanwhile.
    """

    def __init__(self, transport: Transport, ttl: float, on_lost: Callable[[], object] | None) -> None:
        request = lease_pb2.LeaseGrantRequest(ttl_ms=milliseconds(ttl))
        self.ttl = ttl
        self.lost = threading.Event()
        self._transport = transport
        self._on_lost = on_lost
        self._ended = threading.Event()
        self._mutex = threading.Lock()
        self._why = ""
        # Leaves time for the other members when one is silent.
        self._patience = min(ATTEMPT_SECONDS, ttl / 5)
        self._renewed_at, granted = self._ask("Lease/Grant", request, monotonic() + transport.timeout)
        self.id: int = granted.id
        threading.Thread(target=self._keep_alive, name="swiftwater-lease", daemon=True).start()

    def __enter__(self) -> Lease:
        return self

    def __exit__(self, raised: object, *_: object) -> None:
        self._release()
        if self.lost.is_set() and not raised:
            self.check()

    def check(self) -> None:
        """Raises `LeaseLost` unless the lease is still alive. It makes no call."""
        self._expire_if_due()
        if self._ended.is_set():
            raise LeaseLost(f"lease {self.id} {self._why}")

    def revoke(self) -> None:
        """Ends the lease, and deletes its keys."""
        self._revoke(self._transport.timeout)

    def _revoke(self, timeout: float) -> None:
        self._expire_if_due()
        self._end("was revoked", is_loss=False)
        try:
            self._transport.call("Lease/Revoke", lease_pb2.LeaseRevokeRequest(id=self.id), Retry(monotonic() + timeout, "write"))
        except Refused as error:
            if error.code != "NOT_FOUND":
                raise

    def _release(self) -> bool:
        try:
            self._revoke(min(self.ttl, self._transport.timeout))
        except Error as error:
            log.warning("could not revoke lease %d, which expires by itself: %s", self.id, error)
            return False
        return True

    def _ask(self, name: str, request: Any, deadline: float) -> tuple[float, Any]:
        """Also returns when the successful attempt was sent. Counting from then, the client gives up before the cluster does."""
        return self._transport.run(lambda endpoint, timeout, metadata: (monotonic(), endpoint.method(name)(request, timeout, metadata)),
                                   Retry(deadline, patience=self._patience))

    def _keep_alive(self) -> None:
        request = lease_pb2.LeaseKeepAliveRequest(id=self.id)
        try:
            while not self._ended.wait(seconds_until(self._renewed_at + self.ttl / 3)):
                sent_at, response = self._ask("Lease/KeepAlive", request, self._renewed_at + self.ttl)
                if response.ttl_ms:
                    self._renewed_at = sent_at
                else:
                    self._end("has expired, or was revoked by another client")
        except Exception as error:
            self._end(f"could not be renewed: {error}")

    def _expire_if_due(self) -> None:
        """After a pause of the whole process, the holder may run before the renewing thread does."""
        if monotonic() >= self._renewed_at + self.ttl:
            self._end(f"was not renewed for {self.ttl:g} s")

    def _end(self, why: str, is_loss: bool = True) -> None:
        with self._mutex:
            if self._ended.is_set():
                return
            self._why = why
            self._ended.set()
            if is_loss:
                self.lost.set()
        if is_loss and self._on_lost:
            threading.Thread(target=self._on_lost, name="swiftwater-lost", daemon=True).start()

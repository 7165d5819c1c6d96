"""The part of both clients that scopes lack: the connection, and administration."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TypeVar

from ._admin import Members, Users
from ._certificates import File
from ._runtime import Runtime
from ._scope import Scope
from ._settings import Settings
from ._space import ROOT
from ._transport import Transport
from ._values import NewValue, Value

C = TypeVar("C", bound="Client")


class Client(Scope[bytes, Value, NewValue]):
    _runtime: Callable[[], Runtime]

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, timeout: float | None = 30, ca: File = None, cert: File = None,
                 key: File = None, user: str | None = None, password: str | None = None, token: str | None = None) -> None:
        super().__init__(self._current_transport, ROOT)
        settings = Settings(endpoints, timeout, ca, cert, key, user, password, token)
        self._newest = Transport(type(self)._runtime(), settings, self._current_transport)
        self.members = Members(self._current_transport)
        self.users = Users(self._current_transport)

    async def __aenter__(self: C) -> C:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Gives pending writes two seconds to finish. Then it ends the watches and views, and revokes the remaining leases, locks and
        registrations. Their holders see that as a loss."""
        await self._transport.close()

    def _current_transport(self) -> Transport:
        """After a fork, or on a new event loop, the client starts afresh, with a session of its own."""
        transport = self._newest
        if transport.runtime.foreign_owner() and not transport.is_closing:
            self._newest = transport.successor(type(self)._runtime())
        return self._newest

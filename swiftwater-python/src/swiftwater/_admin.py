"""Members, users and roles."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal, cast

from ._clock import monotonic
from ._connection import Connection, Metadata
from ._errors import OutcomeUnknown, Unavailable
from ._retry import Retry
from ._transport import Transport
from ._values import Data, prefix_end, to_key
from .v1 import auth_pb2 as auth
from .v1 import cluster_pb2 as cluster

Access = Literal["read", "write", "readwrite"]


async def _call_once(transport: Transport, name: str, request: Any, deadline: float) -> tuple[Connection, Any]:
    """No session covers these calls, so a read finds a member that answers before they are sent."""
    async def attempt(to: Connection, timeout: float, metadata: Metadata) -> tuple[Connection, Any]:
        return to, await to.call(name, request, timeout, metadata)

    with transport.pending:
        await transport.call("Cluster/Status", cluster.StatusRequest(), Retry(deadline))
        return await transport.run(attempt, Retry(deadline, "once", patience=3600))


@dataclass(frozen=True)
class Member:
    name: str
    address: str
    is_voter: bool
    is_leader: bool
    priority: int = 0


class Administration:
    def __init__(self, transport: Callable[[], Transport]) -> None:
        self._current_transport = transport

    @property
    def _transport(self) -> Transport:
        return self._current_transport()


class Members(Administration):
    """`Client.members`. Changes need an administrator."""

    async def status(self, *, timeout: float | None = None) -> cluster.StatusResponse:
        """The view of the member that answers, with its verdict on the cluster's `health`."""
        retry = self._transport.retry("read", timeout)
        return cast(cluster.StatusResponse, await self._transport.call("Cluster/Status", cluster.StatusRequest(), retry))

    async def list(self, *, timeout: float | None = None) -> list[Member]:
        status = await self.status(timeout=timeout)
        members = sorted(status.members, key=lambda each: each.name)
        return [Member(each.name, each.address, each.voter, each.name == status.leader, each.priority) for each in members]

    async def add(self, name: str, address: str, *, learner: bool = False, timeout: float | None = None) -> None:
        """Adds a server that runs with --join, or makes a learner a voter."""
        await self._change("Cluster/AddServer", cluster.AddServerRequest(name=name, address=address, learner=learner), timeout)

    async def remove(self, name: str, *, timeout: float | None = None) -> None:
        await self._change("Cluster/RemoveServer", cluster.RemoveServerRequest(name=name), timeout)

    async def set_priority(self, name: str, priority: int, *, timeout: float | None = None) -> None:
        """The healthy voter with the highest priority, from 0 to 255, leads."""
        if not 0 <= priority <= 255:
            raise ValueError(f"a priority must be from 0 to 255, not {priority}")
        await self._change("Cluster/SetMember", cluster.SetMemberRequest(name=name, priority=priority), timeout)

    async def promote(self, name: str, *, timeout: float | None = None) -> None:
        """Returns once the learner has caught up and votes."""
        await self._change("Cluster/SetMember", cluster.SetMemberRequest(name=name, voter=True), timeout)

    async def demote(self, name: str, *, timeout: float | None = None) -> None:
        await self._change("Cluster/SetMember", cluster.SetMemberRequest(name=name, voter=False), timeout)

    async def transfer_leadership(self, name: str, *, timeout: float | None = None) -> None:
        await self._change("Cluster/TransferLeadership", cluster.TransferLeadershipRequest(name=name), timeout)

    async def _change(self, name: str, request: Any, timeout: float | None) -> None:
        deadline = monotonic() + self._transport.seconds(timeout)
        while True:
            connection, response = await _call_once(self._transport, name, request, deadline)
            if response.status != cluster.CHANGE_STATUS_NOT_LEADER:
                break
            self._transport.leave(connection.name, connection)
            await self._transport.pause(0.1, deadline)
            if monotonic() >= deadline:
                raise Unavailable(f"no member could pass the change on to the leader ({response.leader_hint or 'none is known'})")
        if response.status != cluster.CHANGE_STATUS_OK:
            raise OutcomeUnknown(f"the change is not complete: {response.message}")


class Users(Administration):
    """`Client.users`. Once authentication is on, these calls need the role `root`."""

    async def list(self, *, timeout: float | None = None) -> dict[str, list[str]]:
        """The roles of each user."""
        retry = self._transport.retry("read", timeout)
        response = await self._transport.call("Auth/DescribeAuth", auth.DescribeAuthRequest(all=True), retry)
        return {user.name: [*user.roles] for user in response.users}

    async def add(self, user: str, password: str = "", *, timeout: float | None = None) -> None:
        """A user without a password needs a certificate."""
        await self._change("ADD_USER", timeout, user=user, password=password)

    async def delete(self, user: str, *, timeout: float | None = None) -> None:
        await self._change("DELETE_USER", timeout, user=user)

    async def set_password(self, user: str, password: str, *, timeout: float | None = None) -> None:
        await self._change("SET_PASSWORD", timeout, user=user, password=password)

    async def grant(self, user: str, role: str, *, timeout: float | None = None) -> None:
        await self._change("GRANT_ROLE", timeout, user=user, role=role)

    async def revoke(self, user: str, role: str, *, timeout: float | None = None) -> None:
        await self._change("REVOKE_ROLE", timeout, user=user, role=role)

    async def add_role(self, role: str, *, timeout: float | None = None) -> None:
        await self._change("ADD_ROLE", timeout, role=role)

    async def delete_role(self, role: str, *, timeout: float | None = None) -> None:
        await self._change("DELETE_ROLE", timeout, role=role)

    async def permit(self, role: str, access: Access, prefix: Data, *, timeout: float | None = None) -> None:
        """Gives a role access to the keys under a prefix, which must not be empty."""
        start = to_key(prefix)
        if not start:
            raise ValueError("the prefix is empty; to give access to every key, call permit_all")
        await self._permit(role, access, start, prefix_end(start) or b"\0", timeout)

    async def permit_all(self, role: str, access: Access, *, timeout: float | None = None) -> None:
        """Gives a role access to every key."""
        await self._permit(role, access, b"\0", b"\0", timeout)

    async def _permit(self, role: str, access: Access, start: bytes, end: bytes, timeout: float | None) -> None:
        kind = "PERMISSION_KIND_" + access.upper().replace("READWRITE", "READ_WRITE")
        await self._change("GRANT_PERMISSION", timeout, role=role, permission=auth.Permission(kind=kind, key=start, range_end=end))

    async def set_authentication(self, enabled: bool, *, timeout: float | None = None) -> None:
        """Enabling it needs a user `root` with the role `root`."""
        await self._change("ENABLE" if enabled else "DISABLE", timeout)

    async def _change(self, action: str, timeout: float | None, **fields: Any) -> None:
        request = auth.ChangeAuthRequest(action=f"AUTH_ACTION_{action}", **fields)
        await _call_once(self._transport, "Auth/ChangeAuth", request, monotonic() + self._transport.seconds(timeout))

"""The client for asyncio. It has the calls and the guarantees of `swiftwater.Client`, and raises the exceptions of `swiftwater`.

    async with swiftwater.aio.Client("n1:7401,n2:7401,n3:7401") as db:
        async with db.lock("nightly"):
            await db.set("greeting", "hello")
"""

from __future__ import annotations

from . import _client
from ._admin import Members, Users
from ._job import Job
from ._lease import Lease
from ._lock import Lock
from ._queue import Queue
from ._registration import Registration
from ._scope import Scope
from ._tasks import Tasks
from ._transaction import Transaction
from ._view import Observer, View
from ._watch import Watch

__all__ = ["Client", "Job", "Lease", "Lock", "Members", "Observer", "Queue", "Registration", "Scope", "Transaction", "Users", "View",
           "Watch"]


class Client(_client.Client):
    """A connection to a cluster, for the tasks of one event loop at a time. Its arguments are those of `swiftwater.Client`.

    A watch, lease, lock, view or registration starts when it is awaited, or with `async with`. A watch also starts with `async for`.
    Callbacks may be coroutine functions.

    A task may be cancelled at any `await`. A cancelled write is applied once or not at all, a cancelled wait for a lock leaves the queue,
    and a cancelled read of a watch loses no change.
    """

    _runtime = Tasks

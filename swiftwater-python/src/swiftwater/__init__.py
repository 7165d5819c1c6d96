"""A client for Swiftwater that fails over, applies each write once, resumes watches and renews leases.

    with swiftwater.Client("n1:7401,n2:7401,n3:7401") as db:
        db.set("greeting", "hello")

`swiftwater.aio` has the same client for asyncio, and `swiftwater.v1` holds the generated gRPC stubs.
"""

from . import aio, txn
from ._admin import Member
from ._blocking import Client, Lease, Lock, Members, Observer, Registration, Transaction, Users, View, Watch
from ._errors import Compacted, Error, LeaseLost, LockLost, LockTimeout, OutcomeUnknown, Refused, StoreReplaced, Unavailable
from ._values import Change, Entry, Listing

__all__ = [
    "Change", "Client", "Compacted", "Entry", "Error", "Lease", "LeaseLost", "Listing", "Lock", "LockLost", "LockTimeout", "Member",
    "Members", "Observer", "OutcomeUnknown", "Refused", "Registration", "StoreReplaced", "Transaction", "Unavailable", "Users", "View",
    "Watch", "aio", "txn",
]

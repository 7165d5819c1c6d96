"""A client for Swiftwater that fails over, applies each write once, resumes watches and renews leases.

    with swiftwater.Client("n1:7401,n2:7401,n3:7401") as db:
        db.set("greeting", "hello")

`swiftwater.v1` holds the generated gRPC stubs.
"""

from . import txn
from ._admin import Member, Members, Users
from ._client import Client
from ._errors import Compacted, Error, LeaseLost, LockLost, LockTimeout, OutcomeUnknown, Refused, Unavailable
from ._lease import Lease
from ._lock import Lock
from ._values import Change, Entry, Listing
from ._watch import Watch

__all__ = [
    "Change", "Client", "Compacted", "Entry", "Error", "Lease", "LeaseLost", "Listing", "Lock", "LockLost", "LockTimeout", "Member",
    "Members", "OutcomeUnknown", "Refused", "Unavailable", "Users", "Watch", "txn",
]

"""The blocking client: each of its calls runs the coroutine of the same name to its end."""

from __future__ import annotations

import functools
import inspect
import threading
from collections.abc import Callable, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, Generic, Optional, TypeVar, cast

from . import _admin, _client, _lease, _lock, _registration, _transaction, _view, _watch, txn
from ._certificates import File
from ._runtime import T
from ._threads import Threads, run
from ._values import Change, Data, NewValue, Value
from .v1 import kv_pb2 as kv

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec, Self

    P = ParamSpec("P")

Core = TypeVar("Core")


def blocking(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> T:
        return run(method(self._core, *arguments, **options))

    return call


def starting(method: Callable[Concatenate[Any, P], Any], wrap: Callable[[Any], T]) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> T:
        return wrap(run(method(self._core, *arguments, **options)._started()))

    return call


class Wrapper(Generic[Core]):
    def __init__(self, core: Core) -> None:
        self._core = core


class Block:
    _core: Any

    def __enter__(self) -> Self:
        run(self._core.__aenter__())
        return self

    def __exit__(self, *raised: object) -> None:
        run(self._core.__aexit__(*raised))


class Iteration(Block, Generic[T]):
    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        try:
            return cast(T, run(self._core.__anext__()))
        except StopAsyncIteration:
            raise StopIteration from None


class Watch(Wrapper[_watch.Watch], Iteration[Change]):
    __doc__ = _watch.Watch.__doc__
    close = blocking(_watch.Watch.close)


class Observer(Wrapper[_view.Observer], Iteration[Optional[Value]]):
    __doc__ = _view.Observer.__doc__
    close = blocking(_view.Observer.close)


class Registration(Wrapper[_registration.Registration], Block):
    __doc__ = _registration.Registration.__doc__
    close = blocking(_registration.Registration.close)


class View(_view.MirrorMapping, Block):
    __doc__ = _view.View.__doc__
    close = blocking(_view.View.close)
    sync = blocking(_view.View.sync)

    def __init__(self, core: _view.View) -> None:
        super().__init__(core._mirror, core._runtime)
        self._core = core


class Lease(Wrapper[_lease.Lease], Block):
    __doc__ = _lease.Lease.__doc__
    revoke = blocking(_lease.Lease.revoke)

    def __init__(self, core: _lease.Lease) -> None:
        super().__init__(core)
        self.id = core.id
        self.ttl = core.ttl
        self.lost: threading.Event = core.lost

    def check(self) -> None:
        """Raises `LeaseLost` unless the lease is still alive. It makes no call."""
        self._core.check()


class Lock(Wrapper[_lock.Lock], Block):
    __doc__ = _lock.Lock.__doc__
    release = blocking(_lock.Lock.release)

    @property
    def token(self) -> int:
        """A fencing token, greater than that of every earlier holder."""
        return self._core.token

    @property
    def key(self) -> bytes:
        return self._core.key

    @property
    def lost(self) -> threading.Event:
        """Set when the lock's key is deleted or its lease is lost. Each acquisition has its own event."""
        return cast(threading.Event, self._core.lost)

    @property
    def fence(self) -> kv.Comparison:
        """A condition for `Client.transact`. The cluster evaluates it, so it also stops a holder that was paused."""
        return self._core.fence

    def check(self) -> None:
        """Raises `LockLost` unless the lock is still held, as far as this client knows. It makes no call."""
        self._core.check()


class Transaction(Wrapper[_transaction.Transaction]):
    __doc__ = _transaction.Transaction.__doc__
    get = blocking(_transaction.Transaction.get)
    range = blocking(_transaction.Transaction.range)

    def set(self, key: Data, value: NewValue, *, ttl: float | None = None, lease: txn._Lease | int | None = None) -> None:
        self._core.set(key, value, ttl=ttl, lease=lease)

    def delete(self, key: Data) -> None:
        self._core.delete(key)


class Members(Wrapper[_admin.Members]):
    __doc__ = _admin.Members.__doc__
    status = blocking(_admin.Members.status)
    list = blocking(_admin.Members.list)
    add = blocking(_admin.Members.add)
    remove = blocking(_admin.Members.remove)
    set_priority = blocking(_admin.Members.set_priority)
    promote = blocking(_admin.Members.promote)
    demote = blocking(_admin.Members.demote)
    transfer_leadership = blocking(_admin.Members.transfer_leadership)


class Users(Wrapper[_admin.Users]):
    __doc__ = _admin.Users.__doc__
    list = blocking(_admin.Users.list)
    add = blocking(_admin.Users.add)
    delete = blocking(_admin.Users.delete)
    set_password = blocking(_admin.Users.set_password)
    grant = blocking(_admin.Users.grant)
    revoke = blocking(_admin.Users.revoke)
    add_role = blocking(_admin.Users.add_role)
    delete_role = blocking(_admin.Users.delete_role)
    permit = blocking(_admin.Users.permit)
    permit_all = blocking(_admin.Users.permit_all)
    set_authentication = blocking(_admin.Users.set_authentication)


class Calls(_client.Client):
    _runtime = Threads


class Client(Wrapper[Calls], Block):
    """A connection to a cluster, which threads may share. After a fork, the child gets connections of its own.

    `endpoints` lists the members, as in "n1:7401,n2:7401". Each call tries them in turn for `timeout` seconds, or forever if it is None.
    `ca`, `cert` and `key` name PEM files, and enable TLS. A user is identified by that certificate, by `user` and `password`, or by a
    `token`. Without `endpoints`, the defaults come from SWIFTWATER_ENDPOINTS, SWIFTWATER_CA, SWIFTWATER_CERT, SWIFTWATER_KEY and
    SWIFTWATER_TOKEN.
    """

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, timeout: float | None = 30, ca: File = None, cert: File = None,
                 key: File = None, user: str | None = None, password: str | None = None, token: str | None = None) -> None:
        super().__init__(Calls(endpoints, timeout=timeout, ca=ca, cert=cert, key=key, user=user, password=password, token=token))
        self.members = Members(self._core.members)
        self.users = Users(self._core.users)

    close = blocking(Calls.close)
    get = blocking(Calls.get)
    entry = blocking(Calls.entry)
    exists = blocking(Calls.exists)
    set = blocking(Calls.set)
    set_if_absent = blocking(Calls.set_if_absent)
    increment = blocking(Calls.increment)
    delete = blocking(Calls.delete)
    append = blocking(Calls.append)
    append_item = blocking(Calls.append_item)
    length = blocking(Calls.length)
    keys = blocking(Calls.keys)
    range = blocking(Calls.range)
    count = blocking(Calls.count)
    delete_range = blocking(Calls.delete_range)
    delete_all = blocking(Calls.delete_all)
    transact = blocking(Calls.transact)
    watch = starting(Calls.watch, Watch)
    lease = starting(Calls.lease, Lease)
    lock = starting(Calls.lock, Lock)
    campaign = starting(Calls.campaign, Lock)
    observe = starting(Calls.observe, Observer)
    register = starting(Calls.register, Registration)

    def atomically(self, function: Callable[[Transaction], T], *, fence: kv.Comparison | None = None) -> T:
        async def call(transaction: _transaction.Transaction) -> T:
            result = function(Transaction(transaction))
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("the blocking client cannot run a coroutine function: pass a plain one, or use swiftwater.aio")
            return result

        return run(self._core.atomically(call, fence=fence))

    atomically.__doc__ = Calls.atomically.__doc__

    def view(self, prefix: Data, *, on_change: Callable[[View], object] | None = None) -> View:
        """A live, read-only mapping of the keys under a prefix. `on_change` gets the view at the start, and after changes."""
        view: View = View(self._core.view(prefix, on_change=on_change and (lambda _: on_change(view))))
        return view.__enter__()

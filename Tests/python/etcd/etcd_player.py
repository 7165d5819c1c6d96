"""One store as the comparison asks it: gives answers as they can be compared."""

import asyncio

import grpc
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs
from google.protobuf.message_factory import GetMessageClass
from http2 import Channel, request_headers

ALL = {"key": b"\0", "range_end": b"\0"}


def comparable(call, answer):
    """The answer without what may differ between two right stores."""
    # Ids and terms are each store's own.
    for field in ("cluster_id", "member_id", "raft_term"):
        answer.header.ClearField(field)
    # Time passes, and not at the same pace.
    if call == "LeaseTimeToLive" and answer.TTL > 0:
        answer.TTL = 1
    # etcd lists a lease's keys in the order of a Go map, and leases by the time that is left.
    if call == "LeaseTimeToLive":
        answer.keys[:] = sorted(answer.keys)
    if call == "LeaseLeases":
        answer.leases.sort(key=lambda lease: lease.ID)
    return answer


class Store:
    """A member of etcd or of ours, with a connection for calls and one for watches."""

    def __init__(self, endpoint):
        self.rpc, self.endpoint, self.channel, self.watches = rpc, endpoint, None, None
        self.watch = stubs.WatchStub(grpc.aio.insecure_channel(endpoint, [("grpc.max_receive_message_length", -1)]))
        self.methods = {
            method.name: (request_headers(f"/etcdserverpb.{service}/{method.name}".encode()), GetMessageClass(method.output_type))
            for service in ("KV", "Lease") for method in rpc.DESCRIPTOR.services_by_name[service].methods}

    async def ask(self, *questions):
        """The answers to questions of the same time, pairs of a call and a request: messages, or errors as text."""
        answers = await self.channel.call([(self.methods[call][0], request.SerializeToString()) for call, request in questions])
        return [self.comparable(call, answer) for (call, _), answer in zip(questions, answers, strict=True)]

    def comparable(self, call, answer):
        if isinstance(answer, bytes):
            return comparable(call, self.methods[call][1].FromString(answer))
        code, text = answer
        if code == grpc.StatusCode.UNAVAILABLE:
            raise ConnectionError(f"{self.endpoint}: {text}")
        return f"{code.name}: {text}"

    async def empty(self):
        """Deletes all keys and leases; gives back the revision."""
        if self.channel:
            self.channel.transport.close()
            self.watches.end()
        self.channel, self.watches = await Channel.open(self.endpoint), Watches(self.rpc, self.watch)
        leases, = await self.ask(("LeaseLeases", self.rpc.LeaseLeasesRequest()))
        await self.ask(*(("LeaseRevoke", self.rpc.LeaseRevokeRequest(ID=lease.ID)) for lease in leases.leases))
        deleted, = await self.ask(("DeleteRange", self.rpc.DeleteRangeRequest(**ALL)))
        return deleted.header.revision

    async def advance(self, revision, base):
        """Brings the empty store from `revision` to `base`, without a past."""
        await self.ask(*[("Put", self.rpc.PutRequest(key=b"a"))] * (base - 1 - revision))
        await self.ask(("DeleteRange", self.rpc.DeleteRangeRequest(**ALL)))
        await self.ask(("Compact", self.rpc.CompactionRequest(revision=base, physical=True)))

    async def told(self, patience):
        """What each watch has told since the last time, in one message each. Writes a key of every watch first, and waits until all
        have told it."""
        watches = {number: create for number, create in self.watches.known.items() if len(set(create.filters)) < 2}
        keys = sorted({create.key or b"\0" for create in watches.values()})
        if keys:
            puts = [self.rpc.RequestOp(request_put=self.rpc.PutRequest(key=key)) for key in keys]
            await self.ask(("Txn", self.rpc.TxnRequest(success=puts)))
            deletes = [self.rpc.RequestOp(request_delete_range=self.rpc.DeleteRangeRequest(key=key)) for key in keys]
            deleted, = await self.ask(("Txn", self.rpc.TxnRequest(success=deletes)))
            revision = self.watches.revision = deleted.header.revision
            # The last event of a watch is the deletion, or with NODELETE the put before it.
            last = {number: revision - (1 in create.filters) for number, create in watches.items()}
            await self.watches.wait(patience, lambda: all(
                create.start_revision > last[number] or self.watches.has_told(number, last[number]) for number, create in watches.items()))
        return self.watches.take()


class Watches:
    """All watches of a stretch, on one stream. Each request is awaited, and so is each event, so that the order of what happens is the
    same in every run."""

    def __init__(self, rpc, stub):
        self.rpc, self.stream = rpc, stub.Watch()
        # Those that can be canceled, and of them those that are over, as what they want is compacted.
        self.known, self.over = {}, set()
        self.asked, self.controls, self.events = None, [], {}
        # The store has reached at least this revision.
        self.revision = 0
        self.changed = asyncio.Event()
        self.reader = asyncio.create_task(self.read())

    async def read(self):
        async for response in self.stream:
            if response.created and not response.canceled:
                self.known[response.watch_id] = self.asked.create_request
            elif response.compact_revision:
                self.over.add(response.watch_id)
            elif response.canceled and not response.created:
                del self.known[response.watch_id]
                self.over.discard(response.watch_id)
            if response.events or response.compact_revision:
                self.events.setdefault(response.watch_id, []).append(response)
            else:
                self.controls.append(response)
            self.changed.set()

    def end(self):
        self.reader.cancel()
        self.stream.cancel()

    async def wait(self, patience, condition):
        """Whether it came to hold in time."""
        try:
            async with asyncio.timeout(patience):
                while not condition():
                    self.changed.clear()
                    await self.changed.wait()
        except TimeoutError:
            if self.reader.done():
                self.reader.result()
        return condition()

    async def ask(self, request, patience):
        is_synced = self.known and not self.over and all(create.start_revision <= self.revision for create in self.known.values())
        if request.HasField("progress_request") and not is_synced:
            # etcd 3.6 does not answer then.
            return "nothing"
        self.asked = request
        nothing = request.HasField("cancel_request") and request.cancel_request.watch_id not in self.known
        await self.stream.write(request)
        if nothing:
            return "nothing"
        return comparable("Watch", self.controls.pop(0)) if await self.wait(patience, lambda: self.controls) else "no answer"

    def has_told(self, number, revision):
        """Whether the watch told an event of `revision`, or has ended."""
        told = self.events.get(number, [])
        return number in self.over or bool(told) and told[-1].events[-1].kv.mod_revision >= revision

    def take(self):
        """What each watch told since the last time."""
        events, self.events = self.events, {}
        return [self.whole(number, responses) for number, responses in sorted(events.items())]

    def whole(self, number, responses):
        whole = self.rpc.WatchResponse(watch_id=number)
        last = None
        for response in responses:
            # All events of a revision come in one response, unless it says that it is a fragment.
            if last is not None and response.events and response.events[0].kv.mod_revision == last:
                whole.cancel_reason = f"revision {last} came in pieces"
            last = response.events[-1].kv.mod_revision if response.events and not response.fragment else None
            whole.events.extend(response.events)
            whole.compact_revision = max(whole.compact_revision, response.compact_revision)
        return whole

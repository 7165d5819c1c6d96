"""Random requests to etcd's API, the same ones for the same seed."""

import random

FEW = [b"\0", b"a", b"a\0", b"aa", b"ab", b"b", b"b/1", b"b/2", b"b0", b"\xc3\xa4", b"\xff", b"\xff\xff"]
MANY = FEW + [b"page/%02d" % number for number in range(60)]
LEASES = range(1, 7)


class Requests:
    """A stretch of `count` requests to a store whose revision is `base`: pairs of a call and its message."""

    def __init__(self, rpc, seed, base, count):
        self.rpc, self.random, self.base, self.now = rpc, random.Random(seed), base, base
        # etcd 3.5.1 sorts up to six keys stably: among more, equal ones come in any order.
        self.sorting = self.chance(0.8)
        self.keys = self.random.sample(FEW, 6) if self.sorting else MANY
        kinds = {self.range: 250, self.put: 20, self.delete: 5, self.txn: 16, self.compact: 0.4, self.grant: 2, self.revoke: 1,
                 self.time_to_live: 2, self.leases: 0.5, self.keep_alive: 0.5, self.watch: 1.5, self.cancel: 0.5, self.progress: 0.2}
        # In one stretch of three, most values are large and alike, so the history holds deltas.
        self.template = self.random.randbytes(700) if seed % 3 == 0 else b""
        self.list = []
        for make in self.random.choices(list(kinds), list(kinds.values()), k=count):
            # The player ignores flow control, so a request must fit a stream's first window.
            self.similar_left = 20
            self.list.append(make())
            # About every twelfth request changes something.
            self.now = base + len(self.list) // 12

    def chance(self, share):
        return self.random.random() < share

    def key(self):
        return b"" if self.chance(0.01) else self.random.choice(self.keys)

    def key_and_end(self, single):
        """A key, and the end of a range that is empty in a `single` share of all cases."""
        key = self.key()
        if self.chance(single):
            return {"key": key}
        ends = [b"\0", key[:-1] + bytes([min(key[-1] + 1, 255)]) if key else b"", self.key(), self.key(), self.key()]
        return {"key": key, "range_end": self.random.choice(ends)}

    def value(self):
        if self.template and self.similar_left and self.chance(0.9):
            self.similar_left -= 1
            place = self.random.randrange(len(self.template))
            return self.template[:place] + self.random.randbytes(self.random.randrange(20)) + self.template[place + 10:]
        kind = self.random.random()
        if kind < 0.7:
            return b"%d" % self.random.randrange(5)
        return b"" if kind < 0.85 else self.random.randbytes(self.random.choice([1, 10, 1000]))

    def revision(self):
        """Mostly one of the past of this stretch."""
        if self.chance(0.05):
            return self.random.choice([-1, 1, self.base, self.now + 1, self.now + 50, 2**62])
        return self.random.randint(self.base, self.now)

    def lease(self):
        return self.random.choice(LEASES)

    # KV

    def range(self):
        return "Range", self.range_request()

    def range_request(self):
        request = self.rpc.RangeRequest(**self.key_and_end(0.3))
        if self.chance(0.3):
            request.revision = self.revision()
        if self.chance(0.4):
            request.limit = self.random.choice([1, 2, 3, 5, 12, 20, -1])
        if self.chance(0.3):
            # No unknown ones: etcd 3.5.1 ends with a panic.
            request.sort_order = self.random.choice([0, 1, 2, 2, 2])
            if self.sorting:
                request.sort_target = self.random.randrange(5)
        for option in ("serializable", "keys_only", "count_only"):
            if self.chance(0.12):
                setattr(request, option, True)
        if self.chance(0.15):
            for bound in ("min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"):
                if self.chance(0.4):
                    setattr(request, bound, self.revision())
        return request

    def put(self):
        return "Put", self.put_request()

    def put_request(self):
        request = self.rpc.PutRequest(key=self.key(), value=self.value(), prev_kv=self.chance(0.3))
        if self.chance(0.2):
            request.lease = self.lease()
        if self.chance(0.08):
            request.ignore_value = True
            if self.chance(0.8):
                request.value = b""
        if self.chance(0.08):
            request.ignore_lease = True
            if self.chance(0.8):
                request.lease = 0
        return request

    def delete(self):
        return "DeleteRange", self.delete_request()

    def delete_request(self):
        return self.rpc.DeleteRangeRequest(**self.key_and_end(0.7), prev_kv=self.chance(0.4))

    def txn(self):
        return "Txn", self.txn_request(3)

    def txn_request(self, depth):
        operations = [self.random.choice([0, 1, 1, 2, 3, 5]) for _ in range(2)]
        if self.chance(0.01):
            operations = [self.random.choice([127, 128, 129]), 1]
        compares = self.random.choice([0, 1, 1, 1, 2, 3])
        return self.rpc.TxnRequest(compare=[self.compare() for _ in range(compares)],
                                   success=[self.operation(depth) for _ in range(operations[0])],
                                   failure=[self.operation(depth) for _ in range(operations[1])])

    def operation(self, depth):
        kind = self.random.random()
        if kind < 0.4:
            return self.rpc.RequestOp(request_range=self.range_request())
        if kind < 0.8:
            return self.rpc.RequestOp(request_put=self.put_request())
        if kind < 0.9:
            request = self.delete_request()
            # etcd's check for keys that are written twice lets ranges without an end through. Then its watches tell both changes and
            # ours what came of them; and etcd 3.5.1 ends with a panic when the other write keeps a value.
            if request.range_end == b"\0":
                request.range_end = b""
            return self.rpc.RequestOp(request_delete_range=request)
        if kind < 0.995 and depth:
            return self.rpc.RequestOp(request_txn=self.txn_request(depth - 1))
        return self.rpc.RequestOp()

    def compare(self):
        compare = self.rpc.Compare(result=self.random.randrange(4), target=self.random.randrange(5), **self.key_and_end(0.8))
        operands = {"version": self.random.randrange(4), "create_revision": self.revision(), "mod_revision": self.revision(),
                    "value": self.value(), "lease": self.random.choice([0, 1, 2])}
        # Sometimes another operand than the target's, or none: both count as zero.
        name = list(operands)[compare.target] if self.chance(0.95) else self.random.choice(list(operands))
        if self.chance(0.97):
            setattr(compare, name, 0 if name != "value" and self.chance(0.3) else operands[name])
        return compare

    def compact(self):
        # Physical: the answer comes when old revisions are gone, not some time before.
        return "Compact", self.rpc.CompactionRequest(revision=self.revision(), physical=True)

    # Lease: long ones, so that none ends by itself

    def grant(self):
        ttl = self.random.randint(10**6, 10**7) if self.chance(0.95) else 9_000_000_001
        return "LeaseGrant", self.rpc.LeaseGrantRequest(ID=self.lease(), TTL=ttl)

    def revoke(self):
        return "LeaseRevoke", self.rpc.LeaseRevokeRequest(ID=self.lease())

    def time_to_live(self):
        return "LeaseTimeToLive", self.rpc.LeaseTimeToLiveRequest(ID=self.lease(), keys=self.chance(0.7))

    def leases(self):
        return "LeaseLeases", self.rpc.LeaseLeasesRequest()

    def keep_alive(self):
        return "LeaseKeepAlive", self.rpc.LeaseKeepAliveRequest(ID=self.lease())

    # Watch: all of a stretch on one stream

    def watch(self):
        create = self.rpc.WatchCreateRequest(**self.key_and_end(0.4), prev_kv=self.chance(0.5), fragment=self.chance(0.3))
        if self.chance(0.5):
            # etcd's versions disagree about negative revisions.
            create.start_revision = abs(self.revision()) if self.chance(0.8) else self.now + self.random.randrange(30)
        if self.chance(0.3):
            # Who is told nothing cannot be awaited, and so must not come from the past.
            create.filters.extend(self.random.sample([0, 1], 1 if create.start_revision else self.random.choice([1, 2])))
        if self.chance(0.1):
            create.watch_id = self.random.randrange(6)
        return "Watch", self.rpc.WatchRequest(create_request=create)

    def cancel(self):
        return "Watch", self.rpc.WatchRequest(cancel_request=self.rpc.WatchCancelRequest(watch_id=self.random.randrange(6)))

    def progress(self):
        return "Watch", self.rpc.WatchRequest(progress_request=self.rpc.WatchProgressRequest())

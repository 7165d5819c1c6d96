import Base
import GRPC
import Keyspace
import Wire

// A client whose endpoints are members of an etcd, for a store that follows it.
extension Client {
    /// How many keys there were at a revision, 0: are now; and the revision that it has now.
    public func etcdExtent(at revision: UInt64 = 0) async throws(ClientError) -> Wire.Etcd.Extent {
        let answer = try await call(Self.etcdRangePath, codec.encodeEtcdCount(at: revision), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeEtcdExtent)
    }

    /// All changes from a revision on, as they come, until `body` says false; ends with an error, too, when etcd says nothing for the client's
    /// timeout. Then, and when a member is lost, ask again from where it was.
    public func etcdChanges(
        from revision: UInt64, inFragments: Bool, _ body: @Sendable ([Wire.Etcd.News]) async -> Bool
    ) async throws(ClientError) {
        let codec = codec
        // Else a member that is cut off from the others would say nothing for ever.
        var metadata = Metadata()
        metadata.add("hasleader", "true")
        try await stream(
            Self.etcdWatchPath, codec.encodeEtcdWatch(from: revision, inFragments: inFragments), buffer: Self.etcdBuffer,
            metadata: metadata, staysOpen: true,
            decode: { [try codec.decodeEtcdNews($0)] }, body)
    }

    /// Messages that are held for a slow `body`.
    private static let etcdBuffer = 4

    public func etcdLeaseIDs() async throws(ClientError) -> [UInt64] {
        let answer = try await call(Self.etcdLeasesPath, codec.encodeEtcdLeasesRequest(), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeEtcdLeaseIDs)
    }

    /// Without a time to live when there is no such lease.
    public func etcdLease(_ id: UInt64) async throws(ClientError) -> Lease {
        let answer = try await call(Self.etcdTimeToLivePath, codec.encodeEtcdTimeToLive(id), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeEtcdLease)
    }

    /// Makes etcd refuse all writes from here on; gives back the last revision that it has.
    public func fenceEtcd() async throws(ClientError) -> UInt64 {
        let member = try await etcdExtent().member
        // To do it again changes nothing.
        _ = try await call(Self.etcdAlarmPath, codec.encodeEtcdFence(member), isSafe: true)
        return try await etcdExtent().revision
    }

    /// The addresses that etcd's members advertise. This client does not adopt them: from this host, one may lead to another cluster.
    package func etcdMembers() async throws(ClientError) -> [Endpoint] {
        try endpoints(inMemberList: try await call(Self.etcdMembersPath, Bytes(), isSafe: true))
    }

    /// One key at a revision; 0: the current one.
    package func etcdEntry(_ key: Bytes, at revision: UInt64 = 0) async throws(ClientError) -> KeyEntry? {
        let answer = try await call(Self.etcdRangePath, codec.encodeEtcdGet(key, at: revision), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeEtcdPage).entries.first
    }

    /// Unlike `etcdExtent`, this does not make etcd count its keys.
    package func etcdRevision() async throws(ClientError) -> UInt64 {
        let answer = try await call(Self.etcdRangePath, codec.encodeEtcdGet([0], at: 0), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeEtcdExtent).revision
    }

    /// True when every endpoint refuses connections, or is a Swiftwater member by now. A silent etcd may still serve other hosts.
    public func isEtcdStopped() async -> Bool {
        for endpoint in endpoints {
            let result = await attempt(endpoint, MethodPath(Wire.Path.kvPing), Bytes(), timeout: options.readAttempt)
            let isOurs = result.isOK || result.status.reason == .unknownCaller
            guard isOurs || result.neverSent && result.status.reason == .connectionRefused else { return false }
        }
        return true
    }

    /// The file of one member, in pieces as they come.
    public func eachEtcdSnapshotPiece(_ body: @Sendable ([(piece: Bytes, left: UInt64)]) async -> Bool) async throws(ClientError) {
        let codec = codec
        try await stream(
            Self.etcdSnapshotPath, codec.encodeEtcdSnapshotRequest(), buffer: Self.etcdSnapshotBuffer,
            decode: { [try codec.decodeEtcdSnapshot($0)] }, body)
    }

    /// Pieces of 32 KiB.
    private static let etcdSnapshotBuffer = 64

    /// A page of its keys from `start` on that stand before `end`; a zero byte: to the last. etcd counts them all for each page.
    public func etcdPage(
        from start: Bytes, before end: Bytes, limit: Int
    ) async throws(ClientError) -> (entries: [KeyEntry], hasMore: Bool) {
        let answer = try await call(Self.etcdRangePath, codec.encodeEtcdPage(from: start, before: end, limit: limit), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeEtcdPage)
    }

    /// Makes these changes, as one revision; gives it back. When an answer is lost they are made again.
    /// Nil, and nothing is changed, when the key of `claim` does not have its value.
    public func changeEtcd(_ changes: [KeyChange], deleting ranges: [KeyRange] = [], if claim: KeyEntry?) async throws(ClientError)
        -> UInt64?
    {
        let answer = try await call(
            Self.etcdTransactionPath, codec.encodeEtcdTransaction(changes, deleting: ranges, if: claim), isSafe: true)
        return try read(answer, isWrite: true, codec.decodeEtcdTransactionRevision)
    }

    /// Keeps a lease alive once. Returns its time to live in seconds; 0 when there is no such lease.
    public func keepEtcdLease(_ id: UInt64) async throws(ClientError) -> UInt64 {
        let (codec, seconds) = (codec, Gathered<UInt64>())
        try await stream(
            Self.etcdKeepAlivePath, codec.encodeEtcdKeepAliveRequest(id), staysOpen: true,
            decode: { [try codec.decodeEtcdKeptSeconds($0)] }
        ) {
            seconds.add($0)
            return false
        }
        return seconds.elements.first ?? 0
    }

    public func grantEtcdLease(_ lease: Lease) async throws(ClientError) {
        try await changeEtcdLease(Self.etcdGrantPath, codec.encodeEtcdGrantRequest(lease), isDoneIf: "already exists")
    }

    public func revokeEtcdLease(_ id: UInt64) async throws(ClientError) {
        try await changeEtcdLease(Self.etcdRevokePath, codec.encodeEtcdRevokeRequest(id), isDoneIf: "lease not found")
    }

    /// `refusal`: what etcd says when an earlier attempt has made the change.
    private func changeEtcdLease(_ path: MethodPath, _ request: Bytes, isDoneIf refusal: String) async throws(ClientError) {
        do throws(ClientError) { _ = try await call(path, request, isSafe: true) } catch {
            guard case .rejected(let status) = error.kind, status.isEtcdError(refusal) else { throw error }
        }
    }

    private static let etcdTransactionPath = MethodPath("/etcdserverpb.KV/Txn")
    private static let etcdGrantPath = MethodPath("/etcdserverpb.Lease/LeaseGrant")
    private static let etcdRevokePath = MethodPath("/etcdserverpb.Lease/LeaseRevoke")
    private static let etcdKeepAlivePath = MethodPath("/etcdserverpb.Lease/LeaseKeepAlive")
    private static let etcdRangePath = MethodPath("/etcdserverpb.KV/Range")
    private static let etcdWatchPath = MethodPath("/etcdserverpb.Watch/Watch")
    private static let etcdLeasesPath = MethodPath("/etcdserverpb.Lease/LeaseLeases")
    private static let etcdTimeToLivePath = MethodPath("/etcdserverpb.Lease/LeaseTimeToLive")
    private static let etcdAlarmPath = MethodPath("/etcdserverpb.Maintenance/Alarm")
    private static let etcdSnapshotPath = MethodPath("/etcdserverpb.Maintenance/Snapshot")
}

// A store that follows an etcd.
extension Client {
    /// Takes over what changed; gives back the store's revision after it, which is another than the batch's when the store was not where the
    /// batch begins.
    public func follow(_ batch: MirrorBatch) async throws(ClientError) -> UInt64 {
        // What came already changes nothing.
        let answer = try await call(Self.followPath, codec.encode(batch), isSafe: true)
        return try read(answer, isWrite: true, codec.decodeFollowResponse)
    }

    /// Whether the store refuses the writes of clients: it follows an etcd, or has switched over to one.
    public func isClosedToWrites() async throws(ClientError) -> Bool {
        do throws(ClientError) {
            // An empty batch changes nothing, and an open store refuses it.
            _ = try await follow(MirrorBatch(after: 0))
            return true
        } catch {
            guard case .rejected(let status) = error.kind, status.code == .failedPrecondition else { throw error }
            return false
        }
    }

    /// Whether the store applies version 2 of `MirrorBatch`. An older member would silently ignore those fields.
    public func hasMirrorAdditions() async throws(ClientError) -> Bool { try await status().featureLevel >= FeatureLevel.quotas.rawValue }

    private static let followPath = MethodPath(Wire.Path.mirrorFollow)
}

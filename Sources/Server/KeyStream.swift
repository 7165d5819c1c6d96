import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

/// The answer to Keys or Range: one moment of the keyspace, sent in slices, as fast as the client reads and each when there is time for
/// it, so that a long scan delays nobody.
///
/// Confined to the member's loop.
final class KeyStream: @unchecked Sendable {
    /// Keys and bytes of one message.
    static let sliceKeys = 2_000
    static let sliceBytes = 128 << 10
    /// A moment of the keyspace keeps alive what was overwritten since. A stream ends when that may be so many bytes.
    static let maxBytesKept = 512 << 20
    /// Beyond so many at a time, each may keep only a quarter of that.
    private static let manyListings = 16

    enum Content {
        /// As Keys answers.
        case names
        case range(Wire.RangeRequest.Content)
    }

    private let call: ServerCall
    private unowned let member: Member
    private let content: Content
    private var scan: KeyScan
    /// Of those that are only counted.
    private var counted = 0
    private var keyspace: FrozenKeyspace?
    private var isPostponed = false
    /// `Keyspace.bytesWritten` at its moment.
    private var written = 0
    private var hasBegun = false
    /// Goes with the first message.
    private var header: Wire.ResponseHeader?

    init(_ call: ServerCall, of member: Member, _ content: Content, scan: KeyScan) {
        self.call = call
        self.member = member
        self.content = content
        self.scan = scan
    }

    func receive(_ result: Answer.Result, _ age: LocalAge?, _ member: isolated Member) {
        header = age?.header
        switch result.frozen {
        case .success(let keyspace):
            guard !call.isClosed else { return member.loop.letGo(of: keyspace) }
            if let refusal = keyspace.refusal(at: scan.revision) {
                member.loop.letGo(of: keyspace)
                return call.fail(refusal)
            }
            let narrow = keyspace.narrowed(to: scan)
            self.keyspace = narrow
            call.countUnsent(narrow.ownBytes)
            written = member.node.replica.bytesWritten
            member.listings[ObjectIdentifier(self)] = self
            call.onCancel = { self.member.assumeIsolated { self.release($0) } }
            call.onWritable = { self.member.assumeIsolated { self.goOn($0) } }
            goOn(member)
        case .failure(let failure):
            call.fail(failure)
        }
    }

    private func goOn(_ member: isolated Member) {
        guard keyspace != nil, !isPostponed, call.isWritable else { return }
        isPostponed = true
        guard call.hasRoom else {
            // Other answers have filled its connection.
            return call.whenRoom { [self] in
                isPostponed = false
                self.member.assumeIsolated { goOn($0) }
            }
        }
        member.postpone(for: call) { [self] in
            isPostponed = false
            self.member.assumeIsolated { member in
                sendSlice(member)
                goOn(member)
            }
        }
    }

    private func sendSlice(_ member: isolated Member) {
        guard let keyspace, !call.isClosed else { return }
        if let message = nextMessage(keyspace, member.codec) {
            call.send(message)
            hasBegun = true
        }
        guard scan.isFinished else { return }
        release(member)
        call.finish()
    }

    /// The next slice; nil when there is nothing to tell yet.
    private func nextMessage(_ keyspace: FrozenKeyspace, _ codec: Wire.Codec) -> Bytes? {
        let revision = hasBegun ? 0 : scan.revision == 0 ? keyspace.revision : scan.revision
        let header = hasBegun ? nil : header
        switch content {
        case .names:
            let keys = keyspace.keys(&scan, maxKeys: Self.sliceKeys, maxBytes: Self.sliceBytes, maxLooked: Self.sliceKeys)
            return keys.isEmpty && hasBegun ? nil : codec.encodeKeys(keys, revision: revision, header: header)
        case .range(.count):
            counted += keyspace.count(&scan, maxLooked: Self.sliceKeys)
            return scan.isFinished ? codec.encodeRange([], count: UInt64(counted), revision: revision, header: header) : nil
        case .range(let content):
            let withValues = content == .values
            let entries = keyspace.entries(
                &scan, withValues: withValues, maxKeys: Self.sliceKeys, maxBytes: Self.sliceBytes, maxLooked: Self.sliceKeys)
            guard !entries.isEmpty || !hasBegun else { return nil }
            return codec.encodeRange(entries, withValues: withValues, revision: revision, header: header)
        }
    }

    /// Ends it when its client reads too slowly for what it costs.
    func endIfCostly(_ member: isolated Member) {
        // Among many versions each change may copy a whole leaf, which has four times the bytes that a change counts.
        let most = member.options.buffer(6, atMost: Self.maxBytesKept)
        let limit = member.listings.count > Self.manyListings ? most / 4 : most
        guard member.node.replica.bytesWritten - written > limit else { return }
        release(member)
        call.fail(Status(.resourceExhausted, "\(limit >> 20) MiB were written since this listing began: go on behind the last key"))
    }

    /// A reader may have been so slow that every key has changed since: then this is the last holder of them all.
    private func release(_ member: isolated Member) {
        guard let keyspace else { return }
        self.keyspace = nil
        member.listings[ObjectIdentifier(self)] = nil
        member.loop.letGo(of: keyspace)
    }
}

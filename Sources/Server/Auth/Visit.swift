public import Base
import Consensus
import GRPC
public import Keyspace
import Replica
import TLS

/// One call over gRPC, or one request over HTTP, from the gate to its end: who asks for what, from where.
///
/// What changes in it is confined to the member's loop.
public final class Visit: @unchecked Sendable {
    public let caller: Caller
    public let clearance: Clearance
    /// HOST:PORT.
    let peer: String
    let method: Bytes
    /// The user's name; before that is known, the certificate's.
    var name: Bytes
    var quota = Quota()
    var isAdmitted = false
    /// When it was let in.
    var since = Instant.zero
    /// Whether it gets a line in the audit trail, however it ends.
    var isAudited = false
    /// Where the status of its answer does not tell.
    var outcome: String?
    /// Of a request over HTTP, as its header gave it: for a call that goes on to the leader.
    public var token: String?
    /// Of a request over HTTP that is traced.
    var trace: TraceContext?
    private var notes: [String] = []
    /// The first request that it made of the store: looked at only if there is a line to write.
    private var request: Request.Body?

    /// For whom a task of this process works. A task without one is anonymous.
    @TaskLocal public static var current: Visit?

    public init(by caller: Caller, named name: Bytes, from peer: String, to method: Bytes, _ clearance: Clearance) {
        (self.caller, self.name, self.peer, self.method, self.clearance) = (caller, name, peer, method, clearance)
    }

    convenience init(_ call: ServerCall) {
        self.init(by: call.caller, named: call.certificate?.user ?? Bytes(), from: call.peerAddress, to: call.method.bytes, call.clearance)
    }

    public var host: Substring { peer.withoutPort }

    func note(_ subject: String) { if !notes.contains(subject) { notes.append(subject) } }

    func note(_ body: Request.Body) { if request == nil, clearance == .data { request = body } }

    public func note(compactionTo revision: UInt64) { note("compact to revision \(revision)") }

    public func note(_ change: HistoryChange) {
        if let age = change.ageMs { note("keep history for \(age) ms") }
        if let bytes = change.bytes { note("keep \(bytes) bytes of history") }
    }

    /// What was asked for: keys and names, never a value. Of very many the first, writes before reads.
    func subjects(most: Int) -> [String] {
        var (writes, others, seen) = ([Right](), [Right](), Set([Right.signedIn]))
        _ = request?.allRights { right in
            guard seen.insert(right).inserted else { return true }
            if case .write = right { writes.append(right) } else { others.append(right) }
            return writes.count <= most
        }
        let all = writes + others
        return notes + all.prefix(most).map(\.description) + (all.count > most ? ["and more"] : [])
    }

    /// One request of a stream.
    func part(_ subject: String) -> Visit {
        let part = Visit(by: caller, named: name, from: peer, to: method, clearance)
        (part.isAdmitted, part.isAudited, part.notes) = (isAdmitted, isAudited, [subject])
        return part
    }

    /// Calls are kept for later ones, and must not keep a value.
    func forgetRequest() { request = nil }
}

extension ServerCall {
    var clearance: Clearance { Clearance(rawValue: policy.label) ?? .root }
    /// Nil where nothing has to be judged, counted or written down.
    var visit: Visit? { context.map { unsafeDowncast($0, to: Visit.self) } }
    var speaksEtcd: Bool { !method.bytes.hasPrefix("/swiftwater.") && !method.bytes.hasPrefix("/grpc.") }
}

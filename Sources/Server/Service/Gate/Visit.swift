public import Base
import Consensus
import GRPC
import Keyspace
import Replica
import TLS
import Wire

/// One call over gRPC, or one request over HTTP, from the gate to its end: who asks for what, from where.
///
/// Confined to the member's loop.
public final class Visit {
    public let caller: Caller
    public let clearance: Clearance
    /// See `MethodRules.rates`.
    public var isCounted = true
    /// HOST:PORT.
    let peer: String
    let method: Bytes
    /// The user's name; before that is known, the certificate's.
    var name: Bytes
    /// Its first request of the store is yet to be held against the rate limits.
    var awaitsThrottle = false
    /// The rule that its bytes count under, and since when.
    var charged: (rule: RateLimits.Rule, since: Instant)?
    /// The rules that have counted it as a request.
    var rules: [RateLimits.Rule] = []
    var isAdmitted = false

    /// Whether it gets a line in the audit trail, however it ends.
    var isAudited = false
    /// Where the status of its answer does not tell.
    var outcome: String?
    /// Of a request over HTTP, as its header gave it: for a call that goes on to the leader.
    public var token: String? { didSet { hasToken = token != nil } }
    private(set) var hasToken = false
    /// The name in the client's certificate, if that is a member's.
    private(set) var memberName: String?
    /// The user's, once one is known: see `Flow`.
    var tenant: UInt64?
    /// Of a request over HTTP that is traced.
    var trace: TraceContext?
    private var notes: [String] = []
    /// The first request that it made of the store: looked at only if there is a line to write.
    private var request: Request.Body?

    public init(by caller: Caller, named name: Bytes, from peer: String, to method: Bytes, _ clearance: Clearance) {
        (self.caller, self.name, self.peer, self.method, self.clearance) = (caller, name, peer, method, clearance)
    }

    convenience init(_ call: ServerCall) {
        self.init(by: call.caller, named: call.certificate?.user ?? Bytes(), from: call.peerAddress, to: call.method.bytes, call.clearance)
        (hasToken, memberName) = (call.hasToken, call.caller == .member ? call.certificateName : nil)
        isCounted = clearance == .data || MethodRules(path: call.path)?.rates == .counted
    }

    public var host: Substring { peer.withoutPort }
    /// As `top` shows it.
    var clientName: Bytes { name.isEmpty ? Bytes(utf8: String(host)) : name }

    public func note(_ subject: String) { if !notes.contains(subject) { notes.append(subject) } }

    func note(_ body: Request.Body) { if request == nil, clearance == .data { request = body } }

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
        part.isCounted = isCounted
        (part.isAdmitted, part.isAudited, part.notes) = (isAdmitted, isAudited, [subject])
        return part
    }

    /// One of the calls for data that this one carries.
    func gathered(_ path: Bytes) -> Visit {
        // Over HTTP, a verb precedes the path.
        let verb = method[0..<method.withUnsafeBytes { $0.firstIndex(of: UInt8(ascii: "/")) ?? 0 }]
        let visit = Visit(by: caller, named: name, from: peer, to: verb.isEmpty ? path : Bytes(joining: [verb, path]), .data)
        visit.hasToken = hasToken
        return visit
    }

    /// Calls are kept for later ones, and must not keep a value.
    func forgetRequest() { request = nil }
}

extension ServerCall {
    var clearance: Clearance { Clearance(rawValue: policy.label) ?? .root }
    /// Nil where nothing has to be judged, counted or written down.
    var visit: Visit? { context.map { unsafeDowncast($0, to: Visit.self) } }
}

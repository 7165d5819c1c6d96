public import Base
import Consensus
import GRPC
import Keyspace
import Replica
import TLS

/// One call over gRPC, or one request over HTTP, from the gate to its end: who asks for what, from where.
///
/// What changes in it is confined to the member's loop.
public final class Visit: @unchecked Sendable {
    public let caller: Caller
    let clearance: Clearance
    /// HOST:PORT.
    let peer: String
    let method: Bytes
    /// The user's name; before that is known, the certificate's.
    var name: Bytes
    var quota = Quota()
    var isAdmitted = false
    /// Whether `subjects` are wanted.
    var isAudited = false
    /// What was asked for: keys and names, never a value.
    private(set) var subjects: [String] = []

    /// For whom a task of this process works. A task without one is anonymous.
    @TaskLocal public static var current: Visit?

    private static let mostSubjects = 32

    public init(by caller: Caller, named name: Bytes, from peer: String, to method: Bytes, _ clearance: Clearance) {
        (self.caller, self.name, self.peer, self.method, self.clearance) = (caller, name, peer, method, clearance)
    }

    convenience init(_ call: ServerCall) {
        self.init(by: call.caller, named: call.certificate?.user ?? Bytes(), from: call.peerAddress, to: call.method.bytes, call.clearance)
    }

    var host: Substring { peer[..<(peer.lastIndex(of: ":") ?? peer.endIndex)] }

    func note(_ subject: @autoclosure () -> String) {
        guard isAudited, subjects.count <= Self.mostSubjects else { return }
        let subject = subjects.count == Self.mostSubjects ? "and more" : subject()
        if !subjects.contains(subject) { subjects.append(subject) }
    }

    func note(_ body: Request.Body) {
        guard isAudited, clearance == .data else { return }
        _ = body.allRights { right in
            if right != .signedIn { note("\(right)") }
            return subjects.count <= Self.mostSubjects
        }
    }
}

extension ServerCall {
    var clearance: Clearance { Clearance(rawValue: policy.label) ?? .root }
    /// Nil where nothing has to be judged, counted or written down.
    var visit: Visit? { context.map { unsafeDowncast($0, to: Visit.self) } }
    var speaksEtcd: Bool { !method.bytes.hasPrefix("/swiftwater.") && !method.bytes.hasPrefix("/grpc.") }
}

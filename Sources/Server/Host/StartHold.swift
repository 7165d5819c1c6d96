public import Base
import Consensus
import EventLoop
import GRPC
import Node
import Replica
import Wire

/// Holds the requests of etcd's clients until this member is first ready, as etcd does. Confined to the member's loop.
public final class StartHold {
    /// For a request without a deadline.
    public static let patience = Interval.seconds(60)
    /// etcd answers nothing before its first election, and clients such as RabbitMQ's give up for good on a first bad answer. So under
    /// etcd's name, `status` and `health` wait this long, or for three quarters of their deadline.
    private static let electionPatience = Interval.seconds(5)
    public static let reviewPause = Interval.milliseconds(20)

    private let server: GRPCServer
    private var timer: EventLoop.Timer?
    private var isOver = false
    /// Set once the member runs.
    var store: Store?
    var onEnd: () -> Void = {}
    private let awaitsElection: Bool

    package init(_ server: GRPCServer, awaitsElection: Bool) {
        (self.server, self.awaitsElection) = (server, awaitsElection)
        server.holdsCall = verdict
        server.whileNotReady { Self.isRetriedByText($0) ? EtcdStatus.noConnection : nil }
        timer = EventLoop.Timer(server.loop, review)
        timer?.start(after: Self.reviewPause, repeating: Self.reviewPause)
    }

    public func holds(_ need: MethodRules.Hold, age: Interval = .zero, timeout: Interval = patience) -> Bool {
        let isEarly = awaitsElection && age < min(Self.electionPatience, Interval(nanoseconds: timeout.nanoseconds / 4 * 3))
        if need == .never || need == .health && !isEarly { return false }
        guard let store, !isOver else { return !isOver }
        let cluster = store.cluster
        isOver = cluster.isReady || cluster.isRemoved || store.isStopping
        if isOver { onEnd() }
        // These end only with an operator's help, so clients are better off with an error.
        guard !isOver, !cluster.lagsByDisk else { return false }
        guard !store.engine.awaitsRootPassword else { return true }
        switch need {
        case .never: return false
        case .quorum: return true
        case .ownData: return cluster.leader != nil || cluster.configuration[cluster.memberID] == nil
        case .status, .health: return isEarly
        }
    }

    private func review() {
        _ = holds(.quorum)
        if isOver {
            server.holdsCall = nil
            timer.take()?.close()
        }
        server.reviewHeldCalls()
    }

    private func verdict(on call: ServerCall) -> HoldVerdict {
        let path = call.path
        guard [.shared, .client, .clientGRPC].contains(call.role), let need = MethodRules(path: path)?.hold,
            holds(need, age: call.age, timeout: call.givenTimeout ?? Self.patience)
        else { return .pass }
        if need == .health, call.metadata(HealthService.clusterField) != nil { return .pass }
        // These are answered in the end.
        if need == .health || need == .status && store?.engine.awaitsRootPassword == false { return .hold }
        guard call.age >= Self.patience(of: call) else { return .hold }
        if Self.isRetriedByText(path) { return .refuse(EtcdStatus.noConnection) }
        let reason = store?.cluster.whyNotReady ?? server.unknownMethod.message
        return .refuse(Status(.unavailable, call.isStranger ? "this server is not ready" : reason))
    }

    /// etcd's Go client sends its calls to every member that accepts a connection, and repeats a refused call 100 times. Short holds let it
    /// move on to a ready member, and add up to its deadline where it has no other. Other clients hear of the refusal just in time.
    private static func patience(of call: ServerCall) -> Interval {
        let timeout = (call.givenTimeout ?? patience).nanoseconds
        guard call.metadata("client-api-version") == nil else { return min(.seconds(1), Interval(nanoseconds: timeout / 50)) }
        return Interval(nanoseconds: timeout - min(timeout / 4, Interval.milliseconds(250).nanoseconds))
    }

    /// The Go client repeats a write only after `EtcdStatus.noConnection`.
    private static func isRetriedByText(_ path: String) -> Bool {
        ["KV", "Lease", "Auth", "Cluster"].contains { path.hasPrefix("/etcdserverpb.\($0)/") }
    }
}

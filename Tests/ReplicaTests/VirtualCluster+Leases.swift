import Base
import Consensus
import Keyspace
import Testing

@testable import Replica

extension VirtualCluster {
    /// With a leader, and all members at the newest feature level.
    func readyLeader() -> VirtualMember {
        _ = electLeader()
        let isReady = run { self.members.allSatisfy { $0.replica!.replica.featureLevel == .newest } }
        precondition(isReady, "the feature level has not risen")
        return leader!
    }

    /// A key with a lease of its own; when it was asked for. A `named` lease is like a lock's, and records no end.
    func set(_ key: Bytes, ttl: UInt64, named: UInt64? = nil, at number: Int) -> Instant {
        let asked = now
        let lease: KeyLease = named.map { .named(id: $0, ttlMs: ttl) } ?? .own(ttlMs: ttl)
        let command = Command.single(.setLeased(key: key, value: .data("v"), lease: lease)).encode()
        let id = ask(number, .write(command, session: 0, sequence: 0))
        #expect(answer(to: id, at: number)?.outcome?.result == .single(.set))
        return asked
    }

    func lease(of key: Bytes, at number: Int) -> UInt64 {
        let answer = answer(to: read(.get(key: key), at: number), at: number)
        if case .single(.value(_, _, _, _, let lease)) = answer?.outcome?.result { return lease }
        return 0
    }

    /// The time to live that it has now; nil without an answer.
    func keepAlive(_ lease: UInt64, at number: Int, within limit: Interval = .seconds(10)) -> UInt64? {
        let id = ask(number, .lease(.keepAlive(lease)))
        guard case .lease(let lease) = answer(to: id, at: number, within: limit)?.outcome?.result else { return nil }
        return lease.ttlMs
    }

    func has(_ key: Bytes, _ number: Int) -> Bool {
        self[number].replica!.replica.found(.single(.get(key: key))).result != .single(.value(nil, revision: 0))
    }
}

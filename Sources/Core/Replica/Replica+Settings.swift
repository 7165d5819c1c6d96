import Base
import Consensus
import Keyspace
import Storage

// The leader keeps the `StoreSettings` in the log in line with the members' flags.
extension Replica {
    /// The smallest voter's quota counts. An unreachable voter may be the smallest, so the quota does not rise without it.
    var wantedSettings: StoreSettings? {
        guard var quota = limits.quota else { return nil }
        let current = keyspace.settings.quota
        for member in raft.configuration.members where member.isVoter && member.id != id {
            quota = min(quota, greeted.first { $0.member == member.id }?.quota ?? (current > 0 ? current : .max))
        }
        // Lease ids stay below 10^14: Lua prints longer numbers rounded.
        return StoreSettings(
            quota: quota, largestValue: max(Value.largestLimit, limits.keyspace.valueSize), leaseBase: raft.cluster.rawValue % (1 << 46))
    }

    /// Compares the settings ten times a second at most. It needs no deadline: heartbeats and requests bring turns.
    mutating func proposeSettings() {
        guard raft.role == .leader, now >= checksSettingsAt, keyspace.featureLevel >= .quotas, !storage.isFull, longEntry == nil,
            raft.term(at: keyspace.appliedIndex) == raft.term
        else { return }
        checksSettingsAt = now + .milliseconds(100)
        if let settings = wantedSettings, settings != keyspace.settings { propose(settings) }
    }

    mutating func propose(_ settings: StoreSettings) {
        checksSettingsAt = now + limits.levelRetry
        input.proposals.append(Proposal(kind: .settings, caller: .member, data: settings.encode()))
    }
}

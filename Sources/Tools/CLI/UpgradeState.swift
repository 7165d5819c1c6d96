import Base
import Consensus
import Wire

/// How far an upgrade has come, judged from the members that answer.
enum UpgradeState: Equatable {
    case nothingToFinalize
    /// These members are unreachable or run an older version.
    case waiting(for: [String])
    case canBeFinalized

    init(_ statuses: [Wire.Status]) {
        let statuses = statuses.filter { !$0.isRemoved }
        let level = statuses.map(\.featureLevel).max() ?? 0
        // Lower levels rise by themselves, as in a cluster that has just formed.
        guard level >= FeatureLevel.lastAutomatic.rawValue, let target = statuses.map(\.supportedFeatureLevel).max(), target > level,
            let members = statuses.max(by: { $0.commitIndex < $1.commitIndex })?.members
        else {
            self = .nothingToFinalize
            return
        }
        let missing = members.filter { member in !statuses.contains { $0.memberID == member.id && $0.supportedFeatureLevel == target } }
        self = missing.isEmpty ? .canBeFinalized : .waiting(for: missing.map(\.name).sorted())
    }

    /// For below the table of `status`.
    var lines: [String] {
        switch self {
        case .nothingToFinalize: []
        case .waiting(let names): ["", "Upgrade in progress: waiting for \(names.joined(separator: ", ")) to run the new version."]
        case .canBeFinalized:
            ["", "The upgrade can be finalized: run `swiftwater upgrade finalize`. Members cannot be downgraded afterwards."]
        }
    }
}

/// Where a member's files are in its data directory (docs/internals/disk-format.md).
public enum DirectoryLayout: Sendable {
    /// In the directory itself.
    case flat
    /// In `member/swiftwater`, so that an operator's commands on etcd's folder apply to them.
    case nested
}

/// Chooses among the stores that a data directory may hold. The daemon and every tool go by this verdict.
public struct DirectoryContents: Sendable {
    /// Swiftwater's files in one place.
    public enum Store: Sendable, CaseIterable {
        case absent
        /// A member that has not found its cluster, and so has nothing to lose.
        case blank
        /// Part of a conversion.
        case draft
        /// All of a conversion, which the guard commits.
        case finishedDraft
        case member
    }

    /// The files where etcd would look for them.
    public enum EtcdFiles: Sendable, CaseIterable {
        case absent
        case databaseOnly
        case unconverted
        /// Unchanged since they were converted to the flat layout.
        case converted
    }

    public enum Guard: Sendable, CaseIterable {
        case absent
        case present
        /// The flat store has recorded this guard.
        case recorded
        /// The flat store has recorded a guard that is gone, or was replaced by a copy.
        case lost
    }

    public enum Refusal: Sendable {
        case twoStores, etcdBesideStore, guardLost, storeLost, sourceLost, logLost
    }

    public enum Verdict: Sendable, Equatable {
        case empty
        case open(DirectoryLayout)
        case convert
        case refuse(Refusal)
    }

    public var flat: Store
    public var nested: Store
    public var etcd: EtcdFiles
    public var guardState: Guard

    public init(flat: Store, nested: Store, etcd: EtcdFiles, guardState: Guard) {
        (self.flat, self.nested, self.etcd, self.guardState) = (flat, nested, etcd, guardState)
    }

    public var hasGuard: Bool { guardState == .present || guardState == .recorded }
    private var hasEtcdLog: Bool { etcd == .unconverted || etcd == .converted }

    public var verdict: Verdict {
        let isCommitted = nested == .finishedDraft && hasGuard
        if flat == .member { return nested == .member || isCommitted ? .refuse(.twoStores) : flatVerdict }
        if isCommitted { return .open(.nested) }
        if nested == .member { return hasEtcdLog ? .refuse(.etcdBesideStore) : hasGuard ? .open(.nested) : .refuse(.guardLost) }
        if hasGuard { return nested == .blank && !hasEtcdLog ? .open(.nested) : .refuse(.storeLost) }
        // Converting again would bring back a member that has forgotten its votes, and the writes that it acknowledged.
        if etcd == .converted { return .refuse(.storeLost) }
        if etcd == .unconverted { return .convert }
        if [flat, nested].contains(where: { $0 == .draft || $0 == .finishedDraft }) { return .refuse(.sourceLost) }
        if etcd == .databaseOnly { return .refuse(.logLost) }
        return flat == .blank ? .open(.flat) : nested == .blank ? .open(.nested) : .empty
    }

    private var flatVerdict: Verdict {
        switch guardState {
        case .absent: etcd == .unconverted ? .refuse(.etcdBesideStore) : .open(.flat)
        // A crash interrupted the finalizing, so etcd's log may have yet to move.
        case .present: .open(.flat)
        case .recorded: hasEtcdLog ? .refuse(.etcdBesideStore) : .open(.flat)
        case .lost: .refuse(hasEtcdLog ? .etcdBesideStore : .guardLost)
        }
    }
}

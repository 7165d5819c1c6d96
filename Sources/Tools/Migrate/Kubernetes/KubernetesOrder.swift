import Base

/// The order in which a namespace's objects are written.
///
/// The garbage collector deletes an object whose owner is missing. Encrypted objects name none, so the order of creation counts too.
/// Claims come first, before a controller makes empty ones. The namespace comes last: until then no controller can create anything.
/// But one that is being deleted comes before all else, so that its controller stops.
///
/// Order alone is not enough, since the collector watches each resource separately. If it sees a pod before the pod's ReplicaSet, it
/// examines the ReplicaSet, remembers that the Deployment was deleted, and deletes both (`absentOwnerCache` in Kubernetes'
/// pkg/controller/garbagecollector). So the dependents of a returning object that has an owner itself belong to a later wave.
struct KubernetesOrder {
    private let changes: [RevertPlan.Change]
    /// For each change, the indices of its owners' changes.
    private let owners: [[Int]]
    private let layout: KubernetesLayout
    private let namespaceKey: Bytes?

    init(of all: [RevertPlan.Change], _ layout: KubernetesLayout, namespaceKey: Bytes?) {
        let changes = all.filter { $0.key.hasPrefix(layout.root) }
        let places = Dictionary(changes.indices.compactMap { place in changes[place].pastObject.map { ($0.uid, place) } }) { $1 }
        owners = changes.map { ($0.pastObject?.owners ?? []).compactMap { places[$0] } }
        (self.changes, self.layout, self.namespaceKey) = (changes, layout, namespaceKey)
    }

    /// The changes in order, each with its wave.
    func sorted() -> [RevertPlan.Change] {
        let waves = waves()
        let ranks: [(Int, Int, Int, UInt64)] = zip(changes, waves).map { change, wave in
            (change.key != namespaceKey ? 0 : change.mayEndDeletion ? -1 : 1, wave, layout.isClaim(change.key) ? 0 : 1, change.created)
        }
        var (ordered, seen) = ([RevertPlan.Change](), Set<Int>())
        func add(_ place: Int, to wave: Int) {
            guard seen.insert(place).inserted else { return }
            for owner in owners[place] { add(owner, to: wave) }
            var change = changes[place]
            change.wave = wave
            ordered.append(change)
        }
        for place in changes.indices.sorted(by: { ranks[$0] < ranks[$1] }) { add(place, to: waves[place]) }
        return ordered
    }

    private func waves() -> [Int] {
        let isNamespaceGone = changes.contains { $0.key == namespaceKey && $0.kind == .restore }
        var known = [Int?](repeating: nil, count: changes.count)
        func wave(of place: Int) -> Int {
            if let wave = known[place] { return wave }
            // Owners may form a cycle.
            known[place] = 0
            // The collector already knows an object that exists, and a claim cannot wait while a controller could make an empty one.
            guard changes[place].kind != .overwrite, isNamespaceGone || !layout.isClaim(changes[place].key) else { return 0 }
            let own = owners[place].map { wave(of: $0) + (isReturningDependent(changes[$0]) ? 1 : 0) }.max() ?? 0
            known[place] = own
            return own
        }
        return changes.indices.map(wave)
    }

    private func isReturningDependent(_ change: RevertPlan.Change) -> Bool {
        change.kind != .overwrite && change.pastObject?.references.isEmpty == false
    }
}

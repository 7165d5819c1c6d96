import Base
import Console
import Keyspace

/// The rules for reverting Kubernetes' objects (docs/operate/archive.md).
///
/// An object under another UID is never overwritten: controllers would see no deletion, and keep the dependents of both.
struct KubernetesRevert: Sendable {
    /// Why a key is left alone.
    enum Reason: String, CaseIterable, Sendable {
        case recreated
        case claim = "volume_claims"
        case ownsClaim = "owns_volume_claim"
        case ownerLeft = "owner_left_alone"
        case createdSince = "created_since"

        var heading: String {
            switch self {
            case .recreated: "created again under another UID, left alone (--replace-recreated deletes and restores them)"
            case .claim: "of existing volume claims, left alone"
            case .ownsClaim: "whose deletion would delete a volume claim, left alone"
            case .ownerLeft: "whose owner does not return, left alone"
            case .createdSince: "created since, left alone"
            }
        }
    }

    let layout: KubernetesLayout
    let namespace: String?
    let replacesRecreated: Bool

    var namespaceKey: Bytes? { namespace.map { layout.key("namespaces/\($0)") } }

    /// Whether an object that appears during the revert may be deleted.
    func mayReplace(_ present: KeyEntry, with change: RevertPlan.Change) -> Bool {
        guard let past = change.pastObject, let object = KubernetesObject(present.value), object.uid != past.uid else { return false }
        return layout.isRegenerated(object, at: present.key)
    }

    /// Takes out the changes that must not be made. For a namespace, it puts the others in the order in which to write them.
    func review(_ changes: inout [RevertPlan.Change]) -> [(key: Bytes, reason: Reason)] {
        let claimOwners = ownersOfClaims(changes)
        var (left, absent, kept) = ([(key: Bytes, reason: Reason)](), Set<Bytes>(), [RevertPlan.Change]())
        for change in ownersFirst(changes) {
            let lacksOwner = change.pastObject.map { !$0.owners.isEmpty && absent.isSuperset(of: $0.owners) } ?? false
            guard let reason = reason(toLeave: change, claimOwners) ?? (lacksOwner ? .ownerLeft : nil) else {
                kept.append(change)
                continue
            }
            left.append((change.key, reason))
            if change.kind != .overwrite, let uid = change.pastObject?.uid { absent.insert(uid) }
        }
        let leftKeys = Set(left.map(\.key))
        changes = namespace == nil ? changes.filter { !leftKeys.contains($0.key) } : kept
        return left.sorted { $0.key < $1.key }
    }

    private func reason(toLeave change: RevertPlan.Change, _ claimOwners: Set<Bytes>) -> Reason? {
        if layout.isClaim(change.key), change.kind == .replace || namespace != nil && change.kind != .restore { return .claim }
        if change.kind == .delete, namespace != nil { return .createdSince }
        guard change.kind == .replace else { return nil }
        if let uid = change.presentObject?.uid, claimOwners.contains(uid) { return .ownsClaim }
        return replacesRecreated || layout.isRegenerated(change.presentObject, at: change.key) ? nil : .recreated
    }

    /// The garbage collector would delete a claim with its owner, or with that owner's.
    private func ownersOfClaims(_ changes: [RevertPlan.Change]) -> Set<Bytes> {
        let owners = Dictionary(changes.compactMap { $0.presentObject.map { ($0.uid, $0.owners) } }) { $1 }
        var (found, next) = (
            Set<Bytes>(), changes.flatMap { change in change.presentObject.flatMap { layout.isClaim(change.key) ? $0.owners : nil } ?? [] }
        )
        while let uid = next.popLast() { if found.insert(uid).inserted { next += owners[uid] ?? [] } }
        return found
    }

    /// The garbage collector deletes an object whose owner is missing. Encrypted objects name none, so the order of creation counts too.
    /// Claims come first, before a controller makes empty ones. The namespace comes last: until then no controller can create anything.
    private func ownersFirst(_ changes: [RevertPlan.Change]) -> [RevertPlan.Change] {
        let changes = changes.filter { $0.key.hasPrefix(layout.root) }
        let places = Dictionary(changes.indices.compactMap { place in changes[place].pastObject.map { ($0.uid, place) } }) { $1 }
        let ranks = changes.map { (layout.isClaim($0.key) ? 0 : $0.key == namespaceKey ? 2 : 1, $0.created) }
        var (ordered, seen) = ([RevertPlan.Change](), Set<Int>())
        func add(_ place: Int) {
            guard seen.insert(place).inserted else { return }
            for owner in changes[place].pastObject?.owners ?? [] { places[owner].map(add) }
            ordered.append(changes[place])
        }
        for place in changes.indices.sorted(by: { ranks[$0] < ranks[$1] }) { add(place) }
        return ordered
    }

    /// Kubernetes would delete the objects again.
    func check(_ past: PastKeys, _ plan: RevertPlan) throws(Failure) {
        guard let namespace, let key = namespaceKey else { return }
        guard let then = past.entries.first(where: { $0.key == key }) else {
            throw Failure(
                "namespace \(namespace) did not exist at revision \(past.revision): there is no key \(Quoting.word(key))",
                hint: "give --to a time before its deletion, and --kubernetes-prefix if kube-apiserver has an --etcd-prefix")
        }
        guard KubernetesObject(then.value)?.isBeingDeleted != true else {
            throw Failure(
                "namespace \(namespace) was already being deleted at revision \(past.revision)", hint: "give --to an earlier time")
        }
        guard plan.changes.first(where: { $0.key == key })?.presentObject?.isBeingDeleted != true else {
            throw Failure(
                "Kubernetes is still deleting namespace \(namespace)",
                hint: "wait until it is gone. If a finalizer blocks that, first revert --exact \(Quoting.word(key))")
        }
    }

    /// What cannot come back.
    func warnings(_ plan: RevertPlan) -> [String] {
        guard namespace != nil else { return [] }
        let restored = plan.changes.filter { $0.kind != .overwrite }.map(\.key)
        var lines = ["not restored: the contents of volumes, events, cluster-scoped objects, and anything outside Kubernetes"]
        if restored.contains(where: layout.isClaim) {
            lines.append(
                "a volume claim binds again only if its volume was retained; otherwise it is Lost, and needs a backup of the volume")
        }
        if restored.contains(where: { $0.hasPrefix(layout.key("services/specs/")) }) {
            lines.append("services return with their addresses and node ports: check that no other service has taken them")
        }
        return lines
    }
}

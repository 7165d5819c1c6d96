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
        case ownerGone = "owner_gone"
        case addressTaken = "address_taken"
        case doomedClaim = "volume_claims_being_deleted"
        case wasBeingDeleted = "was_being_deleted"

        var heading: String {
            switch self {
            case .recreated: "created again under another UID, left alone (--replace-recreated deletes and restores them)"
            case .claim: "of existing volume claims, left alone"
            case .ownsClaim: "whose deletion would delete a volume claim, left alone"
            case .ownerLeft: "whose owner does not return, left alone"
            case .createdSince: "created since, left alone"
            case .ownerGone: "that the garbage collector would delete again, left alone"
            case .addressTaken: "of services whose address or node port is taken, left alone"
            case .doomedClaim: "of volume claims that stay marked for deletion"
            case .wasBeingDeleted: "already marked for deletion at that time, left alone"
            }
        }

        /// Nil if the revert is complete without such keys.
        var failure: (what: String, hint: String)? {
            switch self {
            case .recreated: ("with another UID left alone", "to replace such objects, add --replace-recreated")
            case .ownerGone: ("without an owner left alone", "first bring the owner back, with revert --exact and its key")
            case .addressTaken:
                ("with a taken address left alone", "give the other service a new address and revert again, or create this one anew")
            case .doomedClaim: ("of volume claims not saved", KubernetesRevert.retainAdvice)
            case .claim, .ownsClaim, .ownerLeft, .createdSince, .wasBeingDeleted: nil
            }
        }
    }

    typealias LeftAlone = (key: Bytes, reason: Reason, obstacle: String?)

    private static let retainAdvice = "to keep the volumes, set persistentVolumeReclaimPolicy to Retain on their PersistentVolumes now"

    let layout: KubernetesLayout
    let namespace: String?
    let replacesRecreated: Bool

    var namespaceKey: Bytes? { namespace.map { layout.key("namespaces/\($0)") } }

    /// Whether an object that appears during the revert may be deleted.
    func mayReplace(_ present: KeyEntry, with change: RevertPlan.Change) -> Bool {
        guard let past = change.pastObject, let object = KubernetesObject(present.value), object.uid != past.uid else { return false }
        return layout.isRegenerated(object, at: present.key)
    }

    /// A deletion that is under way keeps changing its objects. That is no reason to leave them to it.
    func isStillBeingDeleted(_ present: KeyEntry?, _ change: RevertPlan.Change) -> Bool {
        let object = KubernetesObject(present?.value)
        return change.endsDeletion && (present == nil || object?.isBeingDeleted == true && object?.uid == change.pastObject?.uid)
    }

    /// Takes out the changes that must not be made. For a namespace, it puts the others in the order in which to write them.
    func review(_ changes: inout [RevertPlan.Change], _ survey: KubernetesSurvey) -> [LeftAlone] {
        let (ordered, claimOwners) = (KubernetesOrder(of: changes, layout, namespaceKey: namespaceKey).sorted(), ownersOfClaims(changes))
        var (left, written) = ([LeftAlone](), Set(ordered.map(\.key)))
        // A service that is left alone keeps its current address, which may be another's old one.
        while true {
            let count = written.count
            left = obstacles(to: ordered, writing: written, claimOwners, survey)
            written.subtract(left.map(\.key))
            if written.count == count { break }
        }
        let leftKeys = Set(left.map(\.key))
        changes = (namespace == nil ? changes : ordered).filter { !leftKeys.contains($0.key) }
        return left.sorted { $0.key < $1.key }
    }

    private func obstacles(
        to ordered: [RevertPlan.Change], writing written: Set<Bytes>, _ claimOwners: Set<Bytes>, _ survey: KubernetesSurvey
    ) -> [LeftAlone] {
        var absent = Set(survey.goneOwners.keys)
        func obstacle(to change: RevertPlan.Change) -> (Reason, String?)? {
            if let reason = reason(toLeave: change, claimOwners) { return (reason, nil) }
            if let owners = change.pastObject?.owners, !owners.isEmpty, absent.isSuperset(of: owners) {
                return owners.compactMap { survey.goneOwners[$0] }.first.map { (.ownerGone, "its owner, \($0), is gone") } ?? (
                    .ownerLeft, nil
                )
            }
            guard change.key.hasPrefix(layout.services) else { return nil }
            for address in KubernetesObject.addresses(ofService: change.value) ?? [] {
                guard let holder = survey.holders[address]?.first(where: { $0 != change.key && !written.contains($0) }) else { continue }
                return (.addressTaken, "\(Quoting.word(holder)) has \(address)")
            }
            return nil
        }
        return ordered.compactMap { change in
            guard let (reason, text) = obstacle(to: change) else { return nil }
            let isGoing = change.presentObject?.isBeingDeleted == true
            if change.kind != .overwrite || isGoing, let uid = change.pastObject?.uid { absent.insert(uid) }
            return (change.key, isGoing && layout.isClaim(change.key) ? .doomedClaim : reason, text)
        }
    }

    private func reason(toLeave change: RevertPlan.Change, _ claimOwners: Set<Bytes>) -> Reason? {
        if namespace != nil, change.pastObject?.isBeingDeleted == true { return .wasBeingDeleted }
        if layout.isClaim(change.key), change.kind == .replace || namespace != nil && change.kind != .restore && !change.mayEndDeletion {
            return .claim
        }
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

    /// Kubernetes would delete the objects again.
    /// `current`: the namespace, if it has changed.
    func check(_ past: PastKeys, _ plan: RevertPlan, current: KubernetesObject?) throws(ToolError) {
        guard let namespace, let key = namespaceKey else { return }
        guard let then = past.entries.first(where: { $0.key == key }) else {
            throw ToolError(
                "namespace \(namespace) did not exist at revision \(past.revision): there is no key \(Quoting.word(key))",
                hint: "give --to a time before its deletion, and --kubernetes-prefix if kube-apiserver has an --etcd-prefix")
        }
        guard KubernetesObject(then.value)?.isBeingDeleted != true else {
            throw ToolError(
                "namespace \(namespace) was already being deleted at revision \(past.revision)", hint: "give --to an earlier time")
        }
        if let left = plan.leftAlone.first(where: { $0.key == key }), left.reason == .ownerGone {
            throw ToolError(
                "the garbage collector would delete namespace \(namespace) again: \(left.obstacle ?? "")",
                hint: [
                    left.reason.failure?.hint,
                    plan.changes.contains { layout.isClaim($0.key) && $0.endsDeletion } ? Self.retainAdvice : nil,
                ].compactMap { $0 }.joined(separator: "\n"))
        }
        if let current, current.isBeingDeleted, current.uid != KubernetesObject(then.value)?.uid {
            throw ToolError(
                "Kubernetes is still deleting a newer namespace \(namespace), and would delete the restored objects with it",
                hint: "to save the newer one and its volumes, give --to a time at which it existed")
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
        if plan.changes.contains(where: { $0.endsDeletion && $0.key.hasPrefix(layout.key("pods/")) }) {
            lines.append("a pod that has begun to stop does not resume: delete it, so that its controller replaces it")
        }
        return lines
    }
}

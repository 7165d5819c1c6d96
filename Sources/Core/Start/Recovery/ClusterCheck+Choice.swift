import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// Whether the recovery choice in the settings still fits. It may be left over, or be meant for another member.
extension ClusterCheck {
    enum RebuildOutlook {
        case cancel(because: String)
        case wait(String?)
        case proceed(Remedy.Rebuild)
    }

    /// The code was made for this member, and for its data as it is now.
    var isAskedToRebuild: Bool {
        !hasPassed && settings.choice.code?.hasPrefix(Remedy.Rebuild.prefix(for: own.id, of: cluster, endingAt: own.copy.end)) == true
    }

    var rebuildOutlook: RebuildOutlook {
        if let led = fellows.first(where: \.isLed) ?? ledSuccessor { return .cancel(because: "\(led.name) has a leader") }
        let attendance = attendance
        if attendance.canElect { return .cancel(because: "a quorum of the cluster answers") }
        guard hasAskedEnough, roster.haveExpectedCallsEnded else { return .wait(nil) }
        let pause = pause
        if case .busy(let names) = pause { return .wait("the rebuild waits for \(names.joined(separator: ", ")) to read its data") }
        let offer = pause == nil ? rebuilds.first { $0.code == settings.choice.code } : nil
        let awaited = attendance.silent + (settings.archive != nil && !isArchiveReadable ? ["the archive"] : [])
        if now < beganAt + limits.rebuildPatience, !awaited.isEmpty || offer == nil {
            let text = "the rebuild waits up to \(limits.rebuildPatience.milliseconds / 1_000) s for \(awaited.joined(separator: ", "))"
            return .wait(awaited.isEmpty ? nil : "\(text). To prevent it, start a quorum, or stop this member")
        }
        return offer.map(RebuildOutlook.proceed)
            ?? .cancel(because: "the members or copies within reach have changed since the code was offered")
    }

    /// A held member's log never grows. Once the other cluster has been seen working, a change of the hold makes the code stale instead.
    mutating func outdateRebuildCode() {
        guard let hold = record.hold, ledRival != nil, hold.cause != .superseded || hold.forkMs > 0 else { return }
        record.hold = Hold(cause: hold.cause, rival: hold.rival, forkMs: hold.forkMs + 1)
    }

    /// The first configuration of the cluster that this member rebuilds.
    var configurationAlone: Configuration {
        var member = own.configuration[own.id] ?? Configuration.Member(id: own.id, name: own.name, address: own.hello.address)
        if member.address != own.hello.address { member.peerURLs = [] }
        member.name = own.name
        member.address = own.hello.address
        member.standing = .voter
        return Configuration(members: [member])
    }

    var role: HelloFeatures.Role? {
        own.configuration[own.id].map { HelloFeatures.Role(isLearner: $0.standing == .learner, priority: $0.priority) }
    }

    /// Where this member goes, once the cluster that its follow code names has a leader and room for it.
    var destination: Destination? {
        guard let code = settings.followCode else { return nil }
        let witness: PeerAnswer?
        if code.cluster == cluster {
            witness = fellows.first { $0.isLed && record.hold?.cause == .diverged && joining($0).code == code }
        } else {
            witness = rivalsOfOwner.first {
                $0.isLed && $0.hello.continues(code.cluster) && (code.replaces(cluster) || isLeftBehind(by: $0))
            }
        }
        guard let witness, !joining(witness).namesakes.contains(own.name) else { return nil }
        return Destination(cluster: witness.cluster, endpoint: witness.endpoint, role: role)
    }

    /// One code also serves the members that have missed an earlier recovery, or whose cluster is newer than a restored backup.
    private func isLeftBehind(by witness: PeerAnswer) -> Bool {
        guard let forkMs = chosenForkMs(of: witness) else { return false }
        return !hasOutlived(forkMs: forkMs) && !own.isLed && !fellows.contains(where: \.isLed)
    }

    /// When the witness's cluster took this one's place, if the follow code leads there.
    func chosenForkMs(of witness: PeerAnswer) -> UInt64? {
        guard let chosen = settings.followCode?.cluster, let lineage = witness.record?.lineage, lineage.beganMs > 0 else { return nil }
        guard witness.hello.continues(chosen), chosen != cluster, record.lineage.forkMs(from: chosen) == nil else { return nil }
        return lineage.forkMs(from: cluster) ?? (witness.cluster == chosen ? lineage.beganMs : nil)
    }
}

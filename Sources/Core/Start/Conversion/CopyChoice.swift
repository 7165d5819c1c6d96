@_spi(Sabotage) public import Base
public import Consensus

/// Chooses which copy of a stopped etcd cluster is converted. The other members download the result.
///
/// A log that is at least as up-to-date as those of its voters has every committed entry (dissertation 3.6.1). A majority would show
/// that too, but two members could then find different majorities, and a silent voter might still run etcd. The choice depends only on
/// files that do not change, so no vote needs to be stored, and a restart at any point comes to the same result.
public struct CopyChoice: Sendable {
    public enum Decision: Sendable, Equatable {
        case waitForAnswers(from: [MemberID])
        /// Another member's copy is to be converted.
        case waitForConversion
        case convert(ConversionOrigin)
        case download(from: MemberID, ConversionOrigin)
        /// etcd wrote to this copy after that member's data was converted.
        case refuseNewer(than: MemberID)
        /// A majority was restored from a snapshot, and this member was not.
        case refuseUnrestored
    }

    private let own: EtcdCopy
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init(own: EtcdCopy) { self.own = own }

    /// Whether `RestoreChoice` decides instead. A restored copy is what the operator asked for, so it never gives way to a peer's.
    public var isRestored: Bool { own.stage != .used && sabotage != .restoredCopyDropped }

    /// `answers` come from one round of questions to all known peers.
    public func decide(_ answers: [(member: MemberID, claim: ConversionClaim.State)]) -> Decision {
        var copies = [own]
        for (member, claim) in answers {
            switch claim {
            case .converted(let origin):
                let isNewer = own.committed > origin.end.index || own.end > origin.end && origin.compared.contains(own.member)
                return isNewer ? .refuseNewer(than: member) : .download(from: member, origin)
            case .holds(let copy):
                if !copies.contains(where: { $0.member == copy.member }) { copies.append(copy) }
            }
        }
        let voters = copies.filter { own.awaited.contains($0.member) }
        if 2 * voters.count(where: { $0.stage != .used }) > own.voterCount { return .refuseUnrestored }
        let missing = own.awaited.filter { id in !voters.contains { $0.member == id } }
        guard missing.isEmpty || sabotage == .conversionByMajority && 2 * voters.count > own.voterCount else {
            return .waitForAnswers(from: missing)
        }
        guard isUnbeaten(own, among: copies) else { return .waitForConversion }
        // During a membership change, a voter with a shorter log may not wait for this one. Its copy is complete too, and takes priority.
        // So does the copy to which such a voter gives way, even if this member does not know it as a voter.
        let rivals = copies.filter { other in isAhead(own, of: other) && voters.contains { $0.awaited.contains(other.member) } }
        guard !rivals.contains(where: { isUnbeaten($0, among: copies) }) else { return .waitForConversion }
        return .convert(ConversionOrigin(end: own.end, compared: voters.filter { $0.end <= own.end }.map(\.member)))
    }

    private func isUnbeaten(_ copy: EtcdCopy, among copies: [EtcdCopy]) -> Bool {
        guard copy.isVoter, copy.stage == .used, copies.allSatisfy({ $0.committed <= copy.end.index }) else { return false }
        let ahead = copies.filter { copy.awaited.contains($0.member) && isAhead($0, of: copy) }
        // A leader that removed itself never converts. It may be passed over if the rest overlaps every majority.
        guard ahead.allSatisfy({ !$0.isVoter && $0.end.term <= copy.end.term }) else { return false }
        return 2 * (copy.awaited.count - ahead.count { $0.end > copy.end }) >= copy.voterCount
    }

    private func isAhead(_ a: EtcdCopy, of b: EtcdCopy) -> Bool {
        if sabotage == .longestCopyConverted { return (a.end.index, a.member) > (b.end.index, b.member) }
        return (a.end, a.committed, a.member) > (b.end, b.committed, b.member)
    }
}

import Base
import Client
import Health
import Wire

/// Chooses which of the members' remedies to show. The dashboard's remedy.js has the same rules.
enum Remedies {
    private typealias Offer = (member: String, advice: Advice)

    static func chosen(among reports: [MemberReport]) -> [Advice] {
        let offers: [Offer] = reports.compactMap { report in report.advice.map { (report.label, $0) } }
        let follows = offers.flatMap(\.advice.followCodes)
        let led = reports.compactMap(\.status).filter(\.hasLeader).map(\.clusterID)
        // A member that is cut off does not know that its cluster works, or has been replaced.
        let current = offers.filter { _, advice in
            let isSettled = led.contains(advice.cluster) || follows.contains { $0.replaces(advice.cluster) }
            return !isSettled || !advice.followCodes.isEmpty
        }
        let candidates = current.map { disagreement(about: $0.advice, among: current) ?? $0.advice }
        var chosen: [Advice] = []
        for advice in candidates.sorted(by: { $0.codeSet.count > $1.codeSet.count }) {
            let isCovered =
                advice.codes.isEmpty
                ? chosen.contains { $0.cluster == advice.cluster }
                : chosen.contains { $0.codeSet.isSuperset(of: advice.codes) }
            let hasBetter = advice.codes.isEmpty && candidates.contains { $0.cluster == advice.cluster && !$0.codes.isEmpty }
            if !isCovered, !hasBetter { chosen.append(advice) }
        }
        return chosen
    }

    /// Members that reach each other agree on the best copy. Otherwise any of their codes might give up a better one.
    private static func disagreement(about advice: Advice, among offers: [Offer]) -> Advice? {
        let rebuilds = offers.filter { $0.advice.cluster == advice.cluster && !$0.advice.rebuildCodes.isEmpty }
        let all = Set(rebuilds.flatMap(\.advice.rebuildCodes))
        let onlyFollows = advice.rebuildCodes.isEmpty && !advice.codes.isEmpty
        guard !all.isEmpty, !onlyFollows, !rebuilds.contains(where: { $0.advice.rebuildCodes == all }) else { return nil }
        return Advice(
            for: advice.cluster,
            "\(rebuilds.map(\.member).listed) offer different rebuilds, so they do not all reach each other. Repair the network between "
                + "them, and ask again.")
    }
}

extension Advice {
    fileprivate var codeSet: Set<String> { Set(codes) }
    fileprivate var followCodes: [FollowCode] { codes.compactMap { FollowCode($0) } }
    fileprivate var rebuildCodes: Set<String> { codeSet.filter { $0.hasPrefix("rebuild-") } }
}

extension Wire.Status {
    var hasLeader: Bool { !leader.isEmpty && !isRemoved }
}

extension MemberReport {
    var label: String { name.isEmpty ? "\(endpoint)" : name }

    /// Why it gave no status, or why its start does not let it serve. Empty otherwise.
    var cause: String { Advice.split(message).cause }

    fileprivate var advice: Advice? { status.flatMap { Advice.split($0.remedy).advice } ?? Advice.split(message).advice }

    private var message: String {
        switch answer {
        case .success(let status): status.obstacle
        case .failure(let error): error.brief
        }
    }
}

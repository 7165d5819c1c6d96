public import Base

/// What to show of all members' answers. `status` and `health` make one, and a member makes one for the dashboard.
///
/// An observer knows more than any one member: who answers it, and what the others offer. No rule here reads a text.
public struct Assessment: Sendable {
    /// What a running member has told the observer.
    public struct Answer: Sendable {
        public var name: String
        /// 0 if it gave no status, or has no cluster yet.
        public var cluster: ClusterID = 0
        public var term: Term = 0
        public var hasLeader = false
        public var health: ClusterHealth?
        public var diagnosis: Diagnosis?
        /// It is of another cluster, and answers at an address that the observer has only learned from the list of members.
        public var isStranger = false

        public init(name: String) { self.name = name }
    }

    public struct Remedy: Equatable, Sendable {
        public let cluster: ClusterID
        /// The values for `--recovery-choice` that it offers.
        public let codes: [String]
        /// For JSON, which gives the cluster apart.
        public let text: String
        /// As it is shown.
        public let paragraph: String
    }

    /// Nil if no member gave one.
    public private(set) var verdict: ClusterHealth?
    /// The member whose verdict it is. Nil if only the observer sees both of two clusters.
    public private(set) var judge: String?
    public let remedies: [Remedy]
    /// Two clusters may serve the same clients.
    public let hasRival: Bool

    public init(_ all: [Answer]) {
        let named = all.filter { !$0.isStranger }
        let answers = named + all.filter { stranger in stranger.isStranger && stranger.isUnnoticedSuccessor(of: named) }
        remedies = Self.remedies(among: answers)
        let best = Self.bestInformed(named)
        verdict = best?.health
        judge = best?.name

        let serving = answers.filter { $0.cluster != 0 && $0.diagnosis?.cause != .held }
        let other = serving.first { $0.cluster != serving[0].cluster }
        let isReported = named.contains { $0.health != nil && $0.rivals.contains { !$0.isHeld } }
        hasRival = isReported || other != nil
        if let other, !isReported {
            let own = serving[0]
            let isDown = [own, other].contains { side in
                Self.bestInformed(named.filter { $0.cluster == side.cluster })?.health?.level == .down
            }
            let reason = "\(own.name) belongs to cluster \(own.cluster), but \(other.name) belongs to the rival cluster \(other.cluster)"
            verdict = .rival(reason, isDown: isDown)
            judge = nil
        }
        guard var shown = verdict else { return }
        let isDown = shown.level == .down
        shown.steps = shown.steps.flatMap { corrected($0, isDown: isDown, by: named) }
        verdict = shown
    }

    private static func bestInformed(_ answers: [Answer]) -> Answer? {
        answers.filter { $0.health != nil }.max { ($0.health?.priority ?? 0, $0.term) < ($1.health?.priority ?? 0, $1.term) }
    }

    // MARK: The verdict's steps

    /// Leaves out what would compete with a remedy, and does not advise starting a member that answers.
    private func corrected(_ step: Diagnosis.Step, isDown: Bool, by answers: [Answer]) -> [Diagnosis.Step] {
        switch step.kind {
        case .rebuild:
            // The members whose addresses lead elsewhere may well be running.
            let isMisdirected = !hasRival && answers.contains { $0.diagnosis?.cause == .misdirected }
            return remedies.isEmpty && !isMisdirected ? [step] : []
        case .start:
            let running = Set(answers.map(\.name))
            let stopped = step.members.filter { !running.contains($0) }
            let cutOff = step.members.filter(running.contains)
            var steps: [Diagnosis.Step] = []
            // A cluster that works still needs its stopped members.
            if !stopped.isEmpty, remedies.isEmpty || !isDown { steps.append(MemberProblem.unreachable.step(for: stopped)) }
            guard !cutOff.isEmpty else { return steps }
            let fact = cutOff.count == 1 ? "runs, but the others cannot connect to it" : "run, but the others cannot connect to them"
            return steps + [.init(.other, members: cutOff, text: "\(cutOff.listed) \(fact): check the network and the certificates.")]
        default: return [step]
        }
    }

    // MARK: Remedies

    private static func remedies(among answers: [Answer]) -> [Remedy] {
        let offers = answers.compactMap(Offer.init)
        let current = offers.filter { offer in
            // A member that is cut off does not know that its cluster works, or has been replaced.
            let isLed = answers.contains { $0.hasLeader && $0.cluster == offer.cluster }
            let isSettled = isLed || offers.contains { $0.supersedes(offer) }
            return !isSettled || offer.has(.follow) || offer.has(.promote)
        }
        let candidates = current.map { disagreement(about: $0, among: current) ?? $0 }
        var chosen: [Offer] = []
        for offer in candidates.sorted(by: { $0.rank > $1.rank }) where !chosen.contains(where: { $0.covers(offer) }) {
            let hasBetter = offer.codes.isEmpty && candidates.contains { $0.cluster == offer.cluster && !$0.codes.isEmpty }
            if !hasBetter || offer.has(.promote) { chosen.append(offer) }
        }
        return chosen.map(\.remedy)
    }

    /// Members that reach each other agree on the best copy. Otherwise any of their codes might give up a better one.
    private static func disagreement(about offer: Offer, among offers: [Offer]) -> Offer? {
        let rebuilds = offers.filter { $0.cluster == offer.cluster && !$0.rebuildCodes.isEmpty }
        let all = Set(rebuilds.flatMap(\.rebuildCodes))
        let onlyFollows = offer.rebuildCodes.isEmpty && !offer.codes.isEmpty
        guard !all.isEmpty, !onlyFollows, !rebuilds.contains(where: { $0.rebuildCodes == all }) else { return nil }
        let names = rebuilds.map(\.member)
        let text =
            "\(names.listed) offer different rebuilds, so they do not all reach each other. Repair the network between them, and ask again."
        var replaced = offer
        replaced.diagnosis.steps = [.init(.wait, members: names, text: text)]
        return replaced
    }
}

extension Assessment.Answer {
    fileprivate var rivals: [Diagnosis.Rival] { diagnosis?.rivals ?? [] }

    /// Clusters that reach each other judge for themselves whether they are related. An unrelated cluster says nothing about this one.
    fileprivate func isUnnoticedSuccessor(of members: [Self]) -> Bool {
        guard let diagnosis, !members.contains(where: { $0.rivals.contains { $0.cluster == cluster } }) else { return false }
        let replaced = members.map(\.cluster).filter { own in own != 0 && !rivals.contains { $0.cluster == own } }
        return diagnosis.steps.contains { $0.kind == .follow && replaced.contains($0.replaced) }
    }
}

/// One member's remedy.
private struct Offer {
    let member: String
    var diagnosis: Diagnosis

    init?(_ answer: Assessment.Answer) {
        guard let diagnosis = answer.diagnosis, diagnosis.remedy != nil else { return nil }
        member = answer.name
        self.diagnosis = diagnosis
    }

    var cluster: ClusterID { diagnosis.cluster }
    var codes: [String] { diagnosis.steps.flatMap(\.codes) }
    var rebuildCodes: Set<String> { Set(diagnosis.steps.filter { $0.kind == .rebuild }.flatMap(\.codes)) }
    /// An offer can cover only those of its own rank or lower. Among equal codes, only one member may know of a step, such as its clock.
    var rank: (Int, Int, Int) { (Set(codes).count, has(.promote) ? 1 : 0, diagnosis.steps.count) }

    var remedy: Assessment.Remedy {
        .init(cluster: cluster, codes: codes, text: diagnosis.steps.paragraph, paragraph: diagnosis.remedy ?? "")
    }

    func has(_ kind: Diagnosis.Step.Kind) -> Bool { diagnosis.steps.contains { $0.kind == kind } }

    /// Whether this offer shows that the other's cluster has a successor. A member that also offers a rebuild is not sure of that. A
    /// member that this one reaches has seen the same, and its own offer counts.
    func supersedes(_ other: Offer) -> Bool {
        guard !has(.rebuild), !diagnosis.rivals.contains(where: { $0.name == other.member && $0.cluster == other.cluster }) else {
            return false
        }
        return diagnosis.steps.contains { $0.kind == .follow && $0.replaced == other.cluster }
    }

    /// Whether the other adds nothing to this one.
    func covers(_ other: Offer) -> Bool {
        guard has(.promote) || !other.has(.promote) else { return false }
        return other.codes.isEmpty ? cluster == other.cluster : Set(codes).isSuperset(of: other.codes)
    }
}

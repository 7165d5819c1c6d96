@_spi(Sabotage) import Base
@_spi(Sabotage) import Consensus
@_spi(Sabotage) import Start

/// Starts members on the logs of an `EtcdModel` in any order, with lost answers and kills, and checks what `CopyChoice` decides.
struct ConversionRun {
    /// Runs are cheap, and the interesting logs are rare.
    private static let runsPerSeed = 20

    private let model: EtcdModel
    private let sabotage: Sabotage?
    private var random: SplitMix64
    private var claims: [ConversionClaim.State]
    /// The member that has decided to convert its copy, whether or not it has finished.
    private var chosen: Int?
    private var restored: [Int] = []
    /// A member has said that its operator must restore it too.
    private var hasRefused = false

    /// The first broken rule, if any.
    static func violation(seed: UInt64, sabotage: Sabotage?) -> String? {
        var (seeds, downloads) = (SplitMix64(seed: seed), SplitMix64(seed: ~seed))
        for _ in 0..<runsPerSeed {
            let model = EtcdModel(seed: seeds.next())
            var run = ConversionRun(model, seed: seeds.next(), sabotage: sabotage)
            if let violation = run.run() ?? DownloadRun.violation(seed: downloads.next(), sabotage: sabotage) { return violation }
        }
        var restore = RestoreRun(seed: seeds.next(), sabotage: sabotage)
        return restore.run()
    }

    private init(_ model: EtcdModel, seed: UInt64, sabotage: Sabotage?) {
        (self.model, self.sabotage, random) = (model, sabotage, SplitMix64(seed: seed))
        claims = model.members.indices.map { .holds(model.copy(of: $0)) }
    }

    private mutating func run() -> String? {
        for _ in 0..<4 * claims.count {
            if let violation = step(Int(random.next(below: UInt64(claims.count))), hasFaults: true) { return violation }
        }
        for turn in 0..<2 * claims.count {
            if let violation = step(turn % claims.count, hasFaults: false) { return violation }
        }
        guard 2 * restored.count > model.acknowledged[0].voters.count else {
            return chosen == nil && !hasRefused ? "no copy of etcd's is converted" : nil
        }
        return model.acknowledged.count == 1 ? nil : "restored members form a majority beside a newer copy"
    }

    private mutating func step(_ place: Int, hasFaults: Bool) -> String? {
        guard case .holds(let copy) = claims[place], !restored.contains(place) else { return nil }
        var answers: [(member: MemberID, claim: ConversionClaim.State)] = []
        for peer in claims.indices where peer != place && (!hasFaults || random.next(below: 4) > 0) {
            answers.append((EtcdModel.id(peer), claims[peer]))
        }
        var choice = CopyChoice(own: copy)
        choice.sabotage = sabotage
        let isKilled = hasFaults && random.next(below: 2) == 0
        guard !choice.isRestored else {
            restored.append(place)
            return nil
        }
        switch choice.decide(answers) {
        case .waitForAnswers, .waitForConversion: break
        case .convert(let origin):
            if let chosen, chosen != place { return "n\(chosen + 1) and n\(place + 1) both convert their copies of etcd's data" }
            guard model.members[place].log.starts(with: model.acknowledged) else {
                return "n\(place + 1) converts a copy that lacks entries that etcd acknowledged"
            }
            chosen = place
            if !isKilled { claims[place] = .converted(origin) }
        case .download(_, let origin):
            guard copy.stage == .used else { return "n\(place + 1) drops a restored snapshot for a peer's copy" }
            if !isKilled { claims[place] = .converted(origin) }
        case .refuseUnrestored where model.isRestored: hasRefused = true
        case .refuseNewer, .refuseUnrestored: return "n\(place + 1) refuses an intact copy of etcd's data"
        }
        return nil
    }
}

extension World {
    func checkConversion() {
        if let broken = ConversionRun.violation(seed: plan.seed, sabotage: plan.parameters.sabotage) { report("conversion", broken) }
    }
}

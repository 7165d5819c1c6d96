import Base

/// Draws the details of one fault, when it is known whom it meets.
struct FaultDraw {
    var dice: SplitMix64
    let target: Int
    /// The cluster's other members.
    let others: [Int]
    /// A machine that has not run yet.
    let newcomer: Int?

    /// Nil if the cluster has no member or machine for it.
    mutating func fault(_ kind: Fault.Kind) -> Fault? {
        switch kind.group {
        case .network: networkFault(kind)
        case .process: processFault(kind)
        case .disk: diskFault(kind)
        default: lifeFault(kind)
        }
    }

    /// The same fault on the target's other links in that direction, one time in three: trouble is often at a machine, not between two.
    mutating func companions(of fault: Fault) -> [Fault] {
        guard dice.oneIn(3) else { return [] }
        func links(beside link: Link) -> [Link] {
            others.map { link.from == target ? Link(from: target, to: $0) : Link(from: $0, to: target) }.filter { $0 != link }
        }
        switch fault {
        case .delay(let link, let most, let lasting): return links(beside: link).map { .delay($0, upTo: most, lasting: lasting) }
        case .oneWay(let link, let held, let lasting): return links(beside: link).map { .oneWay($0, held: held, lasting: lasting) }
        case .losesLarge(let link, let most, let lasting): return links(beside: link).map { .losesLarge($0, above: most, lasting: lasting) }
        case .breakConnection(let link): return links(beside: link).map(Fault.breakConnection)
        default: return []
        }
    }

    private mutating func networkFault(_ kind: Fault.Kind) -> Fault? {
        if kind == .breakClients { return .breakClients(target) }
        guard let other = others.randomly(&dice) else { return nil }
        let link = dice.oneIn(2) ? Link(from: target, to: other) : Link(from: other, to: target)
        switch kind {
        case .loss: return .loss(link, percent: dice.number(5...65), lasting: span())
        case .delay: return .delay(link, upTo: dice.milliseconds(1...400), lasting: span())
        case .duplicate: return .duplicate(link, percent: dice.number(10...90), lasting: span())
        case .reorder: return .reorder(link, upTo: dice.milliseconds(1...200), lasting: span())
        case .partition:
            let companions = (0..<dice.number(0...(others.count - 1) / 2)).compactMap { _ in others.randomly(&dice) }
            return .partition(side: MemberSet([target] + companions), held: dice.oneIn(2), lasting: span())
        case .oneWay: return .oneWay(link, held: dice.oneIn(2), lasting: span())
        case .isolate: return .isolate(target, held: dice.oneIn(2), lasting: span())
        case .flap: return .flap(link, period: dice.milliseconds(20...400), lasting: span())
        case .flipBit: return .flipBit(link)
        case .losesLarge:
            // Some last until the connection has timed out, and its successor has been probed.
            return .losesLarge(link, above: dice.number(30...300), lasting: dice.oneIn(4) ? dice.milliseconds(6_000...14_000) : span())
        case .moveAddresses:
            let further = dice.oneIn(2) ? others : others.filter { _ in dice.oneIn(3) }
            return .moveAddresses(MemberSet([target, other] + further), restarts: dice.oneIn(2), lasting: span())
        case .foreignEntry: return .foreignEntry(target)
        default: return .breakConnection(link)
        }
    }

    private mutating func processFault(_ kind: Fault.Kind) -> Fault {
        switch kind {
        case .crash: .crash(target, afterEffects: effects(), power: nil, down: dice.milliseconds(50...2_000))
        case .pause: .pause(target, lasting: span())
        case .drift: .drift(target, millionths: dice.number(-100_000...100_000), lasting: span())
        case .leap: .leap(target, dice.milliseconds(10...2_000))
        default: .setWallClock(target, milliseconds: wallError())
        }
    }

    /// Right again, or wrong by seconds, hours or a year.
    private mutating func wallError() -> Int {
        dice.pick([0, 0, 0, 20_000, 7_200_000, 7_200_000, 31_536_000_000]) / 100 * dice.number(10...100) * dice.pick([-1, 1])
    }

    private mutating func diskFault(_ kind: Fault.Kind) -> Fault {
        switch kind {
        case .powerLoss:
            let loss: Fault.PowerLoss = dice.oneIn(16) ? .atSomeByte : dice.oneIn(3) ? .everything : .someSectors
            return .crash(target, afterEffects: effects(), power: loss, down: dice.milliseconds(100...2_000))
        case .syncFails: return .syncFails(target, afterSyncs: dice.number(0...9), down: dice.milliseconds(300...2_000))
        case .writeFails: return .writeFails(target, afterWrites: dice.number(0...9), down: dice.milliseconds(300...2_000))
        case .full: return .full(target, room: dice.oneIn(3) ? 0 : dice.number(0...30_000), lasting: dice.milliseconds(500...6_000))
        case .slow: return .slow(target, times: dice.oneIn(4) ? dice.number(500...2_500) : dice.number(5...200), lasting: span())
        case .hang: return .hang(target, lasting: span())
        case .wipe: return .wipe(target)
        case .putBack: return .putBack(target, lasting: dice.milliseconds(200...2_000))
        case .damage: return .damage(target, dice.pick(Fault.DamagePlace.allCases), down: dice.milliseconds(100...1_000))
        default: return .decay(down: .milliseconds(100))
        }
    }

    private mutating func lifeFault(_ kind: Fault.Kind) -> Fault? {
        switch kind {
        case .addServer: return newcomer.map { .addServer($0, learner: dice.oneIn(4)) }
        case .removeServer: return others.isEmpty ? nil : .removeServer(dice.oneIn(4) ? nil : target, stopped: dice.oneIn(2))
        case .setVoting: return .setVoting(target, dice.oneIn(2))
        case .setPriority: return .setPriority(target, dice.pick([0, 1, 1, 2]))
        case .replace: return newcomer.map { .replace(target, by: $0) }
        case .strikeChange: return .strikeChange(blow())
        case .transfer: return .transfer(to: dice.oneIn(4) ? nil : target, dice.oneIn(2) ? blow() : nil)
        case .snapshot: return .snapshot(target, killed: dice.oneIn(3) ? dice.milliseconds(1...60) : nil)
        case .fallBehind: return .fallBehind(target, lasting: dice.milliseconds(900...2_500), dice.oneIn(2) ? installationEnd() : nil)
        default: return .rot(target, lasting: dice.milliseconds(200...3_000))
        }
    }

    /// Mostly short, now and then long enough for everyone to notice.
    private mutating func span() -> Interval { dice.oneIn(10) ? dice.milliseconds(2_000...6_000) : dice.milliseconds(50...1_500) }

    private mutating func effects() -> Int { dice.oneIn(3) ? 0 : dice.number(1...7) }

    private mutating func power() -> Fault.PowerLoss? { dice.pick([.everything, .someSectors, nil, nil]) }

    private mutating func blow() -> Fault.Blow {
        switch dice.number(0...14) {
        case 0..<6: .cutOff(dice.milliseconds(100...2_500))
        case 6..<9: .pause(dice.milliseconds(100...1_500))
        case 9: .lose(afterEffects: dice.number(0...11))
        default: .kill(afterEffects: dice.number(0...11), power: power())
        }
    }

    private mutating func installationEnd() -> Fault.InstallationEnd {
        let manner: Fault.InstallationEnd.Manner =
            switch dice.number(0...3) {
            case 0: .connectionBreaks
            case 1: .senderDies(power())
            case 2: .receiverDiesWithIt(power(), afterEffects: dice.number(0...3))
            default: .receiverDies(power(), afterEffects: dice.number(0...5))
            }
        return Fault.InstallationEnd(afterPieces: dice.number(1...dice.pick([3, 30])), manner: manner)
    }
}

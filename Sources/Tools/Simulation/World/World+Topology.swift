import Base

// Distance, addresses that change hands, and links that lose only large messages.
extension World {
    /// Puts each machine at one of two or three sites. Each direction between two sites has its own delay.
    func placeAtSites() {
        var dice = SplitMix64(seed: Stream.sites.seed(of: plan.seed))
        let count = dice.number(2...3)
        let sites = members.map { _ in dice.number(0...count - 1) }
        let longest = dice.pick([5, 35, 75, 75])
        let delays = (0..<count * count).map { _ in dice.milliseconds(1...longest) }
        for from in sites.indices {
            for to in sites.indices where sites[from] != sites[to] {
                wires[wire(from: from + 1, to: to + 1)].latency = delays[sites[from] * count + sites[to]].nanoseconds
            }
        }
    }

    func limitSize(on link: Link, to bytes: Int, begins: Bool) {
        trouble(link, begins, bytes, \.sizeLimits)
        guard !begins else { return }
        // The letters behind a lost one were not kept.
        for number in connections(from: link.from, to: link.to) where connections[number].forth.isStalled { breakConnection(number) }
        for number in connections(from: link.to, to: link.from) where connections[number].back.isStalled { breakConnection(number) }
    }

    /// When the fault ends, only the names change: a connection stays with the machine that it has reached.
    func moveAddresses(of movers: [Int], restarts: Bool, begins: Bool) {
        for (place, number) in movers.enumerated() {
            let member = members[number - 1]
            let successor = movers[(place + 1) % movers.count]
            guard begins else {
                if let stale = member.staleHosts.firstIndex(of: successor) { member.staleHosts.remove(at: stale) }
                continue
            }
            member.staleHosts.append(successor)
            if restarts { crash(member, nil, down: .milliseconds(50 + networkDice.next(below: 300))) }
            for other in connections.indices where [connections[other].from, connections[other].to].contains(number) {
                breakConnection(other)
            }
        }
    }
}

import Base
import Client
import Console
import EventLoop
import Wire

// Partitions, and messages that are lost.
extension Lab {
    func partition(_ named: [[String]]) async throws(ToolError) -> Printed {
        let members = try await members()
        try check(Array(named.joined()), among: members)
        let rest = members.map(\.name).filter { name in !named.joined().contains(name) }
        let sides = rest.isEmpty ? named : named + [rest]
        guard sides.count > 1 else {
            throw ToolError("all members are on one side", hint: "to restore all links: \(command("heal"))")
        }
        _ = try await faults(of: members)
        let silent = try await cut(sides, members)
        let words = sides.map { $0.joined(separator: ", ") }.joined(separator: " and ")
        return printed(
            ["\(words) cannot reach each other."], [("sides", sides)], silent: silent,
            hint: "Compare both sides: \(style == .prompt ? "status" : "swiftwater status"). Reconnect them: \(command("heal"))")
    }

    /// Each member is told of all others, so that a partition takes the place of the one before it.
    func cut(_ sides: [[String]], _ members: [LabMember]) async throws(ToolError) -> [String] {
        let names = members.map(\.name)
        func side(_ name: String) -> Int? { sides.firstIndex { $0.contains(name) } }
        var orders: [String: [Wire.Link]] = [:]
        for name in names {
            orders[name] = names.filter { $0 != name }.map { peer in
                let isCut = side(name) != side(peer)
                return Wire.Link(peer: peer, dropsTo: isCut, dropsFrom: isCut)
            }
        }
        let links = orders
        return try await tell(members) { client, member throws(ClientError) in
            guard let own = links[member.name], !own.isEmpty else { return }
            try await client.setLinks(own, at: member.endpoint)
        }
    }

    func heal() async throws(ToolError) -> Printed {
        let members = try await members()
        let silent = try await tell(members) { client, member throws(ClientError) in
            try await client.heal(at: member.endpoint)
        }
        return printed(
            ["All links are restored, and no more messages are dropped."],
            [("healed", members.map(\.name).filter { !silent.contains($0) })], silent: silent,
            hint: silent.isEmpty
                ? nil
                : "Restarting a stopped member clears its faults: \(command("restart NAME")); to resume a frozen one: "
                    + "\(command("resume"))")
    }

    func drop(_ kind: Wire.MessageKind, from: String?, to: String, _ count: UInt64) async throws(ToolError) -> Printed {
        let members = try await members()
        try check((from.map { [$0] } ?? []) + (to.isEmpty ? [] : [to]), among: members)
        // Nobody sends to itself.
        let senders = members.filter { from == nil ? $0.name != to : $0.name == from }
        guard from != to, !senders.isEmpty else { throw ToolError("a member sends no messages to itself") }
        let silent = try await tell(senders) { client, member throws(ClientError) in
            try await client.dropNext(Wire.Drop(kind: kind, peer: to, count: count), at: member.endpoint)
        }
        let what = count == 1 ? "its next \(kind.name)" : "its next \(count) \(kind.name)"
        let told = senders.map(\.name).filter { !silent.contains($0) }
        return printed(
            told.map { "\($0) drops \(what)\(to.isEmpty ? "" : " to \(to)")." },
            [("message", kind.name), ("from", told), ("to", to), ("count", count)],
            silent: silent)
    }

    // MARK: What stands

    func show(_ directory: String) async throws(ToolError) -> Printed {
        let members = try await members()
        let found = try await faults(of: members)
        // None when no `up` runs there: then nobody knows.
        let processes = (try? Self.processes(in: directory)) ?? []
        var lines: [String] = []
        for (member, state) in found {
            lines += state.links.map { "\(member.name): \(Self.words($0))" }
            lines += state.drops.map { drop in
                "\(member.name): drops its next \(drop.count) \(drop.kind.name)\(drop.peer.isEmpty ? "" : " to \(drop.peer)")"
            }
        }
        let silent = members.map(\.name).filter { name in !found.contains { $0.member.name == name } }
        let facts = found.map { member, state in
            JSONText.of([
                ("name", member.name), ("links", state.links.map(Self.json)), ("drops", state.drops.map(Self.json)),
                ("dropped", state.dropped), ("delayed", state.delayed),
            ])
        }
        guard style != .json else {
            let states = processes.map { JSONText.of([("name", $0.name), ("state", $0.state.rawValue)]) }
            return printed([], [("members", facts), ("processes", states)], silent: silent)
        }
        return Printed(
            lines: (lines.isEmpty ? ["All links are up, and no messages are dropped."] : lines)
                + silent.map { name in
                    let state = processes.first { $0.name == name }?.state
                    return "\(name) does not answer"
                        + (state.map { $0 == .running ? "" : ": it is \($0.rawValue)" } ?? ": stopped, or frozen?")
                })
    }

    private static func words(_ link: Wire.Link) -> String {
        var words: [String] = []
        if link.dropsTo, link.dropsFrom {
            words.append("cut off from \(link.peer)")
        } else if link.dropsTo {
            words.append("messages to \(link.peer) are dropped")
        } else if link.dropsFrom {
            words.append("messages from \(link.peer) are dropped")
        }
        if link.delayMs > 0 { words.append("messages to \(link.peer) are delayed by \(link.delayMs) ms") }
        return words.joined(separator: ", ")
    }

    private static func json(_ link: Wire.Link) -> JSONText {
        .of([("peer", link.peer), ("drop_to", link.dropsTo), ("drop_from", link.dropsFrom), ("delay_ms", link.delayMs)])
    }

    private static func json(_ drop: Wire.Drop) -> JSONText {
        .of([("message", drop.kind.name), ("peer", drop.peer), ("count", drop.count)])
    }
}

import Base
import FoundationEssentials
import Server
import Wire

/// `/v1/fault/…`: faults on purpose (proto/swiftwater/v1/fault.proto), for who may enter the laboratory.
enum FaultAPI {
    static func list(_ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        try await ask(Wire.Path.faultListFaults, Wire.Codec().encodeListFaults(), member, limits)
    }

    static func setLinks(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let links = try await decode(JSONLinks.self, from: body).links.map(\.link)
        return try await ask(Wire.Path.faultSetLinks, Wire.Codec().encodeSetLinks(links), member, limits)
    }

    static func dropNext(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let drop = try await decode(JSONDrop.self, from: body).drop
        return try await ask(Wire.Path.faultDropNext, Wire.Codec().encodeDropNext(drop), member, limits)
    }

    static func heal(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let peers = try await decode(JSONPeers.self, from: body).peers
        return try await ask(Wire.Path.faultHeal, Wire.Codec().encodeHeal(peers), member, limits)
    }

    static func expireElectionTimer(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        _ = try await decode(JSONNothing.self, from: body)
        let request = Wire.Codec().encodeExpireElectionTimer()
        _ = try await OwnService.call(Wire.Path.faultExpireElectionTimer, request, member, limits)
        return .json(200, [String: String]())
    }

    private static func ask(
        _ path: String, _ message: Bytes, _ member: Member, _ limits: GatewayLimits
    ) async throws -> Reply {
        let answer = try await OwnService.call(path, message, member, limits)
        let codec = Wire.Codec()
        return .json(200, JSONFaults(state: try OwnService.read(answer, codec.decodeFaultState)))
    }
}

private struct JSONLinks: Decodable {
    var links: [JSONLink]

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["links"])
        links = try fields.get("links")
        guard !links.isEmpty else { throw fields.fail("links", "at least one") }
    }
}

private struct JSONLink: Codable {
    var link: Wire.Link

    init(_ link: Wire.Link) { self.link = link }

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["peer", "drop_to", "drop_from", "delay_ms"])
        link = Wire.Link(
            peer: try fields.get("peer"), dropsTo: try fields.find("drop_to") ?? false,
            dropsFrom: try fields.find("drop_from") ?? false, delayMs: try fields.find("delay_ms") ?? 0)
        guard link.delayMs <= Wire.Link.maxDelayMs else { throw fields.fail("delay_ms", "at most \(Wire.Link.maxDelayMs)") }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(link.peer, forKey: "peer")
        try container.encode(link.dropsTo, forKey: "drop_to")
        try container.encode(link.dropsFrom, forKey: "drop_from")
        try container.encode(link.delayMs, forKey: "delay_ms")
    }
}

private struct JSONDrop: Codable {
    var drop: Wire.Drop

    init(_ drop: Wire.Drop) { self.drop = drop }

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["message", "peer", "count"])
        let name = try fields.get("message", as: String.self)
        guard let kind = Wire.MessageKind.allCases.first(where: { $0.name == name }) else {
            throw fields.fail("message", "there is no message '\(name)'")
        }
        drop = Wire.Drop(kind: kind, peer: try fields.find("peer") ?? "", count: try fields.find("count") ?? 1)
        guard drop.count > 0 else { throw fields.fail("count", "at least 1") }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(drop.kind.name, forKey: "message")
        try container.encode(drop.peer, forKey: "peer")
        try container.encode(drop.count, forKey: "count")
    }
}

private struct JSONPeers: Decodable {
    var peers: [String]
    init(from decoder: any Decoder) throws { peers = try Fields(decoder, ["peers"]).find("peers") ?? [] }
}

private struct JSONFaults: Encodable {
    var state: Wire.FaultState

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(state.links.map(JSONLink.init), forKey: "links")
        try container.encode(state.drops.map(JSONDrop.init), forKey: "drops")
        try container.encode(state.dropped, forKey: "dropped")
        try container.encode(state.delayed, forKey: "delayed")
    }
}

import Base
import Server
import Wire

/// `/v1/fault/…`: faults on purpose (proto/swiftwater/v1/fault.proto), for who may enter the laboratory.
enum FaultAPI {
    enum Order: String, CaseIterable {
        case list, heal
        case setLinks = "set-links"
        case dropNext = "drop-next"
        case expireElectionTimer = "expire-election-timer"
    }

    static func obey(_ order: Order, _ call: Call, _ body: Bytes, _ faults: Faults?) throws {
        guard let faults else { throw Reply.unimplemented("this member was started without --enable-faults") }
        guard order != .list else { return call.respond(faults.state.fields) }
        call.decode(body) {
            $0
        } then: { json in
            switch order {
            case .list: break
            case .heal: try faults.healLinks(Fields(json, ["peers"]).find("peers") ?? [])
            case .dropNext: try faults.dropNext(Wire.Drop(json: json))
            case .setLinks:
                let fields = try Fields(json, ["links"])
                let links: [Wire.Link] = try fields.get("links")
                guard !links.isEmpty else { throw fields.fail("links", "at least one") }
                try faults.setLinks(links)
            case .expireElectionTimer:
                _ = try Fields(json)
                try faults.expireTimer()
                return call.respond([:])
            }
            call.respond(faults.state.fields)
        }
    }
}

extension Wire.Link: JSONReadable, JSONWritable {
    init(json: JSONText) throws {
        let fields = try Fields(json, ["peer", "drop_to", "drop_from", "delay_ms"])
        self.init(
            peer: try fields.get("peer"), dropsTo: try fields.find("drop_to") ?? false,
            dropsFrom: try fields.find("drop_from") ?? false, delayMs: try fields.find("delay_ms") ?? 0)
        guard delayMs <= Self.maxDelayMs else { throw fields.fail("delay_ms", "at most \(Self.maxDelayMs)") }
    }

    var json: JSONOutput { .object(["peer": peer, "drop_to": dropsTo, "drop_from": dropsFrom, "delay_ms": delayMs]) }
}

extension Wire.Drop: JSONReadable, JSONWritable {
    init(json: JSONText) throws {
        let fields = try Fields(json, ["message", "peer", "count"])
        let name = try fields.get("message", as: String.self)
        guard let kind = Wire.MessageKind.allCases.first(where: { $0.name == name }) else {
            throw fields.fail("message", "unknown message type '\(name)'")
        }
        self.init(kind: kind, peer: try fields.find("peer") ?? "", count: try fields.find("count") ?? 1)
        guard count > 0 else { throw fields.fail("count", "at least 1") }
    }

    var json: JSONOutput { .object(["message": kind.name, "peer": peer, "count": count]) }
}

extension Wire.FaultState {
    fileprivate var fields: JSONObject { ["links": links, "drops": drops, "dropped": dropped, "delayed": delayed] }
}

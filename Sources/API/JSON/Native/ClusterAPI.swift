import Base
import Consensus
import Health
import Keyspace
import Server
import Wire

/// `/v1/cluster/…`: the Cluster service in JSON, of the member that is asked.
enum ClusterAPI {
    static func log(_ call: Call) throws {
        let query = try Query(call.web.asked.query, allowed: ["from_index", "limit"])
        let (first, limit) = (try query.number("from_index") ?? 0, try query.number("limit") ?? 100)
        guard (1...GatewayLimits.pageEntries).contains(limit) else {
            throw BadRequest("'limit' must be from 1 to \(GatewayLimits.pageEntries)")
        }
        // One answer has one disk read's worth.
        call.store.readLog(call, from: Index(first), maxBytes: GatewayLimits.pageBytes) { read, commitIndex in
            let entries = read.prefix(Int(limit)).map { (entry: $0, commitMs: call.store.cluster.commitMs(of: $0.index)) }
            let bytes = entries.reduce(0) { $0 + 128 + $1.entry.data.count }
            call.exchange.countUnsent(bytes)
            call.convert(bytes: bytes) {
                let records = JSONOutput.each(entries) {
                    Wire.LogRecord($0.entry, isCommitted: $0.entry.index <= commitIndex).fields + ["committed_at_ms": $0.commitMs]
                }
                return Reply.json(200, ["entries": records])
            } then: {
                call.web.respond($0)
            }
        }
    }

    /// For the dashboard, which gathers the members' answers itself. It takes no quorum.
    static func assess(_ call: Call, _ body: Bytes) throws {
        // The work grows faster than the body.
        guard body.count <= GatewayLimits.assessedBytes else { throw BadRequest("the body is over \(GatewayLimits.assessedBytes) bytes") }
        call.decode(body) { json in
            let fields = try Fields(json, ["answers"])
            let answers: [Assessment.Answer] = try fields.get("answers")
            let most = GatewayLimits.assessedAnswers
            guard answers.count <= most else { throw fields.fail("answers", "must have at most \(most) items") }
            let mostItems = GatewayLimits.assessedItems
            guard answers.reduce(0, { $0 + $1.itemCount }) <= mostItems else {
                throw fields.fail("answers", "must have at most \(mostItems) steps and names")
            }
            return Assessment(answers)
        } then: { (assessment: Assessment) in
            let remedies = assessment.remedies.map {
                ["cluster_id": JSONIdentity($0.cluster.rawValue), "text": $0.paragraph, "codes": $0.codes, "steps": $0.steps] as JSONObject
            }
            call.respond(["advice": assessment.verdict?.advice ?? "", "remedies": remedies])
        }
    }

    static func openSession(_ call: Call, _ body: Bytes) {
        call.decode(body, fields: []) { _ in call.store.openSession(call) { call.respond(["session_id": JSONIdentity($0)]) } }
    }

    static func finalizeUpgrade(_ call: Call, _ body: Bytes) {
        call.decode(body, fields: []) { _ in call.store.finalizeUpgrade(call) { call.respond([:]) } }
    }

    static func transfer(_ call: Call, _ body: Bytes) {
        call.decode(body, change) { request in
            guard !request.isLearner, !request.isForced else {
                throw BadRequest("the fields 'learner' and 'force' are not allowed in this request")
            }
            call.store.cluster.change(.transfer, call, request) { call.respond($0.fields) }
        }
    }

    /// The leader answers OK when the change is committed, TIMEOUT when it goes on.
    static func addServer(_ call: Call, _ body: Bytes) {
        call.decode(body, change) { request in
            guard !request.name.isEmpty else { throw BadRequest("the body lacks 'name'") }
            guard HostPort(request.address.bareAddress) != nil else { throw BadRequest("'address' must be HOST:PORT") }
            guard !request.isForced else { throw BadRequest("the field 'force' is not allowed in this request") }
            call.store.cluster.change(.add, call, request) { call.respond($0.fields) }
        }
    }

    static func removeServer(_ call: Call, _ body: Bytes) {
        call.decode(body, change) { request in
            guard !request.name.isEmpty else { throw BadRequest("the body lacks 'name'") }
            guard !request.isLearner else { throw BadRequest("the field 'learner' is not allowed in this request") }
            call.store.cluster.change(.remove, call, request) { call.respond($0.fields) }
        }
    }

    static func setMember(_ call: Call, _ body: Bytes) {
        call.decode(body, memberSetting) { name, setting in
            call.store.cluster.change(.set(setting), call, Wire.ChangeRequest(name: name, address: "")) { call.respond($0.fields) }
        }
    }

    private static func memberSetting(_ json: JSONText) throws -> (name: String, setting: Wire.MemberSetting) {
        let fields = try Fields(json, ["name", "priority", "voter"])
        let name: String = try fields.get("name")
        guard (1...1 << 10).contains(name.utf8.count) else { throw fields.fail("name", "must have 1 to 1024 bytes") }
        guard fields.has("priority") != fields.has("voter") else { throw fields.fail("give either 'priority' or 'voter'") }
        return (name, fields.has("priority") ? .priority(try fields.get("priority")) : .voter(try fields.get("voter")))
    }

    private static func change(_ json: JSONText) throws -> Wire.ChangeRequest {
        let fields = try Fields(json, ["name", "address", "learner", "force"])
        let request = try Wire.ChangeRequest(
            name: fields.find("name") ?? "", address: fields.find("address") ?? "", isLearner: fields.find("learner") ?? false,
            isForced: fields.find("force") ?? false)
        guard request.name.utf8.count + request.address.utf8.count <= 1 << 10 else {
            throw fields.fail("name and address are over the limit of 1 KiB")
        }
        return request
    }
}

extension Wire.ChangeResponse {
    fileprivate var fields: JSONObject {
        let members = configuration?.configuration.members ?? []
        return ["status": status.name, "leader_hint": leaderHint, "message": message, "members": members.map(\.fields)]
    }
}

extension Wire.ChangeStatus {
    fileprivate var name: String {
        switch self {
        case .ok: "OK"
        case .notLeader: "NOT_LEADER"
        case .timeout: "TIMEOUT"
        case .unspecified: "UNSPECIFIED"
        }
    }
}

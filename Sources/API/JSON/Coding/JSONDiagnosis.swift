import Base
import Consensus
import Health

extension Diagnosis: JSONWritable, JSONReadable {
    var json: JSONOutput {
        .object([
            "cluster_id": JSONIdentity(cluster.rawValue), "cause": cause.name, "explanation": explanation, "steps": steps, "rivals": rivals,
            "archive_problem": archiveProblem, "member": member, "deployment": deployment.rawValue, "copies": copies,
        ])
    }

    // These readers take what a member of any version has written, so they pass over unknown fields and names.
    init(json: JSONText) throws {
        let fields = try Fields(ignoringUnknown: json)
        let name: String = try fields.get("cause")
        self.init()
        cluster = try fields.cluster("cluster_id")
        cause = Cause.allCases.first { $0.name == name } ?? .starting
        steps = try fields.find("steps") ?? []
        rivals = try fields.find("rivals") ?? []
        member = try fields.find("member") ?? ""
        deployment = try fields.find("deployment", as: String.self).flatMap(Deployment.init(rawValue:)) ?? .flags
        copies = try fields.find("copies") ?? []
    }
}

extension Diagnosis.Step: JSONWritable, JSONReadable {
    var json: JSONOutput {
        .object([
            "kind": kind.name, "members": members, "codes": codes, "replaced_cluster_id": JSONIdentity(replaced.rawValue), "text": text,
            "joining": joining,
        ])
    }

    init(json: JSONText) throws {
        let fields = try Fields(ignoringUnknown: json)
        let name: String = try fields.get("kind")
        self.init(Kind.allCases.first { $0.name == name } ?? .other, text: try fields.get("text"))
        members = try fields.names("members")
        codes = try fields.names("codes")
        replaced = try fields.cluster("replaced_cluster_id")
        joining = try fields.find("joining")
    }
}

extension Diagnosis.Joining: JSONWritable, JSONReadable {
    var json: JSONOutput {
        .object([
            "cluster_id": JSONIdentity(cluster.rawValue), "code": code, "missing": missing, "namesakes": namesakes,
            "admissions": admissions, "loses_writes": losesWrites, "unrelated": !isRelative,
        ])
    }

    init(json: JSONText) throws {
        let fields = try Fields(ignoringUnknown: json)
        try self.init(cluster: fields.cluster("cluster_id"), code: fields.get("code"))
        missing = try fields.names("missing")
        namesakes = try fields.names("namesakes")
        admissions = try fields.names("admissions")
        losesWrites = try fields.find("loses_writes") ?? false
        isRelative = try fields.find("unrelated", as: Bool.self) != true
    }
}

extension Diagnosis.Copy: JSONWritable, JSONReadable {
    var json: JSONOutput {
        .object(["member": member, "cluster_id": JSONIdentity(cluster.rawValue), "revision": revision, "written_ms": writtenMs])
    }

    init(json: JSONText) throws {
        let fields = try Fields(ignoringUnknown: json)
        try self.init(
            member: fields.get("member"), cluster: fields.cluster("cluster_id"), revision: fields.get("revision"),
            writtenMs: fields.get("written_ms"))
    }
}

extension Diagnosis.Rival: JSONWritable, JSONReadable {
    var json: JSONOutput { .object(["name": name, "cluster_id": JSONIdentity(cluster.rawValue), "held": isHeld]) }

    init(json: JSONText) throws {
        let fields = try Fields(ignoringUnknown: json)
        try self.init(name: fields.get("name"), cluster: fields.cluster("cluster_id"), isHeld: fields.find("held") ?? false)
    }
}

extension ClusterHealth: JSONWritable, JSONReadable {
    var json: JSONOutput {
        .object([
            "level": level.name, "condition": condition.rawValue, "title": title, "reason": reason, "advice": advice, "steps": steps,
            "priority": priority,
        ])
    }

    init(json: JSONText) throws {
        let fields = try Fields(ignoringUnknown: json)
        let name: String = try fields.get("level")
        let level = Level.allCases.first { $0.name == name } ?? .unknown
        try self.init(level, title: "", reason: "", advice: "", priority: fields.get("priority"))
        steps = try fields.find("steps") ?? []
    }
}

extension Assessment.Answer: JSONReadable {
    /// From the fields of `/v1/cluster/status`.
    init(json: JSONText) throws {
        let fields = try Fields(ignoringUnknown: json)
        self.init(name: try fields.get("name"))
        cluster = try fields.cluster("cluster_id")
        term = Term(try fields.find("term", as: UInt64.self) ?? 0)
        hasLeader = try fields.find("leader", as: String.self)?.isEmpty == false
        health = try fields.find("health")
        diagnosis = try fields.find("diagnosis")
        if let own = diagnosis?.member, !own.isEmpty { name = own }
    }

    /// The lists that an assessment compares with each other.
    var itemCount: Int {
        let steps = (diagnosis?.steps ?? []) + (health?.steps ?? [])
        let names = steps.map { step in
            step.members.count + (step.joining.map { $0.missing.count + $0.namesakes.count + $0.admissions.count } ?? 0)
        }
        return names.reduce(steps.count + (diagnosis?.copies.count ?? 0), +)
    }
}

extension Fields {
    fileprivate func cluster(_ name: String) throws -> ClusterID { ClusterID(try find(name, as: JSONIdentity.self)?.value ?? 0) }
    fileprivate func names(_ name: String) throws -> [String] { try find(name) ?? [] }
}

import Base
import Consensus

// Each feature is `NAME` or `NAME=VALUE`, in any order. Released versions read these names and formats, so they never change.
extension HelloFeatures {
    /// Of two strings for one field, the first counts.
    public init(strings: [String]) {
        self.init()
        unknown = strings.reversed().filter { !take($0) }.reversed()
    }

    public var strings: [String] {
        let values: KeyValuePairs<String, String?> = [
            "http": httpAddress, "quota": quota.map(String.init), "larger-quota": largerQuota.map(String.init),
            "etcd-\(conversion?.cluster ?? 0)": conversion.map { Self.list($0.state.numbers) },
            "snapshot": restore.map { Self.list([$0.digest, $0.revision, $0.cluster.rawValue]) },
            "origin": isRestored ? "restore" : nil, "record": record?.text,
            "auto": auto?.rawValue, "pledge": pledge, "token": owner, "starting": startingProcess.map(String.init),
            "copy": copy.map { Self.list($0.numbers) }, "takes": takesBusyAnswer ? "busy" : nil, "busy": busy?.rawValue,
            "sources": sources?.rawValue, "role": role?.text, "admission": needsAdministrator ? "administrator" : nil,
        ]
        return values.compactMap { name, value in value.map { "\(name)=\($0)" } } + (isWaking ? ["waking"] : []) + unknown
    }

    /// False for a string that this release does not understand.
    private mutating func take(_ string: String) -> Bool {
        func set<Value>(_ field: WritableKeyPath<Self, Value?>, _ value: Value?) -> Bool {
            if let value { self[keyPath: field] = value }
            return value != nil
        }
        guard let sign = string.firstIndex(of: "=") else {
            isWaking = isWaking || string == "waking"
            return string == "waking"
        }
        let name = string[..<sign]
        let value = String(string[sign...].dropFirst())
        switch name {
        case "http": return set(\.httpAddress, HostPort(value)?.description)
        case "quota": return set(\.quota, Int(value).map { max($0, 1) })
        case "larger-quota": return set(\.largerQuota, Int(value).map { max($0, 1) })
        case "snapshot": return set(\.restore, RestoreClaim(Self.numbers(in: value)))
        case "record": return set(\.record, StartRecord(text: value))
        case "auto": return set(\.auto, AutoState(rawValue: value))
        case "pledge": return set(\.pledge, value)
        case "token": return set(\.owner, value)
        case "starting": return set(\.startingProcess, UInt64(value))
        case "copy": return set(\.copy, CopyState(Self.numbers(in: value)))
        case "busy": return set(\.busy, Busy(rawValue: value) ?? .loading)
        case "sources": return set(\.sources, Sources(rawValue: value))
        case "role": return set(\.role, Role(text: value))
        case "admission" where value == "administrator": needsAdministrator = true
        case "takes" where value == "busy": takesBusyAnswer = true
        case "origin" where value == "restore": isRestored = true
        default:
            guard name.hasPrefix("etcd-"), let cluster = UInt64(name.dropFirst("etcd-".count), radix: 16) else { return false }
            return set(\.conversion, ConversionClaim.State(Self.numbers(in: value)).map { ConversionClaim($0, in: ClusterID(cluster)) })
        }
        return true
    }

    private static func list(_ numbers: [UInt64]) -> String { numbers.map { String($0, radix: 16) }.joined(separator: ",") }

    /// Empty unless all of them are hexadecimal.
    private static func numbers(in list: String) -> [UInt64] {
        let fields = list.split(separator: ",")
        let numbers = fields.compactMap { UInt64($0, radix: 16) }
        return numbers.count == fields.count ? numbers : []
    }
}

extension ConversionClaim.State {
    fileprivate var numbers: [UInt64] {
        switch self {
        case .holds(let copy):
            let head: [UInt64] = [0, copy.end.index.rawValue, copy.end.term.rawValue, copy.member.rawValue, copy.committed.rawValue]
            return head + [copy.stage.rawValue, UInt64(copy.voterCount)] + copy.awaited.map(\.rawValue)
        case .converted(let origin): return [1, origin.end.index.rawValue, origin.end.term.rawValue] + origin.compared.map(\.rawValue)
        }
    }

    fileprivate init?(_ numbers: [UInt64]) {
        guard numbers.count >= 3 else { return nil }
        let end = LogPosition(index: Index(numbers[1]), term: Term(numbers[2]))
        if numbers[0] == 1 {
            self = .converted(ConversionOrigin(end: end, compared: numbers[3...].map { MemberID($0) }))
            return
        }
        guard numbers[0] == 0, numbers.count >= 7, let stage = EtcdCopy.Stage(rawValue: numbers[5]) else { return nil }
        var copy = EtcdCopy(
            member: MemberID(numbers[3]), end: end, committed: Index(numbers[4]), stage: stage, voters: numbers[7...].map { MemberID($0) })
        copy.voterCount = Int(clamping: numbers[6])
        self = .holds(copy)
    }
}

extension RestoreClaim {
    fileprivate init?(_ numbers: [UInt64]) {
        guard numbers.count == 3 else { return nil }
        self.init(digest: numbers[0], revision: numbers[1], cluster: ClusterID(numbers[2]))
    }
}

extension CopyState {
    fileprivate var numbers: [UInt64] {
        [end.index.rawValue, end.term.rawValue, revision, writtenMs, committed.rawValue, hasLeader ? 1 : 0]
    }

    /// Further numbers are left to later versions.
    fileprivate init?(_ numbers: [UInt64]) {
        guard numbers.count >= 6 else { return nil }
        self.init(end: LogPosition(index: Index(numbers[0]), term: Term(numbers[1])))
        revision = numbers[2]
        writtenMs = numbers[3]
        committed = Index(numbers[4])
        hasLeader = numbers[5] == 1
    }
}

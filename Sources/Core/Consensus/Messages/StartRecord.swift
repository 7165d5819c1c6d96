public import Base

/// Why a member neither votes nor serves.
public struct Hold: Sendable, Equatable {
    public enum Cause: String, Sendable {
        /// The rival has taken this cluster's place.
        case superseded
        /// The rival is larger, and counts this cluster's members as its own.
        case outnumbered
        /// This sole voter's own cluster has committed entries that it lacks.
        case behind
        /// Its own cluster has gone on without writes that this member has committed.
        case diverged
    }

    public let cause: Cause
    public let rival: ClusterID
    /// When a successor's line left this cluster.
    public let forkMs: UInt64

    public init(cause: Cause, rival: ClusterID, forkMs: UInt64 = 0) {
        self.cause = cause
        self.rival = rival
        self.forkMs = forkMs
    }
}

/// What a member remembers between starts, besides its log (docs/internals/disk-format.md). It also tells it to its peers.
public struct StartRecord: Sendable, Equatable {
    public let cluster: ClusterID
    public var lineage: Lineage
    /// The last time at which the cluster is known to have been awake. It has outlived every cluster that began before.
    public var activeMs: UInt64 = 0
    /// `activeMs` accounts for the writes up to this entry. Only the file has it, and only from 0.4.0 on.
    public var activeThrough: Index = 0
    public var hold: Hold?
    /// The member is being forced out of the lineage's parent, into `cluster`.
    public var isForcing = false
    /// The members that a force or a rebuild has left behind, and this one as it was then. Only the file has them.
    public var formerMembers: [Configuration.Member] = []

    /// With its line end, the file fills one sector.
    private static let lineBytes = 511
    private static let mostFormerMembers = 32

    public init(cluster: ClusterID, lineage: Lineage = Lineage()) {
        self.cluster = cluster
        self.lineage = lineage
    }

    public var text: String {
        let numbers: [UInt64] = [cluster.rawValue, activeMs, hold?.rival.rawValue ?? 0, hold?.forkMs ?? 0]
        let state = hold?.cause.rawValue ?? (isForcing ? "forcing" : "free")
        return (numbers.map { String($0, radix: 16) } + [state, lineage.text]).joined(separator: ",")
    }

    /// Further fields are left to later versions.
    public init?(text: some StringProtocol) {
        let fields = text.split(separator: ",")
        let numbers = fields.prefix(4).compactMap { UInt64($0, radix: 16) }
        guard fields.count >= 6, numbers.count == 4, max(numbers[1], numbers[3]) < Lineage.timeLimit,
            let lineage = Lineage(text: fields[5])
        else { return nil }
        self.init(cluster: ClusterID(numbers[0]), lineage: lineage)
        activeMs = numbers[1]
        isForcing = fields[4] == "forcing"
        activeThrough = Index(fields.dropFirst(6).first.flatMap { UInt64($0, radix: 16) } ?? 0)
        hold = Hold.Cause(rawValue: String(fields[4])).map { Hold(cause: $0, rival: ClusterID(numbers[2]), forkMs: numbers[3]) }
    }

    /// The file's first line.
    public var line: String {
        let text = "\(text),\(String(activeThrough.rawValue, radix: 16))"
        let signed = "\(text) \(Self.checksum(of: text))"
        return signed + String(repeating: " ", count: Self.lineBytes - signed.utf8.count)
    }

    public init?(line: String) {
        let words = line.split(separator: " ")
        guard words.count == 2, words[1] == Self.checksum(of: String(words[0])) else { return nil }
        self.init(text: words[0])
    }

    private static func checksum(of text: String) -> String {
        var sum = CRC32C()
        sum.add(Bytes(utf8: text))
        return String(sum.value, radix: 16)
    }
}

extension StartRecord {
    /// Notes the members of the cluster that this member leaves. It keeps those of earlier clusters, unless it has moved since.
    public mutating func leave(_ members: [Configuration.Member], as id: MemberID) {
        let hasStayed = formerMembers.contains { old in old.id == id && members.contains { $0.id == id && $0.sharesAddress(with: old) } }
        let earlier = formerMembers.filter { old in hasStayed && !members.contains { $0.id == old.id || $0.sharesAddress(with: old) } }
        let left = members.map { Configuration.Member(id: $0.id, name: $0.name, address: $0.endpoint) }
        formerMembers = Array((left + earlier).prefix(Self.mostFormerMembers))
    }

    /// The whole file. Earlier releases read and overwrite only the first line.
    public var lines: [String] {
        let members = formerMembers.map { "\(cluster) \(String($0.id.rawValue, radix: 16)) \($0.address) \($0.name)" }
        return [line] + members.map { "\(Self.checksum(of: $0)) \($0)" }
    }

    /// The file is overwritten in place, so it may end with the lines of another cluster, or with part of one.
    public init?(lines: [String]) {
        guard let record = lines.first.flatMap(StartRecord.init(line:)) else { return nil }
        self = record
        for line in lines.dropFirst() {
            let words = line.split(separator: " ", maxSplits: 4, omittingEmptySubsequences: false).map(String.init)
            guard words.count == 5, words[0] == Self.checksum(of: words.dropFirst().joined(separator: " ")) else { continue }
            guard words[1] == "\(cluster)", let id = UInt64(words[2], radix: 16) else { continue }
            formerMembers.append(Configuration.Member(id: MemberID(id), name: words[4], address: words[3]))
        }
    }
}

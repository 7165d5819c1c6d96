import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// The store of a stopped member, out of its directory alone: for a cluster that has lost its majority, or its only disk's health.
///
/// Every entry that can be read is applied, committed or not: what was acknowledged last may stand only here, and nobody is left to
/// ask. So it may also hold writes whose clients were never answered.
public struct Salvage: ~Copyable {
    public let member: MemberID
    /// Nil when it is damaged.
    public let identity: Identity?
    public var keyspace = Keyspace()
    /// Of the last entry that was applied.
    public private(set) var term: Term = 0
    public private(set) var configuration: PlacedConfiguration
    /// Why it does not go on to the last entry that this member had; empty when it does.
    public private(set) var missing: [String] = []
    /// The member had acknowledged entries up to this one, and knew that its disk had lost some of them.
    public private(set) var lostThrough: Index?

    /// The last entry that was applied.
    public var index: Index { keyspace.appliedIndex }

    /// Blocking. Nil when there is no member in the directory, or nothing that tells which one.
    public init?(_ directory: some DirectoryImage) {
        let found = Storage.inspect(directory)
        guard !found.isBlank, let member = found.member else { return nil }
        self.member = member
        identity = found.identity
        configuration = PlacedConfiguration(index: 0, configuration: found.bootstrap ?? Configuration(members: []))
        let snapshot = load(found.snapshots, from: directory)
        readLog(behind: snapshot, in: directory)
        if let lost = found.hardState?.lostThrough, LogPosition(index: index, term: term) < lost { lostThrough = lost.index }
    }

    /// The store of the newest snapshot that can be read, without the log. Blocking.
    public static func snapshot(in directory: some DirectoryImage) -> FrozenKeyspace? {
        for header in Storage.inspect(directory).snapshots.reversed() {
            var loaded = Keyspace()
            if (try? Replica.load(header, from: directory, into: &loaded)) != nil { return loaded.frozen() }
        }
        return nil
    }

    /// The last entry that a salvage would reach. Blocking; it builds no store.
    public static func end(of directory: some DirectoryImage) -> LogPosition {
        let found = Storage.inspect(directory)
        guard let member = found.member else { return .start }
        let snapshot = found.snapshots.last { header in
            var decoder = SnapshotDecoder(checking: ())
            let isRead = (try? Storage.content(of: header, from: directory) { try decoder.feed($0) }) != nil
            return isRead && (try? decoder.finishChecking())?.index == header.index
        }
        var end = snapshot.map { LogPosition(index: $0.index, term: $0.term) } ?? .start
        _ = Storage.salvage(directory, of: member, behind: snapshot) { end = $0.position }
        return end
    }

    /// The newest snapshot that is whole.
    private mutating func load(_ snapshots: [SnapshotHeader], from directory: some DirectoryImage) -> SnapshotHeader? {
        for header in snapshots.reversed() {
            var loaded = Keyspace()
            do {
                configuration = try Replica.load(header, from: directory, into: &loaded).configuration
                keyspace = loaded
                term = header.term
                return header
            } catch {
                missing.append(error.summary)
            }
        }
        return nil
    }

    private mutating func readLog(behind snapshot: SnapshotHeader?, in directory: some DirectoryImage) {
        var failure: String?
        let end = Storage.salvage(directory, of: member, behind: snapshot) { entry in
            guard failure == nil else { return }
            do throws(Keyspace.Unapplicable) {
                _ = try keyspace.apply(entry, wantsResult: false)
                term = entry.term
            } catch {
                failure = "entry \(entry.index) cannot be applied: \(error)"
            }
            guard entry.kind == .configuration, let placed = try? Configuration(decoding: entry.data) else { return }
            configuration = PlacedConfiguration(index: entry.index, configuration: placed)
        }
        if let failure = failure ?? end?.summary { missing.append(failure) }
    }
}

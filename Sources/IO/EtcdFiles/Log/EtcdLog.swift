public import Base
import Files

/// The write-ahead log of a stopped etcd member, versions 3.4 to 3.7. Opening it verifies every record. Entries stay on disk.
public struct EtcdLog {
    public struct Entry: Equatable, Sendable {
        public var term: Term
        public var changesMembers: Bool
        public var data: Bytes

        public init(term: Term, changesMembers: Bool, data: Bytes) {
            (self.term, self.changesMembers, self.data) = (term, changesMembers, data)
        }
    }

    public private(set) var member: MemberID = 0
    public private(set) var cluster: ClusterID = 0
    /// The highest term that the member has seen.
    public private(set) var term: Term = 0
    /// etcd does not sync this, so acknowledged entries may follow it.
    public private(set) var committed: Index = 0
    /// The newest committed snapshot.
    public private(set) var snapshot: (index: Index, term: Term) = (0, 0)
    public private(set) var firstIndex: Index = 1
    public private(set) var hasTornTail = false

    private let directory: String
    private var files: [BufferedFile] = []
    /// From `firstIndex` on.
    private var places: [(term: Term, offset: Int, count: UInt32, file: UInt32)] = []
    private var snapshots: [(index: Index, term: Term, file: Int, offset: Int)] = []

    public var lastIndex: Index { firstIndex.advanced(by: places.count - 1) }
    public var lastTerm: Term { places.last?.term ?? snapshot.term }

    /// The files named SEQUENCE-INDEX.wal, oldest first. Empty if the directory is missing.
    public static func fileNames(in directory: String) throws(EtcdFileError) -> [String] {
        let names: [String]
        do { names = try Folder.names(in: directory) } catch {
            guard error.isMissing else { throw EtcdFileError(error, on: directory) }
            return []
        }
        return names.filter { $0.utf8.count == 37 && $0.hasSuffix(".wal") && UInt64($0.prefix(16), radix: 16) != nil }.sorted()
    }

    public init(directory: String) throws(EtcdFileError) {
        self.directory = directory
        let names = try Self.fileNames(in: directory)
        var checksum: UInt32?
        for name in names {
            let segment = LogSegment(file: try BufferedFile("\(directory)/\(name)"))
            files.append(segment.file)
            hasTornTail = try segment.read(checksum: &checksum, isLast: name == names.last) { (record, data) throws(EtcdFileError) in
                try take(record, ProtoFields(data))
            }
        }
        guard member != 0, cluster != 0 else { throw damage("it names no member") }
        adoptNewestSnapshot()
        guard committed <= lastIndex else { throw damage("it ends at entry \(lastIndex), but entry \(committed) was committed") }
        term = max(term, lastTerm)
    }

    /// A snapshot from the leader replaces the entries written before it, if they end earlier or conflict with it.
    private mutating func adoptNewestSnapshot() {
        guard let newest = snapshots.filter({ $0.index <= committed }).max(by: { $0.index < $1.index }) else { return }
        snapshot = (newest.index, newest.term)
        let place = firstIndex.distance(to: newest.index)
        guard place >= places.count || place >= 0 && places[place].term != newest.term else { return }
        places = Array(places.dropFirst(place + 1).prefix { (Int($0.file), $0.offset) > (newest.file, newest.offset) })
        firstIndex = newest.index.next
    }

    /// The checksum does not cover a record's kind, so each record must also fit the ones before it.
    private mutating func take(_ record: LogSegment.Record, _ fields: ProtoFields) throws(EtcdFileError) {
        func counter(_ field: Int) throws(EtcdFileError) -> UInt64 {
            guard fields.number(field) < 1 << 60 else { throw .invalid("a term or index is out of range") }
            return fields.number(field)
        }
        switch record.kind {
        case .checksum: break
        case .metadata:
            let found = (MemberID(fields.number(1)), ClusterID(fields.number(2)))
            guard member == 0 || found == (member, cluster) else { throw .invalid("the record belongs to another member") }
            (member, cluster) = found
        case .state:
            guard try counter(1) >= term.rawValue, !fields.has(4) else { throw .invalid("invalid term and vote") }
            (term, committed) = (Term(fields.number(1)), Index(try counter(3)))
        case .snapshot: snapshots.append((Index(try counter(1)), Term(try counter(2)), files.count - 1, record.data.lowerBound))
        case .entry:
            let index = Index(try counter(3))
            guard fields.number(1) <= 1, index > committed, let count = UInt32(exactly: record.data.count) else {
                throw .invalid("entry \(index) has an unknown type, or replaces a committed entry")
            }
            let place = firstIndex.distance(to: index)
            if 0...places.count ~= place { places.removeLast(places.count - place) } else { (firstIndex, places) = (index, []) }
            places.append((Term(try counter(2)), record.data.lowerBound, count, UInt32(files.count - 1)))
        }
    }

    /// Visits every entry after `index`, committed or not. An error from `visit` is given the entry's place.
    public func forEachEntry(after index: Index, _ visit: (Index, Entry) throws(EtcdFileError) -> Void) throws(EtcdFileError) {
        try checkContinues(index)
        for index in index.next..<lastIndex.next {
            let place = places[firstIndex.distance(to: index)]
            let fields = try ProtoFields(files[Int(place.file)].read(at: place.offset, count: Int(place.count)))
            do {
                try visit(index, Entry(term: place.term, changesMembers: fields.flag(1), data: fields.bytes(4)))
            } catch {
                throw EtcdFileError("cannot replay entry \(index) of \(directory): \(error)", code: error.code)
            }
        }
    }

    /// Fails unless the log continues a database that has applied `index`.
    func checkContinues(_ index: Index) throws(EtcdFileError) {
        guard index <= lastIndex else { throw damage("it ends at entry \(lastIndex), but the database has applied entry \(index)") }
        guard index.next >= firstIndex else { throw damage("entries \(index.next) to \(firstIndex.previous) are missing") }
    }

    private func damage(_ what: String) -> EtcdFileError { .invalid("\(directory) is damaged: \(what)") }
}

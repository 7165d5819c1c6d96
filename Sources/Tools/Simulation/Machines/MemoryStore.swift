import Archive
import Base

/// An object store in memory, which can be away. Confined to whoever runs it.
final class MemoryStore: ObjectStore, @unchecked Sendable {
    /// In order of path.
    var objects: [(path: String, content: Bytes)] = []
    /// Every call fails after so many more. Nil: none does.
    var callsUntilOutage: Int?
    var isDenied = false
    private(set) var removedBases = 0

    init() {}

    func folders() throws(ArchiveError) -> [String] {
        try count()
        var folders: [String] = []
        for object in objects where folders.last.map({ !object.path.hasPrefix("\($0)/") }) ?? true {
            folders.append(String(object.path.prefix { $0 != "/" }))
        }
        return folders
    }

    func list(_ folder: String, after: String, before: String) throws(ArchiveError) -> [(name: String, bytes: Int)] {
        try count()
        return objects[place(of: "\(folder)/\(after)")..<max(place(of: "\(folder)/\(after)"), place(of: "\(folder)/\(before)"))]
            .map { (String(decoding: $0.path.utf8.dropFirst(folder.utf8.count + 1), as: UTF8.self), $0.content.count) }
    }

    func put(_ path: String, next: () throws(ArchiveError) -> Bytes?) throws(ArchiveError) {
        try count()
        var pieces: [Bytes] = []
        while let piece = try next() { pieces.append(piece) }
        if let old = find(path) { objects.remove(at: old) }
        objects.insert((path, Bytes(joining: pieces)), at: place(of: path))
        // The object has arrived, and the answer may be lost.
        try count()
    }

    func get(_ parts: [ObjectPart]) throws(ArchiveError) -> [Bytes] {
        try count()
        return try parts.map { part throws(ArchiveError) in
            guard let content = find(part.path).map({ objects[$0].content }) else { throw .missing(part.path) }
            return content[part.range.clamped(to: 0..<content.count)]
        }
    }

    func remove(_ paths: [String]) throws(ArchiveError) {
        for path in paths {
            try count()
            guard let place = find(path) else { continue }
            objects.remove(at: place)
            if path.split(separator: "/").contains("base") { removedBases += 1 }
        }
    }

    func discardDrafts(in folder: String) {}

    private func count() throws(ArchiveError) {
        guard !isDenied else { throw ArchiveError(.denied, "the store denies access") }
        guard let left = callsUntilOutage else { return }
        guard left > 0 else { throw ArchiveError(.unavailable, "the store is away") }
        callsUntilOutage = left - 1
    }

    private func find(_ path: String) -> Int? {
        let place = place(of: path)
        return place < objects.count && objects[place].path == path ? place : nil
    }

    private func place(of path: String) -> Int {
        var (low, high) = (0, objects.count)
        while low < high {
            let middle = (low + high) / 2
            if objects[middle].path < path { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

/// A key that hides nothing. Its ID is enough to keep timelines apart.
struct MemoryKey: ArchiveCipher, Equatable {
    private static let tagBytes = 16
    let keyID: String

    func salt(count: Int) -> Bytes { Bytes(repeatElement(0, count: count)) }
    func seal(_ plain: Bytes, context: Bytes, number: UInt64, head: Bytes) -> Bytes { Bytes(joining: [plain, salt(count: Self.tagBytes)]) }
    func open(_ sealed: Bytes, context: Bytes, number: UInt64, head: Bytes) -> Bytes? { sealed[0..<sealed.count - Self.tagBytes] }
}

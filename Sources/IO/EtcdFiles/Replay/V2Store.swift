import Base
import FoundationEssentials
import Glibc

/// The keys that clients have written through etcd's v2 API. They are not in the database, only in a `.snap` file and the log.
///
/// The log does not show which requests succeeded, since that can depend on etcd's count of changes, which includes changes of members.
/// A key that may exist therefore counts as present.
public struct V2Store {
    /// Invariant: etcd's key, if it exists, has this value and expires no later.
    private struct Key {
        /// Nil if unknown.
        var value: Bytes?
        /// In Unix nanoseconds.
        var expiry: Int64

        /// The state after a request that may or may not have replaced this key with `other`.
        func or(_ other: Key) -> Key { Key(value: value == other.value ? value : nil, expiry: max(expiry, other.expiry)) }
    }

    /// Field numbers of `etcdserverpb.Request`.
    private enum Field {
        static let method = 2, path = 3, value = 4, isDirectory = 5, previousValue = 6, previousIndex = 7, mustExist = 8
        static let expiry = 9, isRecursive = 12, time = 15, isRefresh = 17
    }

    /// etcd keeps its members under /0, and the users of the v2 API under /2.
    private static let root: Bytes = "/1"
    /// etcd takes an expiry before the year 2000 for none.
    private static let earliestExpiry: Int64 = 946_684_800_000_000_000

    /// By path. `DIRECTORY/` stands for all in-order keys of a directory, whose names are not in the log.
    private var present: [Bytes: Key] = [:]

    /// As clients name them, in order.
    public var keys: [String] { present.keys.map { String(decoding: $0.array.dropFirst(Self.root.count), as: UTF8.self) }.sorted() }

    /// etcd may be running.
    public init(_ folder: EtcdFolder) throws(EtcdFileError) {
        let log = try EtcdLog(directory: folder.logPath)
        let path = folder.snapshotPath(log.snapshot)
        let hasSnapshot = access(path, F_OK) == 0
        if hasSnapshot {
            guard let tree = V2Tree.root(in: path) else { throw .invalid("\(path) is damaged") }
            if let keys = tree["1"] { add(keys, at: Self.root) }
        }
        try log.forEachEntry(after: hasSnapshot ? log.snapshot.index : log.firstIndex.previous) { (_, entry) throws(EtcdFileError) in
            guard !entry.changesMembers, case let request = try LoggedRequest(entry.data), request.kind == .version2 else { return }
            apply(request.body)
        }
    }

    private mutating func add(_ tree: V2Tree, at path: Bytes) {
        if let children = tree.children {
            for (name, child) in children { add(child, at: path.appending(Bytes(utf8: "/\(name)"))) }
        } else {
            // JSON has replaced the bytes that are not UTF-8.
            let value = tree.value.flatMap { $0.unicodeScalars.contains("\u{fffd}") ? nil : Bytes(utf8: $0) }
            present[path] = Key(value: value, expiry: tree.expiresAt ?? .max)
        }
    }

    private mutating func apply(_ request: ProtoFields) {
        let method = request.bytes(Field.method)
        // The keys in an expired directory stay, because the request that gave it a TTL may have failed.
        if method == "SYNC" { return remove { _, key in key.expiry <= request.signed(Field.time) } }
        let slash = UInt8(ascii: "/")
        let names = request.bytes(Field.path).array.split(separator: slash)
        let path = Bytes(names.flatMap { [slash] + $0 })
        guard path == Self.root || path.hasPrefix(Self.root.appending("/")) else { return }
        switch method {
        case "POST": create(path.appending("/"), request)
        case "PUT": put(path, in: Bytes(names.dropLast().flatMap { [slash] + $0 }), request)
        case "DELETE": delete(path, request)
        default: break
        }
    }

    private func written(by request: ProtoFields) -> Key {
        let expiry = request.signed(Field.expiry)
        return Key(value: request.bytes(Field.value).compacted(), expiry: expiry < Self.earliestExpiry ? .max : expiry)
    }

    private func compares(_ request: ProtoFields) -> Bool {
        !request.bytes(Field.previousValue).isEmpty || request.flag(Field.previousIndex)
    }

    /// Whether the request's comparison holds for the key; nil if that is unknown.
    private func holds(_ request: ProtoFields, for key: Key) -> Bool? {
        let previous = request.bytes(Field.previousValue)
        if !previous.isEmpty, key.value != previous { return key.value == nil ? nil : false }
        return request.flag(Field.previousIndex) ? nil : true
    }

    private mutating func create(_ path: Bytes, _ request: ProtoFields) {
        guard !request.flag(Field.isDirectory) else { return }
        let new = written(by: request)
        present[path] = present[path]?.or(new) ?? new
    }

    private mutating func put(_ path: Bytes, in directory: Bytes, _ request: ProtoFields) {
        if request.has(Field.mustExist), !request.flag(Field.mustExist) { return create(path, request) }
        let isRefresh = request.flag(Field.isRefresh)
        var new = written(by: request)
        guard request.flag(Field.mustExist) || isRefresh || compares(request) else {
            present[path] = request.flag(Field.isDirectory) ? nil : new
            return
        }
        // The request may name an in-order key.
        let inOrderKey = present[directory.appending("/")].map { Key(value: nil, expiry: $0.expiry) }
        guard let old = present[path] ?? inOrderKey else { return }
        if isRefresh { new.value = old.value }
        switch holds(request, for: old) {
        case true?: present[path] = new
        case nil: present[path] = old.or(new)
        case false?: break
        }
    }

    private mutating func delete(_ path: Bytes, _ request: ProtoFields) {
        if compares(request) {
            if let key = present[path], holds(request, for: key) == true { present[path] = nil }
        } else if path != Self.root {
            present[path] = nil
            let prefix = path.appending("/")
            if request.flag(Field.isRecursive) { remove { path, _ in path.hasPrefix(prefix) } }
        }
    }

    private mutating func remove(where isGone: (Bytes, Key) -> Bool) { present = present.filter { !isGone($0.key, $0.value) } }
}

extension EtcdFolder {
    func snapshotPath(_ snapshot: (index: Index, term: Term)) -> String {
        "\(path)/snap/\(hexadecimal(snapshot.term.rawValue))-\(hexadecimal(snapshot.index.rawValue)).snap"
    }
}

/// A node of the tree in a `.snap` file. A directory may have more entries than `JSONText` reads.
struct V2Tree: Decodable {
    private enum CodingKeys: String, CodingKey {
        case value = "Value"
        case expiry = "ExpireTime"
        case children = "Children"
    }

    let value: String?
    private let expiry: String?
    /// Nil for a key.
    let children: [String: V2Tree]?

    subscript(name: String) -> V2Tree? { children?[name] }

    /// In Unix nanoseconds. Go writes the year 1 for none, and up to nine digits after the point.
    var expiresAt: Int64? {
        guard let expiry, let ms = try? WallTime.parse(expiry), (1_000..<9_000_000_000_000).contains(ms) else { return nil }
        let fraction = expiry.drop { $0 != "." }.dropFirst().prefix(while: \.isNumber)
        return Int64((fraction + "000000000").prefix(9)).map { Int64(ms / 1_000) * 1_000_000_000 + $0 }
    }

    /// Nil if the file is missing or damaged.
    static func root(in path: String) -> V2Tree? {
        struct Store: Decodable {
            enum CodingKeys: String, CodingKey { case root = "Root" }
            let root: V2Tree
        }
        guard let file = try? BufferedFile(path), let envelope = try? ProtoFields(file.read(at: 0, count: file.size)),
            CRC32C.of(envelope.bytes(2)) == envelope.number(1)
        else { return nil }
        return try? JSONDecoder().decode(Store.self, from: Data(envelope.message(2).bytes(1).array)).root
    }
}

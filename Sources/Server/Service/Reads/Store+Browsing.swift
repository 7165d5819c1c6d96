import Base
import Glibc
import Keyspace

/// A key, or all keys of a folder.
public struct Usage: Sendable, Equatable {
    /// The whole key, or the folder's prefix with its slash.
    public let name: Bytes
    public let isFolder: Bool
    public var keys = 0
    /// Of keys and values.
    public var bytes = 0
}

public struct UsageQuery: Sendable {
    let prefix: Bytes
    let after: Bytes
    let limit: Int

    /// `after`: the last name of the previous page.
    public init(prefix: Bytes, after: Bytes = Bytes(), limit: Int) { (self.prefix, self.after, self.limit) = (prefix, after, limit) }
}

public struct UsagePage: Sendable {
    /// In byte order.
    public var children: [Usage] = []
    public var hasMore = false
    /// Of all keys under the prefix, or of all that match a search. Only the first page has the totals.
    public var total: (keys: Int, bytes: Int)?
    public let revision: UInt64
}

// Folders and search, for people who browse. Both walk the keys under the prefix, off the loop.
extension Store {
    /// Lists the keys and folders directly under a prefix. A folder ends at the first slash after the prefix.
    public func usage(_ call: Call, _ query: UsageQuery, _ freshness: Freshness = .linearizable, then: @escaping (UsagePage) -> Void) {
        scan(call, .read(.prefix(query.prefix)), freshness, { $0.browse(query, matching: nil) }, then: then)
    }

    /// Lists the keys under a prefix whose names contain `text`.
    public func search(
        _ call: Call, _ query: UsageQuery, for text: Bytes, _ freshness: Freshness = .linearizable, then: @escaping (UsagePage) -> Void
    ) {
        scan(call, .read(.prefix(query.prefix)), freshness, { $0.browse(query, matching: text) }, then: then)
    }
}

extension FrozenKeyspace {
    private static let pageBytes = 1 << 20

    fileprivate func browse(_ query: UsageQuery, matching text: Bytes?) -> UsagePage {
        var (page, total, nameBytes) = (UsagePage(revision: revision), (keys: 0, bytes: 0), 0)
        var scan = KeyScan(.prefix(query.prefix), startAfter: query.after)
        while !scan.isFinished, !page.hasMore || query.after.isEmpty {
            for entry in entries(&scan, withValues: false, maxKeys: 1_000, maxBytes: .max) {
                if let text, entry.key.position(of: text, from: 0) == nil { continue }
                let bytes = entry.key.count + entry.value.size
                total = (total.keys + 1, total.bytes + bytes)
                guard !page.hasMore else { continue }
                let slash = text == nil ? entry.key.position(of: "/", from: query.prefix.count) : nil
                let name = slash.map { entry.key[0..<$0 + 1] } ?? entry.key
                guard name != query.after else { continue }
                if name != page.children.last?.name {
                    page.hasMore = page.children.count >= query.limit || nameBytes >= Self.pageBytes
                    guard !page.hasMore else { continue }
                    page.children.append(Usage(name: name.compacted(), isFolder: slash != nil))
                    nameBytes += name.count
                }
                page.children[page.children.count - 1].keys += 1
                page.children[page.children.count - 1].bytes += bytes
            }
        }
        if query.after.isEmpty { page.total = total }
        return page
    }
}

extension Bytes {
    fileprivate func position(of text: Bytes, from start: Int) -> Int? {
        guard !text.isEmpty else { return start }
        return withUnsafeBytes { all in
            text.withUnsafeBytes { text in
                stride(from: start, through: all.count - text.count, by: 1).first {
                    all[$0] == text[0] && memcmp(all.baseAddress! + $0, text.baseAddress!, text.count) == 0
                }
            }
        }
    }
}

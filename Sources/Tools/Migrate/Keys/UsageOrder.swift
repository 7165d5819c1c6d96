import Base
import Client
import Keyspace
import Synchronization
import Wire

/// `du [PREFIX] [--limit N]`
struct UsageOrder: Equatable, Sendable {
    private static let defaultRows: UInt64 = 50

    var prefix: Bytes
    var limit: Int

    init(_ arguments: Arguments) throws(UsageError) {
        try arguments.expect(0...1)
        prefix = arguments.words.first ?? Bytes()
        let rows = try arguments.number("--limit", from: 0) ?? Self.defaultRows
        limit = rows == 0 ? .max : Int(clamping: rows)
    }
}

extension Runner {
    func usage(_ order: UsageOrder) async throws(ClientError) -> Printed {
        let state = Mutex(FolderSizes(prefix: order.prefix, limit: order.limit))
        let bar = ProgressBar()
        defer { bar.clear() }
        let revision = try await client.eachEntry(Wire.RangeRequest(.prefix(order.prefix), .values, at: 0, .linearizable)) { entries in
            state.withLock { sizes in
                for entry in entries { sizes.add(entry) }
                bar.show(0, of: 0, "scanned \(countedKeys(sizes.total.keys))")
            }
            return true
        }
        let sizes = state.withLock { $0 }
        // The sizes are still useful if the status is denied or unavailable.
        let status = try? await client.status()
        return style == .json ? Printed(line: sizes.json(revision, status).text) : Printed(lines: sizes.lines(status))
    }
}

extension FolderSizes {
    fileprivate func json(_ revision: UInt64, _ status: Wire.Status?) -> JSONText {
        let entries = largest.map { row in
            JSONText.of([("name", ResultPrinter.json(row.name)), ("folder", row.isFolder), ("keys", row.keys), ("bytes", row.bytes)])
        }
        return .of([
            ("entries", entries), ("omitted", rowCount - entries.count), ("keys", total.keys), ("bytes", total.bytes),
            ("revision", revision), ("store_bytes", status?.storeBytes), ("quota_bytes", status?.quotaBytes),
        ])
    }

    fileprivate func lines(_ status: Wire.Status?) -> [String] {
        var table = TextTable([("SIZE", .right), ("KEYS", .right), ("NAME", .left)])
        func add(_ row: Row, _ label: String) {
            table.add([ProgressBar.size(UInt64(row.bytes)), BenchReport.grouped(UInt64(row.keys))], note: label)
        }
        let shown = largest
        var rest = total
        for row in shown {
            add(row, Quoting.word(row.name))
            rest.keys -= row.keys
            rest.bytes -= row.bytes
        }
        if rest.keys > 0 { add(rest, "(\(BenchReport.grouped(UInt64(rowCount - shown.count))) more; --limit 0 shows all)") }
        add(total, "(total)")
        guard let status, status.quotaBytes > 0 else { return table.lines }
        let (used, quota) = (ProgressBar.size(status.storeBytes), ProgressBar.size(status.quotaBytes))
        return table.lines + ["", "The store uses \(used) of its \(quota) quota, including per-key overhead."]
    }
}

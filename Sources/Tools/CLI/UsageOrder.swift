import Base
import Client
import Console
import Keyspace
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
        let report = try await client.folders(under: order.prefix, limit: order.limit)
        // The sizes are still useful if these are denied or unavailable.
        let status = try? await client.status()
        let quotas = ((try? await client.quotas()) ?? []).filter {
            $0.quota.prefix.hasPrefix(order.prefix) || order.prefix.hasPrefix($0.quota.prefix)
        }
        guard style != .json else { return Printed(line: report.json(status, quotas).text) }
        return Printed(lines: report.lines(status) + (quotas.isEmpty ? [] : [""] + quotas.lines))
    }
}

extension FolderSize: JSONValue {
    package var json: JSONText {
        .of([("name", ResultPrinter.json(name)), ("folder", isFolder), ("keys", size.keys), ("bytes", size.bytes)])
    }
}

extension FolderReport {
    fileprivate func json(_ status: Wire.Status?, _ quotas: [QuotaUse]) -> JSONText {
        .of([
            ("entries", rows), ("omitted", rowCount - rows.count), ("keys", total.keys), ("bytes", total.bytes),
            ("revision", revision), ("store_bytes", status?.storeBytes), ("quota_bytes", status?.quotaBytes), ("quotas", quotas),
        ])
    }

    fileprivate func lines(_ status: Wire.Status?) -> [String] {
        var table = TextTable([("SIZE", .right), ("KEYS", .right), ("NAME", .left)])
        func add(_ row: KeySize, _ label: String) {
            table.add([ProgressBar.size(UInt64(row.bytes)), grouped(UInt64(row.keys))], note: label)
        }
        for row in rows { add(row.size, Quoting.word(row.name)) }
        let rest = rows.reduce(total) { $0 - $1.size }
        if rest.keys > 0 { add(rest, "(\(grouped(UInt64(rowCount - rows.count))) more; --limit 0 shows all)") }
        add(total, "(total)")
        guard let status, status.quotaBytes > 0 else { return table.lines }
        let (used, quota) = (ProgressBar.size(status.storeBytes), ProgressBar.size(status.quotaBytes))
        return table.lines + ["", "The store uses \(used) of its \(quota) quota, including per-key overhead."]
    }
}

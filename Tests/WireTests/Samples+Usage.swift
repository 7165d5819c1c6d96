import Base
import Keyspace
import Wire

extension Random {
    private mutating func size() -> KeySize { KeySize(keys: Int(number() >> 2), bytes: Int(number() >> 2)) }

    mutating func usage(_ codec: Wire.Codec) -> [Sample] {
        func count(_ number: Int) -> Any { json(UInt64(number)) }
        let (folder, total, limit) = (FolderSize(name: key(), isFolder: bool(), size: size()), size(), size().keys + 1)
        let row: [String: Any] = [
            "name": json(folder.name), "folder": folder.isFolder, "keys": count(folder.size.keys), "bytes": count(folder.size.bytes),
        ]
        let report = FolderReport(rows: [folder], rowCount: limit, total: total, revision: number())
        var quota = PrefixQuota(key(), bytes: bool() ? nil : size().bytes, keys: bool() ? nil : size().keys, isForEach: bool())
        quota.requests = limit
        let rule = merged(
            ["prefix": json(quota.prefix), "each": quota.isForEach, "requests": count(limit)], quota.bytes.map { ["bytes": count($0)] },
            quota.keys.map { ["keys": count($0)] })
        var uses = [QuotaUse(quota, used: total, folders: [folder])]
        uses[0].baseline = 77
        let use: [String: Any] = [
            "quota": rule, "used_keys": count(total.keys), "used_bytes": count(total.bytes), "folders": [row], "baseline_bytes": count(77),
        ]
        return [
            Sample(
                "UsageRequest", codec.encodeUsageRequest(prefix: quota.prefix, limit: limit),
                ["prefix": json(quota.prefix), "limit": count(limit)]
            ) { [quota] in
                try decoding($0, codec.decodeUsageRequest) == (quota.prefix, limit)
            },
            Sample(
                "UsageResponse", codec.encode(report),
                [
                    "rows": [row], "row_count": count(limit), "keys": count(total.keys), "bytes": count(total.bytes),
                    "revision": json(report.revision),
                ]
            ) { try decoding($0, codec.decodeFolderReport) == report },
            Sample("SetQuotaRequest", codec.encode(quota), ["quota": rule]) { [quota] in try decoding($0, codec.decodePrefixQuota) == quota
            },
            Sample("ListQuotasResponse", codec.encode(quotas: uses), ["quotas": [use]]) { [uses] in
                try decoding($0, codec.decodeQuotas) == uses
            },
        ]
    }

    mutating func notableEvents(_ codec: Wire.Codec) -> [Sample] {
        let event = NotableEvent(timeMs: number(), kind: "election", text: "became the leader", isWarning: true)
        let fields: [String: Any] = ["time_ms": json(event.timeMs), "kind": event.kind, "text": event.text, "warning": true]
        return [
            Sample("EventsResponse", codec.encode(notable: [event]), ["events": [fields]]) {
                try decoding($0, codec.decodeNotableEvents) == [event]
            }
        ]
    }

    mutating func top(_ codec: Wire.Codec) -> [Sample] {
        func row(_ name: Bytes) -> (value: LoadReport.Row, fields: [String: Any]) {
            var (counts, fields) = (LoadCounts(), ["name": json(name)] as [String: Any])
            for column in LoadCounts.Column.allCases {
                counts[column] = number()
                fields[column.name] = json(counts[column])
            }
            return (LoadReport.Row(name: name, counts: counts), fields)
        }
        let (seconds, total, client, prefix, method) = (number(), row(""), row("c"), row("p"), row("m"))
        var report = LoadReport()
        (report.duration, report.total) = (.milliseconds(number() >> 32), total.value.counts)
        report.rows = [.client: [client.value], .prefix: [prefix.value], .method: [method.value]]
        let fields: [String: Any] = [
            "duration_ms": json(report.duration.milliseconds), "total": total.fields, "clients": [client.fields],
            "prefixes": [prefix.fields], "methods": [method.fields],
        ]
        return [
            Sample("TopRequest", codec.encodeTopRequest(seconds: seconds), ["seconds": json(seconds)]) {
                try decoding($0, codec.decodeTopRequest) == seconds
            },
            Sample("TopResponse", codec.encode(report), fields) { [report] in try decoding($0, codec.decodeLoadReport) == report },
        ]
    }
}

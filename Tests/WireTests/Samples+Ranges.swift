import Base
import Keyspace
import Wire

extension Random {
    mutating func rangeRequest(_ codec: Wire.Codec) -> Sample {
        let content = pick([Wire.RangeRequest.Content.values, .keysAlone, .count])
        let consistency = pick([Wire.Consistency.linearizable, .lease, .local])
        let (start, end) = (data(), bool() ? nil : key())
        let request = Wire.RangeRequest(
            .span(from: start, before: end), after: data(), limit: number(), content, at: revision(), consistency)
        let fields: [String: Any] = [
            "span": ["start": json(start), "end": json(end ?? "")], "start_after": json(request.after), "limit": json(request.limit),
            "keys_only": content == .keysAlone, "count_only": content == .count, "at_revision": json(request.revision),
            "consistency": consistency.rawValue,
        ]
        return Sample("RangeRequest", codec.encode(request), fields) { try decoding($0, codec.decodeRange) == request }
    }

    mutating func rangeResponse(_ codec: Wire.Codec) -> Sample {
        let withValues = bool()
        let entries = (0..<below(4)).map { _ in
            KeyEntry(
                key: key(), value: withValues ? value() : .data(Bytes()), created: number(), modified: number(), version: number(),
                lease: number())
        }
        let page = Wire.RangePage(entries: entries, revision: revision(), count: number(), cluster: ClusterID(number()))
        let found = entries.map { entry in
            merged(
                [
                    "key": json(entry.key), "revision": json(entry.modified), "created": json(entry.created),
                    "version": json(entry.version), "lease": json(entry.lease),
                ], withValues ? ["value": json(entry.value)] : [:])
        }
        return Sample(
            "RangeResponse",
            codec.encodeRange(entries, withValues: withValues, count: page.count, revision: page.revision, cluster: page.cluster),
            ["entries": found, "revision": json(page.revision), "count": json(page.count), "cluster_id": json(page.cluster.rawValue)]
        ) { try decoding($0, codec.decodeRangeResponse) == page }
    }
}

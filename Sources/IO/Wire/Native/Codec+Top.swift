import Base
import CProto
import CProtobufC

extension Wire.Codec {
    public func encodeTopRequest(seconds: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__top_request__init)
        message.pointee.seconds = seconds
        return pack(message)
    }

    public func decodeTopRequest(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(swiftwater__v1__top_request__unpack, "TopRequest", span) { $0.seconds }
    }

    public func encode(_ report: LoadReport) -> Bytes {
        let message = arena.make(swiftwater__v1__top_response__init)
        message.pointee.duration_ms = report.duration.milliseconds
        message.pointee.total = build(row: LoadReport.Row(name: Bytes(), counts: report.total))
        (message.pointee.n_clients, message.pointee.clients) = build(report.rows[.client, default: []].map(build(row:)))
        (message.pointee.n_prefixes, message.pointee.prefixes) = build(report.rows[.prefix, default: []].map(build(row:)))
        (message.pointee.n_methods, message.pointee.methods) = build(report.rows[.method, default: []].map(build(row:)))
        return pack(message)
    }

    public func decodeLoadReport(_ span: RawSpan) throws(Wire.DecodeFailure) -> LoadReport {
        try unpack(swiftwater__v1__top_response__unpack, "TopResponse", span) { message in
            var report = LoadReport()
            report.duration = .milliseconds(message.duration_ms)
            report.total = message.total?.pointee.value.counts ?? LoadCounts()
            report.rows[.client] = (0..<message.n_clients).compactMap { message.clients[$0]?.pointee.value }
            report.rows[.prefix] = (0..<message.n_prefixes).compactMap { message.prefixes[$0]?.pointee.value }
            report.rows[.method] = (0..<message.n_methods).compactMap { message.methods[$0]?.pointee.value }
            return report
        }
    }

    private func build(row: LoadReport.Row) -> UnsafeMutablePointer<Swiftwater__V1__LoadRow>? {
        let (message, counts) = (arena.make(swiftwater__v1__load_row__init), row.counts)
        message.pointee.name = copy(row.name)
        (message.pointee.requests, message.pointee.time_us) = (counts[.requests], counts[.microseconds])
        (message.pointee.bytes_in, message.pointee.bytes_out) = (counts[.bytesIn], counts[.bytesOut])
        (message.pointee.keys_examined, message.pointee.failed_comparisons) = (counts[.keysExamined], counts[.failedComparisons])
        (message.pointee.watch_bytes, message.pointee.leases_granted) = (counts[.watchBytes], counts[.leasesGranted])
        message.pointee.refused = counts.refused
        return message
    }
}

extension Swiftwater__V1__LoadRow {
    fileprivate var value: LoadReport.Row {
        var counts = LoadCounts()
        counts.values = SIMD8(requests, bytes_in, bytes_out, keys_examined, failed_comparisons, watch_bytes, leases_granted, time_us)
        counts.refused = refused
        return LoadReport.Row(name: name.owned, counts: counts)
    }
}

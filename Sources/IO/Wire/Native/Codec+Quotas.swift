import Base
import CProto
import CProtobufC
import Keyspace

// The sizes and quotas of prefixes.
extension Wire.Codec {
    public func encodeUsageRequest(prefix: Bytes, limit: Int) -> Bytes {
        let message = arena.make(swiftwater__v1__usage_request__init)
        (message.pointee.prefix, message.pointee.limit) = (copy(prefix), limit == .max ? 0 : UInt64(limit))
        return pack(message)
    }

    public func decodeUsageRequest(_ span: RawSpan) throws(Wire.DecodeFailure) -> (prefix: Bytes, limit: Int) {
        try unpack(swiftwater__v1__usage_request__unpack, "UsageRequest", span) { message throws(Wire.DecodeFailure) in
            (try message.prefix.bound("prefix"), message.limit == 0 ? .max : Int(clamping: message.limit))
        }
    }

    public func encode(_ report: FolderReport) -> Bytes {
        let message = arena.make(swiftwater__v1__usage_response__init)
        (message.pointee.n_rows, message.pointee.rows) = build(report.rows.map(build(folder:)))
        (message.pointee.row_count, message.pointee.revision) = (UInt64(report.rowCount), report.revision)
        (message.pointee.keys, message.pointee.bytes) = (UInt64(report.total.keys), UInt64(report.total.bytes))
        return pack(message)
    }

    public func decodeFolderReport(_ span: RawSpan) throws(Wire.DecodeFailure) -> FolderReport {
        try unpack(swiftwater__v1__usage_response__unpack, "UsageResponse", span) { message in
            FolderReport(
                rows: (0..<message.n_rows).compactMap { message.rows[$0]?.pointee.value }, rowCount: Int(clamping: message.row_count),
                total: KeySize(keys: Int(clamping: message.keys), bytes: Int(clamping: message.bytes)), revision: message.revision)
        }
    }

    public func encode(_ quota: PrefixQuota) -> Bytes {
        let message = arena.make(swiftwater__v1__set_quota_request__init)
        message.pointee.quota = build(quota: quota)
        return pack(message)
    }

    public func decodePrefixQuota(_ span: RawSpan) throws(Wire.DecodeFailure) -> PrefixQuota {
        try unpack(swiftwater__v1__set_quota_request__unpack, "SetQuotaRequest", span) { message throws(Wire.DecodeFailure) in
            guard let quota = message.quota else { throw .missing("quota") }
            return quota.pointee.value
        }
    }

    public func decodeListQuotasRequest(_ span: RawSpan) throws(Wire.DecodeFailure) {
        try unpack(swiftwater__v1__list_quotas_request__unpack, "ListQuotasRequest", span) { _ in }
    }

    public func encode(quotas: [QuotaUse]) -> Bytes {
        let message = arena.make(swiftwater__v1__list_quotas_response__init)
        (message.pointee.n_quotas, message.pointee.quotas) = build(quotas.map(build(use:)))
        return pack(message)
    }

    public func decodeQuotas(_ span: RawSpan) throws(Wire.DecodeFailure) -> [QuotaUse] {
        try unpack(swiftwater__v1__list_quotas_response__unpack, "ListQuotasResponse", span) { message in
            (0..<message.n_quotas).compactMap { place in
                guard let use = message.quotas[place]?.pointee, let quota = use.quota else { return nil }
                var decoded = QuotaUse(
                    quota.pointee.value, used: KeySize(keys: Int(clamping: use.used_keys), bytes: Int(clamping: use.used_bytes)),
                    folders: (0..<use.n_folders).compactMap { use.folders[$0]?.pointee.value })
                decoded.baseline = Int(clamping: min(use.baseline_bytes, UInt64(StoreSettings.mostQuota)))
                return decoded
            }
        }
    }

    private func build(folder: FolderSize) -> UnsafeMutablePointer<Swiftwater__V1__FolderSize>? {
        let message = arena.make(swiftwater__v1__folder_size__init)
        (message.pointee.name, message.pointee.folder) = (copy(folder.name), folder.isFolder ? 1 : 0)
        (message.pointee.keys, message.pointee.bytes) = (UInt64(folder.size.keys), UInt64(folder.size.bytes))
        return message
    }

    private func build(quota: PrefixQuota) -> UnsafeMutablePointer<Swiftwater__V1__PrefixQuota> {
        let message = arena.make(swiftwater__v1__prefix_quota__init)
        (message.pointee.prefix, message.pointee.each) = (copy(quota.prefix), quota.isForEach ? 1 : 0)
        message.pointee.requests = UInt64(truncatingIfNeeded: quota.requests ?? 0)
        if let bytes = quota.bytes {
            (message.pointee.size_case, message.pointee.bytes) = (
                SWIFTWATER__V1__PREFIX_QUOTA__SIZE_BYTES, UInt64(truncatingIfNeeded: bytes)
            )
        }
        if let keys = quota.keys {
            (message.pointee.count_case, message.pointee.keys) = (
                SWIFTWATER__V1__PREFIX_QUOTA__COUNT_KEYS, UInt64(truncatingIfNeeded: keys)
            )
        }
        return message
    }

    private func build(use: QuotaUse) -> UnsafeMutablePointer<Swiftwater__V1__QuotaUse>? {
        let message = arena.make(swiftwater__v1__quota_use__init)
        message.pointee.quota = build(quota: use.quota)
        message.pointee.baseline_bytes = UInt64(use.baseline)
        (message.pointee.used_keys, message.pointee.used_bytes) = (UInt64(use.used.keys), UInt64(use.used.bytes))
        (message.pointee.n_folders, message.pointee.folders) = build(use.folders.map(build(folder:)))
        return message
    }
}

extension Swiftwater__V1__FolderSize {
    fileprivate var value: FolderSize {
        FolderSize(name: name.owned, isFolder: folder != 0, size: KeySize(keys: Int(clamping: keys), bytes: Int(clamping: bytes)))
    }
}

extension Swiftwater__V1__PrefixQuota {
    fileprivate var value: PrefixQuota {
        var quota = PrefixQuota(
            prefix.owned, bytes: size_case == SWIFTWATER__V1__PREFIX_QUOTA__SIZE_BYTES ? Int(clamping: bytes) : nil,
            keys: count_case == SWIFTWATER__V1__PREFIX_QUOTA__COUNT_KEYS ? Int(clamping: keys) : nil, isForEach: self.each != 0)
        quota.requests = requests == 0 ? nil : Int(clamping: requests)
        return quota
    }
}

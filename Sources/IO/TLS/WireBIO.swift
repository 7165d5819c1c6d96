import COpenSSL

/// OpenSSL's side of the wire: a BIO that reads what a filter lends, and writes into the loop's buffer.
enum WireBIO {
    nonisolated(unsafe) static let method: OpaquePointer = {
        guard let method = BIO_meth_new(BIO_get_new_index() | Int32(BIO_TYPE_SOURCE_SINK), "swiftwater") else {
            preconditionFailure("out of memory")
        }
        BIO_meth_set_read(method, readWire)
        BIO_meth_set_write(method, writeWire)
        BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        return method
    }()
}

private func readWire(_ bio: OpaquePointer?, _ room: UnsafeMutablePointer<CChar>?, _ count: Int32) -> Int32 {
    let filter = TLSFilter.of(bio)
    swiftwater_bio_clear_retry(bio)
    let taken = min(Int(count), filter.lent.count)
    guard taken > 0, let room else {
        swiftwater_bio_retry_read(bio)
        return -1
    }
    UnsafeMutableRawPointer(room).copyMemory(from: filter.lent.baseAddress!, byteCount: taken)
    filter.lent = UnsafeRawBufferPointer(rebasing: filter.lent[taken...])
    return Int32(taken)
}

private func writeWire(_ bio: OpaquePointer?, _ bytes: UnsafePointer<CChar>?, _ count: Int32) -> Int32 {
    let filter = TLSFilter.of(bio)
    if count > 0 { filter.write(UnsafeRawBufferPointer(start: bytes, count: Int(count))) }
    return count
}

import Base
import CNGHTTP2
import Glibc

/// What came in a request's header fields.
struct RequestHead: ~Copyable {
    enum Fault { case method, contentType, path, timeout, headerList }

    /// Custom metadata, still in nghttp2's buffers.
    private var fields: [(name: OpaquePointer, value: OpaquePointer)] = []
    /// Replaces `fields` in a head from an I/O thread, because nghttp2's buffers cannot cross threads. See `InputLog.append(headOf:)`.
    var packedFields = Bytes()
    var fieldCount = 0
    /// As RFC 9113, 6.5.2 counts: names, values, and 32 for each field.
    var listBytes = 0
    /// Memory of the fields. nghttp2 allocates each name and each value apart.
    var memoryBytes: Int { listBytes + 96 * fieldCount }
    /// `memoryBytes`, once it is accounted for.
    var keptBytes = 0
    /// `ServerOptions.maxHeaderListBytes`.
    var listLimit = 0
    /// The value of `token` or `authorization`, among `fields`.
    var token: UnsafeRawBufferPointer?
    var isPost = false
    var isGRPC = false
    var timeout: Interval?
    var hasBadTimeout = false
    /// The start of the compression's name; empty for identity.
    var encoding = ""

    /// No compression has a longer name.
    static let maxEncodingBytes = 15
    /// HPACK can name a list of this size in a few bytes, so such a list counts as a compressed message.
    static let longListBytes = 4 << 10

    mutating func add(_ name: OpaquePointer, _ value: OpaquePointer) {
        nghttp2_rcbuf_incref(name)
        nghttp2_rcbuf_incref(value)
        fields.append((name, value))
        fieldCount += 1
    }

    mutating func removeAll() {
        for field in fields {
            nghttp2_rcbuf_decref(field.name)
            nghttp2_rcbuf_decref(field.value)
        }
        fields.removeAll(keepingCapacity: fields.count <= 16)
        if !packedFields.isEmpty { packedFields = Bytes() }
        fieldCount = 0
        token = nil
        listBytes = 0
        keptBytes = 0
        isPost = false
        isGRPC = false
        timeout = nil
        hasBadTimeout = false
        if !encoding.isEmpty { encoding = "" }
    }

    private func find(_ name: String) -> UnsafeRawBufferPointer? {
        var name = name
        return name.withUTF8 { wanted in
            var last: UnsafeRawBufferPointer?
            forEach { if $0.count == wanted.count, $0.elementsEqual(wanted) { last = $1 } }
            return last
        }
    }

    /// Nil also for a value that is not ASCII: gRPC does not allow it, and `String` is slow to decode and to compare it.
    func text(_ name: String) -> String? {
        guard let value = find(name), value.allSatisfy({ $0 < 0x80 }) else { return nil }
        return String(decoding: value, as: UTF8.self)
    }

    func bytes(_ name: String) -> Bytes? {
        guard let value = find(name) else { return nil }
        var metadata = Metadata()
        metadata.addReceived(name: name, value: value)
        return metadata.bytes(name)
    }

    func forEach(_ body: (_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Void) {
        for field in fields { body(field.name.contents, field.value.contents) }
        packedFields.withUnsafeBytes {
            var reader = InputLog.Reader(rest: $0)
            while !reader.rest.isEmpty { body(reader.readBytes(), reader.readBytes()) }
        }
    }

    var metadata: Metadata {
        var metadata = Metadata()
        forEach { name, value in
            if name.first != UInt8(ascii: ":") { metadata.addReceived(name: String(decoding: name, as: UTF8.self), value: value) }
        }
        return metadata
    }
}

extension OpaquePointer {
    /// The bytes of a `nghttp2_rcbuf`: there as long as it is held.
    var contents: UnsafeRawBufferPointer {
        let text = nghttp2_rcbuf_get_buf(self)
        return UnsafeRawBufferPointer(start: text.base, count: text.len)
    }
}

extension UnsafeRawBufferPointer {
    func equals(_ text: StaticString) -> Bool {
        guard count == text.utf8CodeUnitCount, let baseAddress else { return count == 0 && text.utf8CodeUnitCount == 0 }
        return memcmp(baseAddress, text.utf8Start, count) == 0
    }

    func hasPrefix(_ text: StaticString) -> Bool {
        count >= text.utf8CodeUnitCount
            && UnsafeRawBufferPointer(rebasing: self[..<text.utf8CodeUnitCount]).equals(text)
    }
}

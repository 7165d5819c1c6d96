import CNGHTTP2

/// Checks that a request is well formed (RFC 9113, 8.1 to 8.3).
///
/// nghttp2 can do this too, but it always rejects an `:authority` that is not a host and port. etcd's Go client 3.5.0 sends
/// `#initially=[…]` there, and later versions send whatever the user typed as the endpoint.
struct RequestSyntax {
    private struct Seen: OptionSet {
        let rawValue: UInt8
        static let method = Seen(rawValue: 1)
        static let scheme = Seen(rawValue: 2)
        static let path = Seen(rawValue: 4)
        static let authority = Seen(rawValue: 8)
        static let regularField = Seen(rawValue: 16)
    }

    private var seen: Seen = []
    private var hasBadField = false
    /// Bytes that `content-length` announced and that have not arrived yet.
    private var missingBytes: Int?

    /// Whether the header block is valid, once all its fields are taken.
    var hasValidHead: Bool { !hasBadField && seen.isSuperset(of: [.method, .scheme, .path]) }
    /// Whether the request may end here.
    var hasWholeBody: Bool { missingBytes ?? 0 == 0 }

    mutating func take(name: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
        guard !hasBadField else { return }
        hasBadField = !(name.first == UInt8(ascii: ":") ? takePseudoField(name, value) : takeRegularField(name, value))
    }

    /// Returns false when the body exceeds its `content-length`.
    mutating func take(bodyBytes count: Int) -> Bool {
        missingBytes? -= count
        return missingBytes ?? 0 >= 0
    }

    private mutating func takePseudoField(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Bool {
        guard !seen.contains(.regularField) else { return false }
        if name.equals(":method") { return seen.insert(.method).inserted && value.passes(nghttp2_check_method) }
        if name.equals(":scheme") { return seen.insert(.scheme).inserted && !value.isEmpty }
        if name.equals(":authority") { return seen.insert(.authority).inserted && value.passes(nghttp2_check_header_value) }
        guard name.equals(":path"), value.hasPrefix("/") || value.equals("*") else { return false }
        return seen.insert(.path).inserted && value.passes(nghttp2_check_path)
    }

    private mutating func takeRegularField(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Bool {
        seen.insert(.regularField)
        guard name.passes(nghttp2_check_header_name), value.passes(nghttp2_check_header_value) else { return false }
        if name.equals("content-length") {
            guard missingBytes == nil, value.allSatisfy({ UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }) else { return false }
            missingBytes = Int(String(decoding: value, as: UTF8.self))
            return missingBytes != nil
        }
        let isForConnection =
            name.equals("connection") || name.equals("keep-alive") || name.equals("proxy-connection") || name.equals("transfer-encoding")
            || name.equals("upgrade")
        return !isForConnection
    }
}

extension UnsafeRawBufferPointer {
    fileprivate func passes(_ check: (UnsafePointer<UInt8>?, Int) -> Int32) -> Bool {
        check(baseAddress?.assumingMemoryBound(to: UInt8.self), count) != 0
    }
}

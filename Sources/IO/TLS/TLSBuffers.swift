import EventLoop

/// What the connections of one loop need while one of them is at work. Confined to the loop.
final class TLSBuffers {
    static let plainBytes = 64 << 10
    /// So many connections keep OpenSSL's 34 KiB of record buffers. For the others it allocates and frees one with each record.
    static let mostKeepers = 16

    var keepers = 0
    /// See `HandshakeLimits.halfSent`.
    var halfSent = 0
    var lastHalfSent = 0
    let plain = UnsafeMutableRawPointer.allocate(byteCount: plainBytes, alignment: 64)
    private(set) var wire = UnsafeMutableRawPointer.allocate(byteCount: 256 << 10, alignment: 64)
    private var room = 256 << 10
    var wireCount = 0

    deinit {
        plain.deallocate()
        wire.deallocate()
    }

    static func shared(on loop: Loop) -> TLSBuffers {
        let name = ObjectIdentifier(Self.self)
        if let known = loop.residents[name] as? TLSBuffers { return known }
        let new = TLSBuffers()
        loop.residents[name] = new
        return new
    }

    func add(_ bytes: UnsafeRawBufferPointer) {
        while room - wireCount < bytes.count {
            let larger = UnsafeMutableRawPointer.allocate(byteCount: room * 2, alignment: 64)
            larger.copyMemory(from: wire, byteCount: wireCount)
            wire.deallocate()
            (wire, room) = (larger, room * 2)
        }
        (wire + wireCount).copyMemory(from: bytes.baseAddress!, byteCount: bytes.count)
        wireCount += bytes.count
    }
}

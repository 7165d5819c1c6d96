/// `Bytes` for memory that Swift does not look after: it holds a reference from `init` until `release`.
public struct HeldBytes: BitwiseCopyable {
    private let storage: UInt
    private let start: UInt32
    private let length: UInt32

    public init(_ bytes: Bytes) {
        storage = bytes.storage.map { UInt(bitPattern: Unmanaged.passRetained($0).toOpaque()) } ?? 0
        start = bytes.start
        length = bytes.length
    }

    public var bytes: Bytes { Bytes(storage: reference?.takeUnretainedValue(), start: start, length: length) }

    public func release() { reference?.release() }

    private var reference: Unmanaged<ByteStorage>? {
        UnsafeRawPointer(bitPattern: storage).map { Unmanaged<ByteStorage>.fromOpaque($0) }
    }
}

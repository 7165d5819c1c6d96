import Base

/// Memory for changes that lie one behind the other. What is written stays as it is, but for a change's link to the next one of
/// its key, which each version ignores beyond its own end: so a frozen version may read on another thread what it knew, while
/// more is written behind that.
final class HistoryChunk: @unchecked Sendable {
    let capacity: Int
    private let start: UnsafeMutableRawPointer
    /// Where the last change that holds a reference ends.
    private var heldEnd = 0

    static let empty = HistoryChunk(capacity: 0)

    init(capacity: Int) {
        self.capacity = capacity
        start = .allocate(byteCount: capacity, alignment: 8)
    }

    deinit {
        var offset = 0
        while offset < heldEnd {
            let change = change(at: offset)
            if change.flags.contains(.isHeld) { start.load(fromByteOffset: offset + change.bodyOffset, as: HeldBytes.self).release() }
            offset += change.size
        }
        start.deallocate()
    }

    func head(at offset: Int) -> PastChange.Head { start.load(fromByteOffset: offset, as: PastChange.Head.self) }

    func change(at offset: Int) -> PastChange {
        let head = head(at: offset)
        return head.flags.contains(.creates) ? PastChange(head) : start.load(fromByteOffset: offset, as: PastChange.self)
    }

    /// Writes a change and lends the place behind it, for key and value.
    func write(_ change: PastChange, at offset: Int) -> UnsafeMutableRawBufferPointer {
        if change.flags.contains(.isHeld) { heldEnd = offset + change.size }
        if change.flags.contains(.creates) {
            start.storeBytes(of: change.head, toByteOffset: offset, as: PastChange.Head.self)
        } else {
            start.storeBytes(of: change, toByteOffset: offset, as: PastChange.self)
        }
        return UnsafeMutableRawBufferPointer(start: start + offset + change.bodyOffset, count: change.size - change.bodyOffset)
    }

    func setNext(_ position: UInt64, at offset: Int) {
        start.storeBytes(of: position, toByteOffset: offset + MemoryLayout<PastChange>.offset(of: \.next)!, as: UInt64.self)
    }

    /// Writes a reference to `bytes` that ends with the chunk.
    func hold(_ bytes: Bytes, at target: UnsafeMutableRawBufferPointer) {
        target.storeBytes(of: HeldBytes(bytes), as: HeldBytes.self)
    }

    /// Changes what a change holds. No other thread may have the chunk yet.
    func replaceHeld(at offset: Int, with bytes: Bytes, isDelta: Bool) {
        var change = change(at: offset)
        change.flags = isDelta ? change.flags.union(.isDelta) : change.flags.subtracting(.isDelta)
        start.storeBytes(of: change, toByteOffset: offset, as: PastChange.self)
        start.load(fromByteOffset: offset + change.bodyOffset, as: HeldBytes.self).release()
        start.storeBytes(of: HeldBytes(bytes), toByteOffset: offset + change.bodyOffset, as: HeldBytes.self)
    }

    /// Lends key and value, or key and delta, of the change at `offset`.
    func withCell<R>(of change: PastChange, at offset: Int, _ use: (UnsafeRawBufferPointer) -> R) -> R {
        let body = start + offset + change.bodyOffset
        guard change.flags.contains(.isHeld) else { return use(UnsafeRawBufferPointer(start: body, count: change.bodyLength)) }
        return body.load(as: HeldBytes.self).bytes.withUnsafeBytes(use)
    }

    func withKey<R>(of change: PastChange, at offset: Int, _ use: (UnsafeRawBufferPointer) -> R) -> R {
        withCell(of: change, at: offset) { use(UnsafeRawBufferPointer(rebasing: $0[..<Int(change.keyLength)])) }
    }

    /// Reads only the head of the change and its key.
    func withKey<R>(at offset: Int, _ use: (UnsafeRawBufferPointer) -> R) -> R {
        withKey(of: PastChange(head(at: offset)), at: offset, use)
    }

    /// Key and value, or key and delta, of the change at `offset`.
    func cell(of change: PastChange, at offset: Int) -> Bytes {
        let body = start + offset + change.bodyOffset
        return change.flags.contains(.isHeld)
            ? body.load(as: HeldBytes.self).bytes : Bytes(copying: UnsafeRawBufferPointer(start: body, count: change.bodyLength))
    }
}

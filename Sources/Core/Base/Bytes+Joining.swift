extension Bytes {
    /// The parts in order, in memory of exactly that size. A single part is not copied.
    public init(joining parts: [Bytes]) {
        guard parts.count != 1 else {
            self = parts[0]
            return
        }
        self.init(capacity: parts.reduce(0) { $0 + $1.count }) { memory in
            parts.reduce(0) { offset, part in
                part.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: memory[offset...]).copyMemory(from: $0) }
                return offset + part.count
            }
        }
    }
}

import Base

/// Names one write to the disk. Each is one more than the one before it, from 1 at every start of the process, and
/// none is ever used twice: a late completion cannot be taken for that of a newer write, whatever terms came and
/// went between them (the A-B-A of terms).
public struct WriteToken: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// Names one read that waits for its index. The caller chooses it, and must not reuse it while it waits.
public struct ReadToken: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// Names one request for older entries from the disk; never reused within one start of the process.
public struct LoadToken: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

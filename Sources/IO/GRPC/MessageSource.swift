public import Base

/// A message that is made as it goes out: it never lies in memory as a whole, and what is large and waits for a slow peer takes
/// no more than what it is made of.
///
/// A response may be made and freed on an I/O thread, so its source must share no mutable state with the loop.
public protocol MessageSource {
    /// Bytes of the message.
    var count: Int { get }

    /// The next of them; empty only when none are left. Together they are `count` bytes.
    mutating func next() -> Bytes
}

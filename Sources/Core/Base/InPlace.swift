/// A field that lets the struct that has it be lent without being copied.
///
/// To call a getter of its own, Swift 6.3 copies a large struct, though it is `~Copyable`: 4 KB, some twenty times in a member's
/// turn. Not a struct that must be used where it lies in memory, as one with a weak reference.
///
/// Only for `~Copyable` structs: Swift would still copy any other, and then retain all that it refers to.
public struct InPlace: Sendable {
    private final class Nobody: Sendable {}
    private weak let nobody: Nobody?

    public init() { nobody = nil }
}

import Base
import Keyspace
import Wire

/// A page of a store, and how long its keys are in an answer. It is a class, so that the loop never copies the page.
public final class FoundRange: Sendable {
    public let page: KeyPage
    /// The store's when the page was read.
    public let revision: UInt64
    public let size: Int
    /// Memory that the page holds beside the store's.
    public let heldBytes: Int

    public init(page: KeyPage, revision: UInt64, copiedBytes: Int = 0) {
        (self.page, self.revision) = (page, revision)
        heldBytes = page.entries.capacity * MemoryLayout<KeyEntry>.stride + copiedBytes
        size = Wire.Etcd.sizeInRange(page.entries)
    }

    /// To let go of the entries takes as long as it took to find them: not on the loop.
    deinit {
        guard page.entries.count > Outcome.keysCeiling || size > Outcome.resultCeiling else { return }
        Task.detached(priority: .background) { [page] in withExtendedLifetime(page) {} }
    }

    /// The entries after the first `taken`, of about so many bytes.
    public func next(_ bytes: Int, after taken: inout Int) -> ArraySlice<KeyEntry> {
        let first = taken
        page.entries.withUnsafeBufferPointer { entries in
            var size = 0
            while size < bytes, taken < entries.count {
                size += entries[taken].key.count + entries[taken].valueSize + 32
                taken += 1
            }
        }
        return page.entries[first..<taken]
    }
}

import EventLoop

/// Carries items from one loop to another in batches, in order. The sender gives up all mutable state in an item, and must bound what it
/// sends.
final class Mailbox<Item>: @unchecked Sendable {
    /// Receiver's thread only. While it is nil, items are dropped.
    var onBatch: (([Item]) -> Void)?

    private let receiver: Loop
    private let lock = Lock()
    /// Guarded by `lock`.
    private var waiting: [Item] = []
    /// Receiver's thread only. The arrays circulate, so a batch allocates nothing.
    private var taken: [Item] = []

    init(to receiver: Loop) { self.receiver = receiver }

    /// Leaves `batch` empty.
    func post(_ batch: inout [Item]) {
        guard !batch.isEmpty else { return }
        let isFirst = lock.locked {
            let isFirst = waiting.isEmpty
            if isFirst { swap(&waiting, &batch) } else { waiting += batch }
            Self.empty(&batch)
            return isFirst
        }
        if isFirst { receiver.perform { self.deliver() } }
    }

    private func deliver() {
        lock.locked { swap(&waiting, &taken) }
        onBatch?(taken)
        Self.empty(&taken)
    }

    private static func empty(_ items: inout [Item]) { items.removeAll(keepingCapacity: items.count <= 4_096) }
}

import Base

/// The expected contents of one resource, and the writes in flight to it.
@BenchActor
final class ResourceModel {
    /// The state before a read, and the writes that race with that read. Together they give the state at the read's revision.
    @BenchActor
    final class View {
        fileprivate let numbers: Range<Int>
        fileprivate let states: [ObjectState]
        fileprivate let count: Int
        fileprivate var writes: [ObjectWrite]

        fileprivate init(_ model: ResourceModel, _ numbers: Range<Int>) {
            (self.numbers, states, count, writes) = (numbers, Array(model.states[numbers]), model.count, Array(model.pending.values))
        }

        func isSettled(at revision: UInt64) -> Bool { writes.allSatisfy { $0.outcome != .pending || $0.isVisible(at: revision) != nil } }

        /// The states in view and the size of the whole resource. Nil if a write may be on either side of `revision`.
        func contents(at revision: UInt64) -> (states: [ObjectState], count: Int)? {
            var (states, count) = (states, count)
            for write in writes {
                guard let isVisible = write.isVisible(at: revision) else { return nil }
                guard isVisible else { continue }
                count += write.countChange
                if numbers.contains(write.number) {
                    states[write.number - numbers.lowerBound] = write.state(at: write.revisions.upperBound)
                }
            }
            return (states, count)
        }
    }

    let factory: ObjectFactory
    var states: [ObjectState]
    /// Objects that exist.
    private(set) var count = 0
    private var pending: [Int: ObjectWrite] = [:]
    private var views: [View] = []
    private(set) var watches: [WatchModel] = []

    init(_ factory: ObjectFactory, capacity: Int) {
        (self.factory, states) = (factory, Array(repeating: ObjectState(), count: capacity))
    }

    var namespaces: Int { ObjectFactory.namespaces(holding: states.count) }

    func numbers(inNamespace namespace: Int) -> Range<Int> {
        (namespace * ObjectFactory.namespaceSize..<(namespace + 1) * ObjectFactory.namespaceSize).clamped(to: states.indices)
    }

    func preloaded(_ numbers: Range<Int>, at revision: UInt64) {
        for number in numbers { states[number] = states[number].changed(at: revision) }
        count += numbers.count
    }

    /// An existing object without an operation in flight.
    func idleObject(_ random: inout SplitMix64) -> Int? {
        for _ in 0..<16 {
            let number = Int(random.next(below: UInt64(states.count)))
            if states[number].exists, !states[number].isBusy { return number }
        }
        return nil
    }

    func begin(_ number: Int, isDeletion: Bool, after revision: UInt64) -> ObjectWrite {
        let write = ObjectWrite(number, from: states[number], isDeletion: isDeletion, after: revision)
        states[number].isBusy = true
        pending[number] = write
        for view in views { view.writes.append(write) }
        for watch in watches { watch.expect(write) }
        return write
    }

    func complete(_ write: ObjectWrite, at revision: UInt64) {
        (write.outcome, pending[write.number]) = (.applied, nil)
        states[write.number] = write.state(at: revision)
        count += write.countChange
    }

    /// The object stays busy, which excludes it from the load.
    func abandon(_ write: ObjectWrite) {
        (write.outcome, pending[write.number]) = (.failed, nil)
        for watch in watches { watch.forget(write) }
    }

    func openView(of numbers: Range<Int>) -> View {
        let view = View(self, numbers)
        views.append(view)
        return view
    }

    func close(_ view: View) { views.removeAll { $0 === view } }

    func addWatch(after revision: UInt64, log: BenchLog) -> WatchModel {
        let watch = WatchModel(factory, after: revision, log: log)
        watches.append(watch)
        return watch
    }
}

extension ObjectWrite {
    fileprivate var countChange: Int { isDeletion ? -1 : before.exists ? 0 : 1 }
}

import Base
import HeapModule

/// What will happen, in order of time, and of their making at the same time: a heap of small numbers. What an
/// event is about stands elsewhere, under the number that it carries.
struct EventQueue: ~Copyable {
    enum Kind: UInt8 {
        case letter, turn, timer, work, longEntry, action, diskDone, reconnect, keepalive, start
        case faultBegins, faultEnds, flap, errand, relief
        case arrival, request, answer, timeout, watcher, watchFlow, contender, holder, past, bulk
        case calm, deadline, lastOrders, end
        case archiveTick, archiveJob, ailment
    }

    struct Event: Comparable {
        /// Nanoseconds since the start of the run.
        var at: UInt64
        var order: UInt64
        var kind: Kind
        /// A member's number, or nothing.
        var member: UInt8
        var number: UInt32
        /// Of a member's start, so that what was meant for an earlier one is not done to a later.
        var incarnation: UInt32

        static func < (left: Event, right: Event) -> Bool { (left.at, left.order) < (right.at, right.order) }
    }

    private var heap = Heap<Event>(minimumCapacity: 1024)
    private var lastOrder: UInt64 = 0

    mutating func add(
        _ kind: Kind, at: UInt64, member: Int = 0, number: Int = 0, incarnation: UInt32 = 0
    ) {
        lastOrder += 1
        let event = Event(
            at: at, order: lastOrder, kind: kind, member: UInt8(truncatingIfNeeded: member),
            number: UInt32(truncatingIfNeeded: number), incarnation: incarnation)
        heap.insert(event)
    }

    /// The first that happens; nil when nothing ever will.
    mutating func next() -> Event? { heap.popMin() }
}

/// Things under numbers that are given out again: what events carry.
struct Slab<Element> {
    private var elements: [Element?] = []
    private var free: [Int] = []

    mutating func add(_ element: Element) -> Int {
        if let number = free.popLast() {
            elements[number] = element
            return number
        }
        elements.append(element)
        return elements.count - 1
    }

    mutating func take(_ number: Int) -> Element {
        guard let element = elements[number].take() else { preconditionFailure("nothing has this number") }
        free.append(number)
        return element
    }
}

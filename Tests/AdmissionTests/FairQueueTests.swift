import Admission
import Base
import Testing

@Suite("The fair queue")
struct FairQueueTests {
    private let ann = Flow(tenant: 1, connection: 1)
    private let annElsewhere = Flow(tenant: 1, connection: 2)
    private let bob = Flow(tenant: 2, connection: 1)

    private func drain(_ queue: inout FairQueue<Character>, cost: (Character) -> Int = { _ in 1 }) -> String {
        var order = ""
        while let first = queue.first, let item = queue.popFirst(cost: cost(first)) { order.append(item) }
        return order
    }

    @Test("tenants take turns, and a tenant's connections share its turns")
    func turns() {
        var queue = FairQueue<Character>()
        for (items, flow) in [("abc", ann), ("xy", annElsewhere), ("1234", bob)] { for item in items { queue.append(item, for: flow) } }
        #expect([queue.count, queue.count(of: ann), queue.count(ofTenant: 1)] == [9, 3, 5])
        #expect(drain(&queue) == "a1x2b3y4c")
    }

    @Test("clients get equal cost, not equal numbers of items")
    func cost() {
        var queue = FairQueue<Character>(quantum: 2)
        for (items, flow) in [("AAA", ann), ("bbbbbbbbbbbb", bob)] { for item in items { queue.append(item, for: flow) } }
        #expect(drain(&queue) { $0 == "A" ? 6 : 1 } == "AbbbbbbAbbbbbbA")
    }

    @Test("a cost that is charged afterwards skips turns, but not for ever")
    func debt() {
        var queue = FairQueue<Character>()
        queue.append("A", for: ann)
        for _ in 0..<100 { queue.append("b", for: bob) }
        queue.charge(1 << 40, to: ann)
        #expect(drain(&queue).prefix { $0 == "b" }.count == 17)
    }

    @Test("prepending serves the newest client first, but does not let a waiting client jump ahead")
    func prepending() {
        var queue = FairQueue<Character>()
        for (item, flow) in [("a", ann), ("1", bob), ("b", ann)] as [(Character, Flow)] { queue.prepend(item, for: flow) }
        #expect(drain(&queue) == "1ba")
    }

    @Test("each item leaves once and in its flow's order, whatever is removed meanwhile")
    func randomUse() throws {
        var (queue, dice) = (FairQueue<Int>(quantum: 3), SplitMix64(seed: 1))
        var added: [(flow: Flow, handle: FairQueue<Int>.Handle)] = []
        var model: [Flow: [Int]] = [:]
        for _ in 0..<20_000 {
            let flow = Flow(tenant: dice.next(below: 4), connection: dice.next(below: 3))
            switch dice.next(below: 10) {
            case 0..<5:
                model[flow, default: []].append(added.count)
                added.append((flow, queue.append(added.count, for: flow)))
            case 5..<8:
                guard let item = queue.popFirst(cost: Int(dice.next(below: 9))) else { break }
                try #require(model[added[item].flow]?.removeFirst() == item)
            case 8 where added.count >= 50:
                let item = added.count - 1 - Int(dice.next(below: 50))
                try #require(queue.remove(added[item].handle) == model[added[item].flow]?.first { $0 == item })
                model[added[item].flow]?.removeAll { $0 == item }
            default: try #require(queue.removeAll(of: flow) == model.removeValue(forKey: flow) ?? [])
            }
            try #require(queue.count(of: flow) == model[flow]?.count ?? 0)
        }
        #expect(queue.removeAll().sorted() == model.values.joined().sorted())
    }
}

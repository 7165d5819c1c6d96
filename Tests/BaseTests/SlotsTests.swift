import Base
import Testing

@Suite("Values under numbers")
struct SlotsTests {
    @Test("each number finds its own value, and is not given out twice while it is there")
    func numbers() {
        var slots = Slots<Int>()
        let ids = (0..<100).map { _ in slots.add(1) }
        #expect(Set(ids).count == 100)
        #expect(slots.count == 100)
        for id in ids.reversed() { #expect(slots.take(id) == 1) }
        #expect(slots.count == 0)
    }

    @Test("a place that is used again has another number: what comes late meets nobody else's value")
    func generations() {
        var slots = Slots<Int>()
        var seen: Set<UInt64> = []
        for round in 0..<1000 {
            let id = slots.add(1)
            #expect(seen.insert(id).inserted)
            #expect(round % 2 == 0 ? slots.take(id) == 1 : slots.takeAll() == [1])
            #expect(slots.take(id) == nil)
        }
    }
}

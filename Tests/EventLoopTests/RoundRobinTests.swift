import EventLoop
import Testing

@Suite("Lanes that take turns")
struct RoundRobinTests {
    private var queue = RoundRobin<String, Int>()

    init() {
        for (lane, element) in [("a", 1), ("a", 2), ("a", 3), ("b", 4), ("c", 5), ("c", 6)] { queue.append(element, to: lane) }
    }

    private func drain() -> [Int] { Array(sequence(state: queue) { $0.popFirst() }) }

    @Test("Each lane gives one element in its turn")
    func turns() {
        #expect(drain() == [1, 4, 5, 2, 6, 3])
    }

    @Test("Elements removed from a lane leave the others in order, and an emptied lane loses its turn")
    mutating func removal() {
        #expect(queue.remove(from: "a") { $0 != 2 } == [1, 3])
        #expect(queue.remove(from: "b") { _ in true } == [4])
        #expect(queue.remove(from: "d") { _ in true } == [])
        queue.append(7, to: "b")
        #expect(queue.laneCount == 3 && drain() == [2, 5, 7, 6])
    }
}

import Base
import Testing

@testable import Watch

@Suite("The tree of watched spans")
struct SpanTreeTests {
    private func found(_ key: Bytes, in tree: SpanTree) -> (numbers: [UInt64], looks: Int) {
        var numbers: [UInt64] = []
        let looks = key.withUnsafeBytes { tree.find($0) { numbers.append($0) } }
        return (numbers.sorted(), looks)
    }

    @Test("It finds what a plain list finds, while spans come and go")
    func againstList() {
        var random = SplitMix64(seed: 7)
        func key() -> Bytes { Bytes((0..<random.next(below: 3)).map { _ in UInt8(random.next(below: 8)) }) }
        var (tree, list) = (SpanTree(), [SpanTree.Span]())
        for number in UInt64(0)..<3_000 {
            if random.next(below: 300) < list.count {
                tree.remove(list.remove(at: Int(random.next(below: UInt64(list.count)))))
            } else {
                list.append(SpanTree.Span(start: key(), end: random.next(below: 10) == 0 ? nil : key(), number: number))
                tree.insert(list[list.count - 1])
            }
            let wanted = key()
            let holders = list.filter { span in span.start <= wanted && span.end.map { wanted < $0 } ?? true }
            #expect(found(wanted, in: tree).numbers == holders.map(\.number))
            let end = number.isMultiple(of: 5) ? nil : key()
            let same = list.filter { $0.start == wanted && $0.end == end }.map(\.number)
            #expect(tree.number(from: wanted, before: end).map(same.contains) ?? same.isEmpty)
        }
    }

    @Test("A copy keeps its spans while the original changes")
    func copies() {
        func span(_ number: UInt64) -> SpanTree.Span {
            SpanTree.Span(start: Bytes(utf8: "\(1_000 + number)"), end: Bytes(utf8: "\(1_000 + number)z"), number: number)
        }
        var tree = SpanTree()
        var copies: [(tree: SpanTree, numbers: Set<UInt64>)] = []
        var numbers = Set<UInt64>()
        var random = SplitMix64(seed: 11)
        for _ in 0..<500 {
            let number = random.next(below: 100)
            if numbers.contains(number) { tree.remove(span(number)) } else { tree.insert(span(number)) }
            numbers.formSymmetricDifference([number])
            copies.append((tree, numbers))
        }
        for copy in copies {
            #expect((0..<100).flatMap { found(span($0).start, in: copy.tree).numbers } == copy.numbers.sorted())
        }
    }

    @Test("Spans that do not hold a key cost it next to nothing, in whichever order they came", arguments: [1, 9_999, 6_181])
    func balanced(step: UInt64) {
        var tree = SpanTree()
        for count in UInt64(0)..<10_000 {
            let number = 10_000 + count * step % 10_000
            tree.insert(SpanTree.Span(start: Bytes(utf8: "\(number)"), end: Bytes(utf8: "\(number)z"), number: number))
        }
        for number in stride(from: UInt64(10_000), to: 20_000, by: 101) {
            let (numbers, looks) = found(Bytes(utf8: "\(number)a"), in: tree)
            #expect(numbers == [number] && looks < 40)
        }
    }
}

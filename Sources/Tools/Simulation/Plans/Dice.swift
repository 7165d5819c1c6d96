import Base

extension SplitMix64 {
    mutating func oneIn(_ count: UInt64) -> Bool { next(below: count) == 0 }

    mutating func number(_ range: ClosedRange<Int>) -> Int { range.lowerBound + Int(next(below: UInt64(range.count))) }

    mutating func milliseconds(_ range: ClosedRange<Int>) -> Interval { .milliseconds(UInt64(number(range))) }

    /// There must be a choice.
    mutating func pick<Value>(_ choices: [Value]) -> Value { choices[number(0...choices.count - 1)] }

    mutating func pick<Value>(weighted choices: [(value: Value, weight: Int)]) -> Value {
        var left = number(0...choices.reduce(-1) { $0 + $1.weight })
        for (value, weight) in choices.dropLast() {
            if left < weight { return value }
            left -= weight
        }
        return choices[choices.count - 1].value
    }
}

extension RandomAccessCollection {
    func randomly(_ random: inout SplitMix64) -> Element? {
        isEmpty ? nil : self[index(startIndex, offsetBy: Int(random.next(below: UInt64(count))))]
    }
}

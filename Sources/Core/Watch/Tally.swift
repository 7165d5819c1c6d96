/// The few different values that many have.
struct Tally<Value: Equatable & Sendable>: Sendable {
    private(set) var values: [Value] = []
    private var counts: [Int] = []

    mutating func add(_ value: Value) {
        if let place = values.firstIndex(of: value) {
            counts[place] += 1
        } else {
            values.append(value)
            counts.append(1)
        }
    }

    mutating func remove(_ value: Value) {
        guard let place = values.firstIndex(of: value) else { return }
        counts[place] -= 1
        guard counts[place] == 0 else { return }
        values.remove(at: place)
        counts.remove(at: place)
    }
}

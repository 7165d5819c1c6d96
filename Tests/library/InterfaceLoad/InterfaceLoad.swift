import Foundation
import SwiftwaterClient

/// The Swift client of `scripts/bench interfaces`. Arguments: a member's address, and the seconds for each figure.
@main
struct InterfaceLoad {
    let client: Swiftwater
    let length: Duration

    static func main() async throws {
        let length = Duration.seconds(Double(CommandLine.arguments[2]) ?? 1)
        let figures = try await Swiftwater.withClient(endpoints: [CommandLine.arguments[1]]) { client in
            try await InterfaceLoad(client: client, length: length).figures()
        }
        print(String(decoding: try JSONEncoder().encode(figures), as: UTF8.self))
    }

    func figures() async throws -> [String: Double] {
        var figures: [String: Double] = [:]
        figures["lock"] = try await microseconds { _ in try await client.withLock("lock") { _ in } }
        figures["counter"] = try await microseconds { _ in try await client.increment("counter") }
        for (size, bytes, sets) in [("small", 256, 2), ("large", 1_000_000, 100)] {
            let values = (0..<2).map { _ in Value.data(Data((0..<bytes).map { _ in UInt8.random(in: 97...122) })) }
            let operations = (0..<sets).map {
                Transaction.Operation.set(Key(String(format: "transaction/%05d", $0)), to: Value(String(repeating: "v", count: 100)))
            }
            let get: @Sendable (Int) async throws -> Void = { _ in _ = try await client.get(Key(size)) }
            let set: @Sendable (Int) async throws -> Void = { try await client.set("set", to: values[$0 % 2]) }
            figures["get, \(size)"] = try await microseconds(get)
            figures["set, \(size)"] = try await microseconds(set)
            figures["range, \(size)"] = try await microseconds { _ in
                for try await _ in client.entries(in: .prefix(Key("range-\(size)/"))) {}
            }
            figures["transaction, \(size)"] = try await microseconds { _ in _ = try await client.transact(then: operations) }
            figures["watch, \(size)"] = try await watch(Key("swift-watch-\(size)"), values)
            guard size == "small" else { continue }
            figures["get, 64 callers"] = try await microseconds(callers: 64, get)
            figures["set, 64 callers"] = try await microseconds(callers: 64, set)
        }
        return figures
    }

    private func watch(_ key: Key, _ values: [Value]) async throws -> Double {
        let changes = client.changes(of: .key(key), from: try await client.set(key, to: "")).makeAsyncIterator()
        _ = try await changes.next()
        let began = ContinuousClock.now
        let count = try await repeatCall(from: began) { number in
            try await client.set(key, to: values[number % 2])
            _ = try await changes.next()
        }
        return (.now - began) / .microseconds(count)
    }

    /// For each call, after one that is not counted.
    private func microseconds(callers: Int = 1, _ call: @escaping @Sendable (Int) async throws -> Void) async throws -> Double {
        try await call(1)
        let began = ContinuousClock.now
        let count = try await withThrowingTaskGroup { group in
            for _ in 0..<callers { group.addTask { try await repeatCall(from: began, call) } }
            return try await group.reduce(0, +)
        }
        return (.now - began) / .microseconds(count)
    }

    private func repeatCall(from began: ContinuousClock.Instant, _ call: (Int) async throws -> Void) async throws -> Int {
        var count = 0
        repeat {
            try await call(count)
            count += 1
        } while .now < began + length
        return count
    }
}

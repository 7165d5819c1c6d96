import Foundation

/// A step of a test that could not be carried out.
public struct TestFailure: Error, CustomStringConvertible {
    public let description: String

    public init(_ description: String) { self.description = description }
}

/// Polls until `condition` holds. A condition that throws does not hold yet. `seconds` only guards against a hang.
public func eventually(
    _ what: @autoclosure () -> String, within seconds: Double = 60, isolation: isolated (any Actor)? = #isolation,
    _ condition: () async throws -> Bool
) async throws {
    let end = ContinuousClock.now + .seconds(seconds)
    var lastError = ""
    while true {
        do {
            if try await condition() { return }
        } catch {
            lastError = "; last error: \(error)"
        }
        if ContinuousClock.now > end { throw TestFailure("not within \(seconds) s: \(what())\(lastError)") }
        try await Task.sleep(for: .milliseconds(10))
    }
}

/// A value that tests share between tasks and threads.
public final class Locked<Value: Sendable>: @unchecked Sendable {
    private var value: Value
    private let lock = NSLock()

    public init(_ value: Value) { self.value = value }

    public func withLock<Result>(_ body: (inout Value) throws -> Result) rethrows -> Result {
        lock.lock()
        defer { lock.unlock() }
        return try body(&value)
    }

    public var now: Value { withLock { $0 } }
}

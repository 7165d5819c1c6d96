import Foundation
import Testing

// Every suite of real processes is nested in one of these two. Each runs one cluster at a time, and they may run side by side.

@Suite(.serialized, IOThreads(count: 0)) enum WithoutIOThreads {}

@Suite(.serialized, IOThreads(count: 2)) enum WithIOThreads {}

/// Sets `--io-threads` for a suite's members, whatever the machine. `SWIFTWATER_IO_THREADS` overrides it.
struct IOThreads: SuiteTrait, TestScoping {
    @TaskLocal private static var ofSuite = 0
    static var current: String { ProcessInfo.processInfo.environment["SWIFTWATER_IO_THREADS"] ?? "\(ofSuite)" }

    let count: Int

    func provideScope(for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void) async throws {
        try await Self.$ofSuite.withValue(count, operation: function)
    }
}

import Foundation
import SwiftwaterClient
import Synchronization
import Testing

@Suite(.serialized, .timeLimit(.minutes(3))) struct Library {}

private let port = Atomic(ProcessInfo.processInfo.environment["SWIFTWATER_FIRST_PORT"].flatMap(Int.init) ?? 15000)

func nextPort() -> Int { port.add(1, ordering: .relaxed).oldValue }

/// Waits for a condition. The suite's time limit ends the wait.
func until(_ holds: () async throws -> Bool) async throws {
    while try await !holds() { try await Task.sleep(for: .milliseconds(20)) }
}

func waitForCancellation() async throws { try await Task.sleep(for: .seconds(3600)) }

func expect(_ code: SwiftwaterError.Code, at location: SourceLocation = #_sourceLocation, _ call: () async throws -> some Any) async {
    let error = await #expect(throws: SwiftwaterError.self, sourceLocation: location) { _ = try await call() }
    #expect(error?.code == code, "\(error?.message ?? "")", sourceLocation: location)
}

extension AsyncSequence {
    func all() async throws -> [Element] { try await reduce(into: []) { $0.append($1) } }
}

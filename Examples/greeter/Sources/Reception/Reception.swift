import ServiceLifecycle
import SwiftwaterClient

/// One desk of a reception. The desks share their visitors, know of each other, and elect one of themselves as the host.
public actor Reception: Service {
    public struct Guest: Codable, Sendable, Equatable {
        /// The guest's place among all visitors, from the last visit.
        public let number: Int64
        public let desk: String
    }

    public struct Status: Codable, Sendable {
        public let desks: [String]
        public let isHost: Bool
    }

    private let desk: String
    private let store: Scope<String>
    private let guests: Scope<Guest>
    private var desks: RangeView<String>?
    private var isHost = false

    public init(desk: String, client: Swiftwater) throws {
        self.desk = desk
        store = try client.scope("greeter/", values: .text)
        guests = try store.scope("guests/", values: .json(Guest.self))
    }

    /// Returns the visitor's number. It counts once, even when the leader dies before it answers.
    public func welcome(_ name: String) async throws -> Int64 {
        let number = try await store.increment("visits")
        try await guests.set(name, to: Guest(number: number, desk: desk), expires: .after(.seconds(86400)))
        return number
    }

    public func guest(named name: String) async throws -> Guest? { try await guests.get(name)?.value }

    /// Makes no call, so it also answers during an outage.
    public var status: Status { Status(desks: desks?.listing.entries.map { "\($0.key)" } ?? [], isHost: isHost) }

    /// Keeps this desk registered, and its view of the others current, until the service shuts down.
    public func run() async throws {
        do {
            try await cancelWhenGracefulShutdown { try await self.serve() }
        } catch is CancellationError {}
    }

    private func serve() async throws {
        let directory = try store.scope("desks/")
        try await directory.register(desk, value: "open") {
            try await directory.withView(of: .prefix("")) { view in
                desks = view
                while true { try await campaign() }
            }
        }
    }

    /// The block runs on this actor, so it can change the actor's state.
    private func campaign() async throws {
        do {
            try await store.withLock("host", value: desk) { _ in
                isHost = true
                defer { isHost = false }
                while true { try await Task.sleep(for: .seconds(3600)) }
            }
        } catch let error as SwiftwaterError where error.code == .lost || error.code == .unavailable {
            // Another desk may be the host by now, and this one queues again.
        }
    }
}

import Foundation
import Logging
import SwiftwaterClient
import Synchronization

private struct Settings: Decodable {
    let endpoints: [String]
    let timeout: Double
    let ca, cert, key, user, password, token: String?

    var options: Swiftwater.Options {
        var options = Swiftwater.Options(timeout: .seconds(timeout))
        if let ca { options.tls = .init(caFile: ca) }
        if let ca, let cert, let key { options.tls = .init(caFile: ca, certificateFile: cert, keyFile: key) }
        if let user, let password { options.user = .named(user, password: password) }
        if let token { options.user = .token(token) }
        return options
    }
}

private struct Command: Decodable {
    let id: Int
    let op: String
    let key, value, prefix, name, source: String?
    let from: Revision?
    let ttl: Double?
    let amount, most, least: Int?
    let by: Int64?
    let `break`, inTransaction: Bool?
    let target: Target?

    /// Another command, or the key that a transfer credits.
    struct Target: Decodable {
        let id: Int
        let key: String

        init(from decoder: any Decoder) throws {
            id = (try? Int(from: decoder)) ?? 0
            key = (try? String(from: decoder)) ?? ""
        }
    }

    func say(_ fields: [String: Any?]) {
        var line = fields.mapValues { $0 ?? NSNull() }
        line["id"] = id
        do {
            let data = try JSONSerialization.data(withJSONObject: line) + [UInt8(ascii: "\n")]
            output.withLock { $0.write(data) }
        } catch {
            fatalError("cannot encode \(line): \(error)")
        }
    }
}

private let output = Mutex(FileHandle.standardOutput)

/// Runs the Swift library for the scenarios that all clients share. Tests/python/clients/client_drivers.py has the protocol.
@main private final class Driver: Sendable {
    /// Every command reports settings that the library has refused.
    private let made: Result<Swiftwater, any Error>
    private var client: Swiftwater { get throws { try made.get() } }
    private let running: Task<Void, any Error>
    private let tasks = Mutex<[Int: Task<Void, Never>]>([:])
    private let releases = Mutex<[Int: AsyncStream<Void>.Continuation]>([:])

    static func main() throws {
        LoggingSystem.bootstrap { StreamLogHandler.standardError(label: $0) }
        let driver = try Driver(JSONDecoder().decode(Settings.self, from: Data(CommandLine.arguments[1].utf8)))
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        while let line = readLine() { driver.start(try decoder.decode(Command.self, from: Data(line.utf8))) }
    }

    private init(_ settings: Settings) {
        made = Result { try Swiftwater(endpoints: settings.endpoints, options: settings.options) }
        running = Task { [made] in try await made.get().run() }
    }

    private func start(_ command: Command) {
        let task = Task {
            do {
                command.say(["result": try await perform(command)])
            } catch {
                command.say(["error": Self.kind(of: error), "message": "\(error)"])
            }
        }
        tasks.withLock { $0[command.id] = task }
    }

    private func perform(_ command: Command) async throws -> Any? {
        let client = try client
        let key = Key(command.key ?? "")
        let value = command.value ?? ""
        let range = KeyRange.prefix(Key(command.prefix ?? ""))
        switch command.op {
        case "get":
            return try await client.get(key)?.value.string
        case "set":
            try await client.set(key, to: Value(value))
        case "append":
            try await client.append(bytes: value.utf8, to: key)
        case "increment":
            return try await increment(key, command)
        case "delete_prefix":
            try await client.transact(then: [.delete(range)])
        case "delete_all":
            try await client.transact(then: [.deleteAll])
        case "watch":
            for try await change in client.changes(of: range, from: command.from) {
                command.say(["event": "change", "key": "\(change.key)", "value": change.entry?.value.string, "revision": change.revision])
            }
        case "view":
            for try await listing in client.follow(range) {
                let entries = listing.entries.map { ("\($0.key)", $0.value.string ?? "") }
                command.say(["event": "view", "entries": Dictionary(uniqueKeysWithValues: entries)])
            }
        case "observe":
            for try await holder in client.holders(of: command.name ?? "") {
                command.say(["event": "leader", "value": holder?.value.string])
            }
        case "transfer":
            try await transfer(command)
        case "claim":
            return try await client.atomically { tx in
                guard try await tx.range(range).count < command.most ?? 0 else { return false }
                try tx.set(key, to: "")
                return true
            }
        case "leave":
            return try await client.atomically { tx in
                guard try await tx.range(range).count > command.least ?? 0 else { return false }
                try tx.delete(key)
                return true
            }
        case "lock":
            try await hold(command)
        case "release":
            releases.withLock { $0[command.target?.id ?? 0] }?.finish()
        case "cancel":
            tasks.withLock { $0[command.target?.id ?? 0] }?.cancel()
        case "close":
            running.cancel()
            try await running.value
        default:
            fatalError("unknown op '\(command.op)'")
        }
        return nil
    }

    private func increment(_ key: Key, _ command: Command) async throws -> Int64? {
        let amount = command.by ?? 1
        let ttl = command.ttl.map(Duration.seconds)
        guard command.inTransaction == true else { return try await client.increment(key, by: amount, ttl: ttl) }
        guard case .incremented(let sum) = try await client.transact(then: [.increment(key, by: amount, ttl: ttl)]).results.first else {
            return nil
        }
        return sum
    }

    private func transfer(_ command: Command) async throws {
        let amount = command.amount ?? 0
        try await client.atomically { tx in
            for (key, change) in [(Key(command.source ?? ""), -amount), (Key(command.target?.key ?? ""), amount)] {
                let balance = try await tx.get(key)?.string.flatMap { Int($0) } ?? 0
                try tx.set(key, to: "\(balance + change)")
            }
        }
    }

    private func hold(_ command: Command) async throws {
        let (released, release) = AsyncStream<Void>.makeStream()
        releases.withLock { $0[command.id] = release }
        try await client.withLock(command.name ?? "", value: Value(command.value ?? ""), ttl: .seconds(command.ttl ?? 10)) { lock in
            command.say(["event": "held", "token": lock.token, "key": "\(lock.key)"])
            if command.break == true {
                try await self.client.delete(lock.key)
                return
            }
            for await _ in released {}
            // The library reports a loss by cancelling the block.
            if Task.isCancelled { command.say(["event": "lost"]) }
        }
    }

    private static func kind(of error: any Error) -> String {
        guard let error = error as? SwiftwaterError else { return error is CancellationError ? "Cancelled" : "Error" }
        switch error.code {
        case .unavailable: return "Unavailable"
        case .outcomeUnknown: return "OutcomeUnknown"
        case .outOfRange: return "Compacted"
        case .lost: return "LockLost"
        case .stopped, .incompatible: return "Error"
        case .invalidArgument, .failedPrecondition, .notFound, .resourceExhausted, .unauthenticated, .permissionDenied: return "Refused"
        }
    }
}

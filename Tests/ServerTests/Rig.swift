import Admission
import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import Node
import Replica
@testable import Server
import Storage
import Testing
import VirtualDisk

/// The loop on which the tests of a store run.
@globalActor actor OnLoop {
    static let shared = OnLoop()
    static let thread = {
        let thread = LoopThread(name: "tests")
        thread.start()
        return thread
    }()

    nonisolated var unownedExecutor: UnownedSerialExecutor { Self.thread.loop.asUnownedSerialExecutor() }
}

/// The store of a lone member on a virtual disk, with a virtual clock.
@OnLoop final class Rig {
    /// A member's store lives as long as its loop, and so must these.
    private static var all: [Rig] = []
    static let log = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    let store: Store
    var onEffects: (borrowing NodeEffects) -> Void = { _ in }
    private let disk = VirtualDisk()
    private var now = Loop.now
    /// They stay open, and keep their handlers.
    private var connections: [FakeExchange] = []

    init(limits: [Ledger.Account: Int] = [:], memoryBytes: Int = .max, isFounded: Bool = true) async throws {
        let members = Configuration(members: [Configuration.Member(id: 1, name: "n1", address: "h:1")])
        let identity = Identity(member: 1, name: "n1", cluster: members.clusterID, configuration: members.encode())
        var small = StorageLimits()
        (small.segmentBytes, small.maxFrameBytes) = (1 << 20, 256 << 10)
        _ = disk.run(Storage.format(identity, limits: small))
        guard case .member(let found) = try Storage.recover(from: disk, limits: small) else { preconditionFailure("a blank disk") }
        let log = WriteAheadLog(found, limits: small, now: now)
        var own = ReplicaLimits()
        own.memoryBytes = memoryBytes
        let replica = try Replica(found, on: log, from: disk, first: members, seed: 1, storageLimits: small, limits: own, now: now)
        let starter = StartRunner(MemberOptions(), on: OnLoop.thread.loop, log: Self.log) { Issue.record($0) }
        store = Store(
            Engine(Node(replica, on: log, identity: identity, address: "h:1", now: now), startedBy: starter), on: OnLoop.thread.loop,
            options: MemberOptions(),
            ledger: Ledger(limits: limits), audit: try AuditTrail(MemberOptions(), log: Self.log), log: Self.log)
        Self.all.append(self)
        if isFounded { try await run { store.featureLevel == .newest } }
    }

    /// A call on a connection of its own.
    func call(_ dialect: Dialect = .native, by caller: Caller = .anonymous) -> Call {
        let exchange = FakeExchange()
        connections.append(exchange)
        let flow = Flow(tenant: 1, connection: UInt64(connections.count))
        return Call(store, exchange, caller: caller, visit: nil, flow: flow, deadline: .never, dialect: dialect)
    }

    func step() {
        var effects = NodeEffects()
        now = now + .milliseconds(5)
        store.engine.input.turn.now = now
        store.engine.node.step(&store.engine.input, into: &effects)
        store.engine.input.completions += effects.operations.map { DiskCompletion(operation: $0.id, result: disk.run($0)) }
        onEffects(effects)
        store.deliver(effects)
    }

    func run(at place: SourceLocation = #_sourceLocation, until isDone: () -> Bool) async throws {
        for _ in 0..<5_000 where !isDone() {
            step()
            try await Task.sleep(for: .milliseconds(1))
        }
        try #require(isDone(), sourceLocation: place)
    }

    /// Enough turns for any request that waits for nobody.
    func settle() { for _ in 0..<20 { step() } }

    func set(_ key: Bytes, _ value: Bytes = "v") {
        store.write(call(), .single(.set(key: key, value: .data(value)))) { _ in }
        settle()
    }

    func grant(_ ids: UInt64...) {
        for id in ids { store.leases.grant(call(), id: id, ttlMs: 600_000) { _, _ in } }
        settle()
    }

    var keyCount: Int { store.engine.node.replica.storeCounts.keys }
}

extension Call {
    var fake: FakeExchange { exchange as! FakeExchange }
}

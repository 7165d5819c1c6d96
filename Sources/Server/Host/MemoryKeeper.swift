import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import Logging
import Node
import Platform
import Replica

/// Measures the member's memory for the three parts that keep it within its budget: the replica, the connection table and the queue for
/// scratch memory.
final class MemoryKeeper {
    private let store: Store
    private let connections: ConnectionTable
    private let scratch: ScratchQueue
    private let log: Logger
    private var gauge: MemoryGauge
    private var reviewTimer: Timer!
    private var nextWarning = Instant.zero
    /// Set while memory is wanted for something that brings the node no input, so that the replica gets a turn to free it.
    private(set) var wantsTurn = false

    init(_ store: Store, _ server: GRPCServer, log: Logger) {
        self.store = store
        self.log = log
        connections = server.connections
        scratch = server.scratch
        gauge = MemoryGauge(store.options)
        reviewTimer = Timer(store.loop) { [unowned self] in reviewScratch() }
        store.workers.scratch = scratch
        let usesTLS = store.options.credentials != nil || store.options.listeners.clients.contains(where: \.isSecure)
        store.ledger.bytesPerConnection = usesTLS ? Ledger.secureConnectionBytes : Ledger.plainConnectionBytes
        scratch.measure = { [unowned self] wanted in measure { $0.freeBytes < wanted } }
        scratch.scheduleReview = { [unowned self] delay in reviewTimer.start(after: delay) }
    }

    /// The budget in the store's options has changed.
    func resize() {
        gauge = MemoryGauge(store.options)
        store.ledger.resize(memory: store.options.memory.bytes)
    }

    /// Gives the next step a measurement, if one is due; see `MemoryGauge.measure`.
    func prepareTurn(at now: Instant, allocated: Int) {
        guard let bytes = gauge.measure(at: now, allocated: allocated) else { return }
        let (engine, ledger) = (store.engine, store.ledger)
        wantsTurn = false
        engine.input.turn.memoryInUse = bytes + scratch.demand
        engine.input.turn.connectionBytes = ledger.used(.connections) * ledger.bytesPerConnection
        ledger.setShortOfMemory(engine.node.replica.memoryStatus.isShort)
    }

    /// Called four times a second.
    func review() {
        let (ledger, now) = (store.ledger, store.loop.now)
        ledger.hasUsers = store.engine.node.replica.isAuthOn
        if ledger.used(.scratch) > 0 { reviewScratch() }
        // The replica's last measurement saves a system call, and is good enough while connections are few.
        let isCrowded = ledger.used(.connections) > ledger.limit(.connections) / 4
        let last = use(of: store.engine.node.replica.memoryStatus.bytesInUse)
        connections.fit(into: isCrowded ? measure(releasingIf: ledger.isShortOfConnections) : last, at: now)
        guard ledger.isLimitedByMemory, ledger.used(.connections) >= ledger.limit(.pinnedConnections) else { return }
        wantsTurn = true
        guard now >= nextWarning else { return }
        nextWarning = now + .seconds(60)
        log.warning(
            "memory is short for the connections of clients, so some may be refused or closed: raise --memory",
            metadata: ["connections": "\(ledger.used(.connections))", "limit": "\(ledger.limit(.connections))"])
    }

    private func reviewScratch() {
        scratch.review(at: store.loop.now)
        if scratch.demand > 0 { wantsTurn = true }
    }

    /// The allocator keeps free pages for a while. They must not delay a request, or cost a client its connection.
    private func measure(releasingIf isShort: (MemoryUse) -> Bool) -> MemoryUse {
        func read() -> MemoryUse { use(of: gauge.read() ?? store.space.storeBytes) }
        let memory = read()
        guard isShort(memory) else { return memory }
        store.options.releaseFreeMemory()
        return read()
    }

    private func use(of measured: Int) -> MemoryUse {
        let reclaimable = store.space.historyBytes + store.engine.node.replica.memoryStatus.retainedBytes
        return MemoryUse(budget: store.options.memory.bytes, measured: measured, reclaimable: reclaimable)
    }
}

/// One class's share of one resource. Each lane has its own capacity and its own `FairQueue`.
public enum Lane: Int, Sendable, CaseIterable {
    /// Requests in flight, by number and size. Every request that reaches a replica passes one of these, except those of class `system`.
    case liveness, requests
    /// Work in the log, held until the write is answered. Entries apply in order, so a write can wait only before it is proposed.
    case smallWrites, largeWrites
    /// Work on the event loop, renewed in each turn: reads of one key, other reads, and checking the rights of writes.
    case lookups, reads, longReads, judging
    /// Jobs that run at the same time.
    case mirror, logReads, scans, codec, passwords

    public static let onLoop: [Lane] = [.lookups, .reads, .longReads, .judging]

    public init(_ worker: Worker) {
        switch worker {
        case .scan: self = .scans
        case .codec: self = .codec
        case .password: self = .passwords
        }
    }

    public var requestClass: RequestClass {
        switch self {
        case .liveness: .liveness
        case .requests, .smallWrites, .lookups, .reads, .judging, .passwords: .normal
        case .largeWrites, .longReads, .mirror, .logReads, .scans, .codec: .bulk
        }
    }

    public struct Limits: Sendable {
        /// Requests start while less than this is in use. The last one may exceed it, so no request is too costly to start.
        public var capacity: Int
        /// What a client may start in one turn of the queue.
        public var quantum: Int
        /// Requests that may wait, and their bytes. `Scheduler.enqueue` has a reserve beyond these.
        public var mostWaiting: Int
        public var mostWaitingBytes: Int

        public init(capacity: Int, quantum: Int = 1, mostWaiting: Int, mostWaitingBytes: Int) {
            (self.capacity, self.quantum) = (max(1, capacity), max(1, quantum))
            (self.mostWaiting, self.mostWaitingBytes) = (mostWaiting, mostWaitingBytes)
        }
    }
}

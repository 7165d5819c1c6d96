import Base
import GRPC
import Keyspace
import Replica

/// Who waits for an answer, by the number of the request.
struct PendingCalls {
    enum Waiter {
        /// One answer: the response to the one operation, or to the transaction.
        case unary(ServerCall)
        /// The same to a read, which may be done again.
        case read(ServerCall, Command, Freshness)
        case keys(KeyStream)
        case backup(BackupStream)
        case log(LogStream)
        case transfer(ServerCall)
        case change(ServerCall)
        case session(ServerCall)
        /// A watch from now on, which needs the present revision.
        indirect case watch(WatchID, WatchRequest)
        case lease(ServerCall, LeaseCall)
        /// A question on a stream of `Member.keepAlives`.
        case keepAlive(UInt64, question: Int)
        /// A task of this process.
        case local(LocalCall)
        /// A write of etcd's KV service; a read, which may be done again.
        case etcdWrite(ServerCall)
        case etcdRead(ServerCall, Command, Freshness)
        /// A call of etcd's services, which knows how to go on.
        case then((Answer.Result) -> Void)
        /// It holds so many places of the queue until it is answered.
        indirect case queued(CallQueue, Waiter, places: Int = 1)
        /// A write that may fail for its cost. `again` gives the answer, or nil when it has proposed the write again.
        indirect case allowed(Waiter, again: (Answer.Result) -> Answer.Result?)
        /// Nobody: the member asked on its own account.
        case none

        /// Whether a client waits for what it asked of the store.
        fileprivate var isClient: Bool {
            switch self {
            case .unary, .read, .keys, .session, .lease, .keepAlive, .local, .etcdWrite, .etcdRead, .then, .queued, .allowed: true
            case .backup, .log, .transfer, .change, .watch, .none: false
            }
        }

        fileprivate var isClosedWrite: Bool {
            switch self {
            case .unary(let call), .etcdWrite(let call): call.isClosed
            case .queued(_, let waiter, _), .allowed(let waiter, _): waiter.isClosedWrite
            default: false
            }
        }
    }

    private var waiters = Slots<Waiter>()
    /// Those of clients that ask the store, and how many of them were answered.
    private(set) var clients = 0
    private(set) var answered: UInt64 = 0

    var count: Int { waiters.count }

    mutating func add(_ waiter: Waiter) -> RequestID {
        if waiter.isClient { clients += 1 }
        return RequestID(waiters.add(waiter))
    }

    /// Whether the request is a write whose call has ended.
    func isGivenUpWrite(_ request: Request) -> Bool {
        guard case .propose = request.body else { return false }
        return waiters[request.id.rawValue]?.isClosedWrite ?? false
    }

    /// Each request is answered exactly once, so a number that nobody has is a defect.
    mutating func take(_ id: RequestID) -> Waiter {
        guard let waiter = waiters.take(id.rawValue) else { preconditionFailure("an answer to a request that nobody made") }
        if waiter.isClient {
            clients -= 1
            answered &+= 1
        }
        return waiter
    }
}

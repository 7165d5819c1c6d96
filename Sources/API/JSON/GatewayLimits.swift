import Base
import Server

/// What the gateway takes on at most, and what happens beyond it (law 11).
struct GatewayLimits {
    /// Places for one kind of request, or bytes. No host can take them all.
    struct Share {
        var name: String
        var all: Int
        var ofHost: Int

        func part(of host: Substring) -> String { "\(name) of \(host)" }

        /// Shrinks a share of bytes to a `divisor`th of the budget, but leaves each host room for `least`.
        mutating func fit(_ divisor: Int, of memory: MemoryBudget, least: Int) {
            ofHost = max(memory.share(divisor, atMost: all) / 5 * 4, least)
            all = ofHost / 4 * 5
        }
    }

    /// Connections open at a time; `Connections` tells who gives way to one more.
    var connections = 512
    /// Connections for probes beside them, when all are being answered.
    var spareConnections = 32
    /// How long a request may take to arrive, from the end of its headers on. Then the connection is closed.
    var bodySeconds: Int64 = 30
    /// How long a piece of an answer may wait for its client while over half of `answerBytesHeld` is taken.
    var writeSeconds: Int64 = 20
    /// Of an answer, so much may wait in the system for each connection.
    var sendBufferBytes = 128 << 10
    /// What is read of one connection before the others have their turn.
    var readBytes = 8 << 10
    /// Requests being answered at a time; one more gets 429.
    var requests = Share(name: "requests", all: 320, ofHost: 256)
    /// While a host has more requests than this, a GET whose client has ended its side gets 429 instead of a long answer.
    var requestsOfBusyHost = 16
    /// Requests that last long count apart: those that wait for a lock must not keep out the request that frees it.
    var lockWaiters = Share(name: "lock waiters", all: 320, ofHost: 256)
    var signIns = Share(name: "sign-ins", all: 128, ofHost: 64)
    var keyWatches = Share(name: "key watches", all: 320, ofHost: 256)
    var dashboards = Share(name: "dashboards", all: 80, ofHost: 64)
    /// Bytes of one request's body; more gets 413. A value of 1.5 MiB fits however it is escaped.
    var bodyBytes = 10 << 20
    /// Each piece of a body costs the same however small it is. A body that comes in more than `bodyPieces` must have `pieceBytes` in
    /// each on average; else it gets 400, and the connection is closed.
    var bodyPieces = 1_000
    var pieceBytes = 64
    /// Of a body that is refused, so many bytes are still taken off the connection and dropped: most programs read their
    /// answer only when they have sent everything. One that sends yet more loses its connection.
    var bodyBytesDropped = 64 << 20
    /// Bytes of bodies held at a time; what would go over gets 429. The first bytes of each do not count, so that a few long bodies
    /// keep no short one out.
    var bodyBytesHeld = Share(name: "body bytes", all: 80 << 20, ofHost: 64 << 20)
    var uncountedBodyBytes = 32 << 10
    /// Bytes of a transaction's answer, as it is written: control characters take six each. What would be longer gets 413.
    var answerBytes = 16 << 20
    /// Bytes of long answers that are not sent yet; one more gets 429. An answer is long from `longAnswerBytes` on: what is
    /// shorter waits uncounted, a few for each connection.
    var answerBytesHeld = Share(name: "answer bytes", all: 80 << 20, ofHost: 64 << 20)
    var longAnswerBytes = 32 << 10
    /// The weight of results that wait to be encoded; one more gets 429. A host may take two thirds.
    var resultWeightHeld = 384 << 20
    /// Bytes of a request's line and headers. A key of 64 KiB fits, percent-encoded.
    var headerBytes = 256 << 10
    /// A connection on which nothing happens is closed after so many seconds.
    var idleSeconds: Int64 = 60
    /// How long a request waits for its answer before it gets 503: the contract's five seconds, less the way there.
    var patience = Interval.milliseconds(4_500)
    /// The same for a request that may delete millions of keys. Without a leader it still fails early.
    var deletionPatience = Interval.seconds(60)
    /// Keys, and bytes of keys, in one answer; the next page goes on behind the last.
    var pageKeys = 10_000
    var pageBytes = 1 << 20
    /// Entries of a log, and bytes of them, in one answer.
    var pageEntries: UInt64 = 1_000
    var entryBytes = 1 << 20
    /// How long answers under way may take when the gateway stops.
    var grace = Interval.seconds(2)

    /// Follows the member's size limits and its memory budget.
    mutating func fit(to member: MemberOptions) {
        let largest = max(member.maxRequestSize ?? 0, member.maxValueSize ?? 0)
        // Base64 always fits. So do control characters, at six bytes each, if the budget allows.
        let asJSON = max(2 * largest, member.memory.share(16, atMost: 6 * largest)) + (1 << 20)
        (bodyBytes, answerBytes) = (max(bodyBytes, asJSON), max(answerBytes, asJSON))
        bodyBytesHeld.fit(16, of: member.memory, least: bodyBytes)
        answerBytesHeld.fit(12, of: member.memory, least: answerBytes)
        resultWeightHeld = max(member.memory.share(4, atMost: resultWeightHeld), 2 * answerBytesHeld.ofHost)
    }
}

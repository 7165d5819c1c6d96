public import Admission
public import Base

/// Bounds how long one turn of the loop works for clients, so that timers, peers and the disk are served in between.
///
/// Work that does not fit waits in a lane. The lanes share the slice equally, so cheap work never waits for a round of costly work.
/// Within a lane, tenants take turns, and so do the connections of a tenant.
public final class TimeSlice {
    public enum Lane: Int, CaseIterable, Sendable {
        /// The first reads of a connection. A peer is not known as one until it has greeted, and would time out behind busy clients.
        case greeting
        case read
        /// The rest of a read that took too long.
        case input
        /// Newest first: a client need not wait for a flood that is over.
        case handshake
        /// See `Loop.postpone`.
        case work
        /// Messages that are decoded in one piece, however long that takes. Compressed ones cost their senders next to nothing.
        case longMessage, compressedMessage

        fileprivate var rests: Bool { self == .longMessage || self == .compressedMessage }
    }

    struct Work { let run: () -> Void }
    typealias Handle = FairQueue<Work>.Handle

    static let length = Interval.milliseconds(4)
    static let mostPerLane = Interval.milliseconds(2)
    /// A paused machine must not cause a longer rest.
    static let longestRest = Interval.milliseconds(100)

    /// When the running work began.
    public private(set) var now = Instant.zero
    /// After long messages overrun their share, they rest for as long: a short request needs several turns.
    private(set) var restsUntil = Instant.zero
    private var lanes = Lane.allCases.map { _ in FairQueue<Work>() }
    private(set) var count = 0
    /// Set by the first read of a turn that did not wait.
    private var inlineReadsEnd: Instant?

    /// The most that one read may take, unless its connection is read first.
    public var readLimit = Loop.readBufferSize
    /// While true, no lane runs, and only the connections that are read first are read.
    public var isHeld = false

    public init() {}

    public func add(to lane: Lane, for flow: Flow, _ work: @escaping () -> Void) {
        count += 1
        lanes[lane.rawValue].append(Work(run: work), for: flow)
    }

    func addHandshake(for flow: Flow, _ work: @escaping () -> Void) -> Handle {
        count += 1
        return lanes[Lane.handshake.rawValue].prepend(Work(run: work), for: flow)
    }

    func removeHandshake(_ handle: Handle) { if lanes[Lane.handshake.rawValue].remove(handle) != nil { count -= 1 } }

    func removeAll() { (lanes, count) = (lanes.map { _ in FairQueue() }, 0) }

    func count(in lane: Lane) -> Int { lanes[lane.rawValue].count }

    /// Whether a socket may be read at once: no other read waits, and the lane has time left in this turn.
    public func allowsRead(at now: Instant) -> Bool {
        guard !isHeld else { return false }
        if let inlineReadsEnd { return now < inlineReadsEnd }
        guard count == 0 || count(in: .read) == 0 else { return false }
        inlineReadsEnd = now + Self.mostPerLane
        return true
    }

    func hasWork(at now: Instant) -> Bool { Lane.allCases.contains { isReady($0, at: now) } }

    private func isReady(_ lane: Lane, at now: Instant) -> Bool { count(in: lane) > 0 && (!lane.rests || now >= restsUntil) }

    /// Ends a turn. Each lane that is ready runs at least one piece of work.
    func run(clock: () -> Instant) {
        let hasRead = inlineReadsEnd.take() != nil
        guard count > 0, !isHeld else { return }
        now = clock()
        let sharing = Lane.allCases.count { isReady($0, at: now) || $0 == .read && hasRead }
        let share = min(Self.mostPerLane, Interval(nanoseconds: Self.length.nanoseconds / UInt64(max(1, sharing))))
        var overrun = Interval.zero
        for lane in Lane.allCases where isReady(lane, at: now) && !(lane == .read && hasRead) {
            let end = now + share
            while now < end, let work = lanes[lane.rawValue].popFirst() {
                count -= 1
                work.run()
                now = clock()
                if isHeld { break }
            }
            if lane.rests, now > end { overrun = overrun + (now - end) }
        }
        if overrun > .milliseconds(1) { restsUntil = now + min(overrun, Self.longestRest) }
    }
}

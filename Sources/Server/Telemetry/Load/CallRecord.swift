import Base
import Keyspace
import Replica
import Wire

/// What one call asked for and what it cost, for `LoadMeter` and the slow-request log. It holds no value.
///
/// gRPC keeps a record with each of its reusable calls, so filling one allocates nothing.
public final class CallRecord {
    struct Timing {
        /// When its last request went to the store, and when that was answered.
        var submitted = Instant.zero
        var answered = Instant.zero
        var isWaiting = false
        /// Summed over its requests: waiting for the disk and the quorum, and the turns that answered them.
        var waited = Interval.zero
        var applied = Interval.zero
        /// When its write left the scheduler.
        var writeBegan: Instant?
    }

    private enum Subject { case none, key, span, openSpan }

    private(set) var client = LoadName()
    private(set) var method = LoadName()
    var counts = LoadCounts()
    var timing = Timing()
    var isOpen = false
    /// Each of its messages counts as a request when it arrives.
    var isStream = false
    /// It waits for others by design, as a watch or a lock does, so its duration means nothing.
    var isUntimed = false
    private var scansRange = false
    private var clientKey: UInt64?
    private var subject = Subject.none
    /// The first bytes of the range's start and end. Slices would keep the request's value alive.
    private let bounds = UnsafeMutableRawPointer.allocate(byteCount: 2 * LoadName.mostBytes, alignment: 8)
    private var lengths = (start: 0, end: 0, shared: 0)

    public init() {}

    deinit { bounds.deallocate() }

    /// `clientKey`: the same number always has the same name.
    @inline(__always)
    func open(_ method: LoadName, clientKey: UInt64, named name: () -> Bytes) {
        if self.method.id != method.id { self.method = method }
        if self.clientKey != clientKey { (self.clientKey, client) = (clientKey, LoadName(name())) }
        (counts, timing, subject) = (LoadCounts(), Timing(), .none)
        (isOpen, isStream, isUntimed, scansRange) = (true, false, false, false)
    }

    /// For a request over HTTP.
    public func open(route: String, _ visit: Visit, bytes: Int) {
        open(LoadName(Bytes(utf8: route)), clientKey: 0) { visit.clientName }
        counts[.bytesIn] = UInt64(bytes)
    }

    /// For a call that another one carries.
    func open(_ method: LoadName, beside carrier: CallRecord, bytes: Int) {
        self.method = method
        client = carrier.client
        counts[.bytesIn] = UInt64(bytes)
        isOpen = true
    }

    // MARK: Keys

    func note(reading command: Command) {
        if case .single(.get(let key)) = command { return note(key: key) }
        scansRange = command.scansRange
        note(command.subject)
    }

    /// The first keys count.
    func note(_ keys: KeyRange?) {
        guard subject == .none, let keys else { return }
        switch keys {
        case .key(let key): note(key: key)
        case .span(let start, let end):
            subject = end == nil ? .openSpan : .span
            lengths = (
                copy(start, to: bounds), copy(end ?? Bytes(), to: bounds + LoadName.mostBytes),
                LoadPrefix.sharedLength(from: start, before: end)
            )
        }
    }

    private func note(key: Bytes) {
        guard subject == .none else { return }
        let length = copy(key, to: bounds)
        (subject, lengths) = (.key, (length, 0, length))
    }

    private func copy(_ key: Bytes, to target: UnsafeMutableRawPointer) -> Int {
        let length = min(key.count, LoadName.mostBytes)
        key.withUnsafeBytes { if let start = $0.baseAddress { target.copyMemory(from: start, byteCount: length) } }
        return length
    }

    /// Valid until the record is opened again.
    var prefix: UnsafeRawBufferPointer? {
        guard subject != .none else { return nil }
        return UnsafeRawBufferPointer(
            start: bounds, count: LoadPrefix.length(ofKey: UnsafeRawBufferPointer(start: bounds, count: lengths.shared)))
    }

    var keys: KeyRange? {
        let start = Bytes(copying: UnsafeRawBufferPointer(start: bounds, count: lengths.start))
        let end = Bytes(copying: UnsafeRawBufferPointer(start: bounds + LoadName.mostBytes, count: lengths.end))
        return subject == .none ? nil : subject == .key ? .key(start) : .span(from: start, before: subject == .span ? end : nil)
    }

    // MARK: Answers

    func noteSubmitted(at now: Instant, isWrite: Bool) {
        (timing.submitted, timing.isWaiting) = (now, true)
        if isWrite { timing.writeBegan = now }
    }

    /// `step`: the work that produced the answer.
    func noteAnswered(queued: Interval, isWrite: Bool, step: Range<Instant>) {
        let began = timing.submitted + queued
        timing.waited = timing.waited + (step.lowerBound - began)
        timing.applied = timing.applied + (step.upperBound - max(began, step.lowerBound))
        (timing.answered, timing.isWaiting) = (step.upperBound, false)
        if isWrite { timing.writeBegan = began }
    }

    @inline(__always)
    func note(_ outcome: Outcome) {
        switch outcome.result {
        case .single(.set), .single(.value): counts[.keysExamined] &+= 1
        case .single(let result): note(result)
        case .transaction(let results, let succeeded): note(results, succeeded: succeeded)
        case .lease where timing.writeBegan != nil: counts[.leasesGranted] += 1
        default: break
        }
    }

    private func note(_ results: [OperationResult], succeeded: Bool) {
        if !succeeded { counts[.failedComparisons] += 1 }
        for result in results { note(result) }
    }

    private func note(_ result: OperationResult) {
        switch result {
        case .pong: break
        case .keys(let keys): counts[.keysExamined] += UInt64(keys.count)
        case .range(let page): counts[.keysExamined] &+= scansRange ? page.count : UInt64(page.entries.count)
        case .rangeDeleted(let page): counts[.keysExamined] &+= page.count
        case .transaction(let results, let succeeded): note(results, succeeded: succeeded)
        default: counts[.keysExamined] &+= 1
        }
    }

    func note(_ summary: RangeSummary) { if scansRange { counts[.keysExamined] += summary.page.count } }

    func note(_ slice: Listing.Slice) {
        if !scansRange { counts[.keysExamined] += UInt64(slice.names.count + slice.entries.count + slice.count) }
    }
}

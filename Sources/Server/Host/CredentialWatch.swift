import Base
import EventLoop
import Logging
import TLS

/// Reads certificates again when their files change, and warns while there is time before they end.
///
/// Confined to the member's loop.
package final class CredentialWatch {
    private let loop: Loop
    private let store: CredentialStore
    private let log: Logger
    private var timer: EventLoop.Timer!
    private var warnAt = Instant.zero
    var onReload: () -> Void = {}

    private static let pause = Interval.seconds(1)
    package static let complaint = "the changed certificates cannot be used; keeping the old ones"

    init(_ loop: Loop, _ store: CredentialStore, log: Logger) {
        (self.loop, self.store, self.log) = (loop, store, log)
        timer = EventLoop.Timer(loop) { [unowned self] in look() }
        timer.start(after: .zero)
    }

    func close() { timer.close() }

    /// Unless a look is under way.
    func lookNow() { if timer.isActive { timer.start(after: .zero) } }

    private func look() {
        // Files may lie on a disk that does not answer.
        let isUnderWay = loop.work({ [store] in store.refresh() }) { [weak self] found in self?.saw(found) }
        if !isUnderWay { timer.start(after: Self.pause) }
    }

    private func saw(_ found: Result<Credentials, TLSFailure>?) {
        TLSLedger.revoke(by: store, on: loop)
        switch found {
        case .success?:
            log.notice("loaded new certificates for new connections")
            warnAt = .zero
            onReload()
        case .failure(let failure)?: log.error("\(Self.complaint): \(failure)")
        case nil: break
        }
        if loop.now >= warnAt { warnIfEnding() }
        timer.start(after: Self.pause)
    }

    private func warnIfEnding() {
        guard let own = store.current.own else { return }
        let days = own.secondsLeft / 86_400
        guard own.secondsLeft < Certificate.warnedSeconds else { return }
        warnAt = loop.now + .seconds(UInt64(own.secondsLeft < 0 ? 3600 : min(own.secondsLeft + 1, 3600)))
        let advice = "Replace \(store.files.certificate ?? ""), and its CA certificate if that expires first; no restart is needed"
        if own.secondsLeft < 0 {
            log.error("this member's certificate has expired, so new connections fail. \(advice)")
        } else {
            log.warning("this member's certificate expires in \(days) days. \(advice)")
        }
    }
}

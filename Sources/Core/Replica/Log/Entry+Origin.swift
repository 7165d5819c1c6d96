public import Base
import Keyspace

extension Entry {
    /// A cluster writes these by itself. Every other kind, including future ones, counts as data.
    public var isBookkeeping: Bool { kind == .noOperation || kind == .configuration || kind == .featureLevel || kind == .settings }

    /// Whether a client would miss this entry if it were lost. Sessions, tokens and expiries are no such loss.
    public var isClientWrite: Bool {
        switch kind {
        case .command: return true
        case .openSession, .closeSession, .compaction: return false
        case .lease: if case .end? = try? LeaseChange(decoding: data, version: version) { return false }
        case .auth:
            switch try? AuthChange(decoding: data, version: version) {
            case .signIn, .signOut, .renew: return false
            default: break
            }
        default: break
        }
        return !isBookkeeping && caller != .member
    }
}

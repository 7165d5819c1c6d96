import Base
import EventLoop
import TLS

/// From the server's loop to an I/O thread, about the connection in `slot`.
struct RelayOrder {
    enum Body {
        /// The first order for a slot.
        indirect case open(Opening)
        case stream(Int32, StreamStep)
        indirect case connection(ConnectionStep)
        /// Input of this cost was handled; see `InputBudget`.
        case acknowledge(Int)
        /// `HTTP2Session.isOverworked` has changed.
        case pause(Bool)
        case readFirst
        /// Asks for a `wrote` after each write.
        case meter
        /// Asks for `inspected`.
        case inspect(silence: Interval)
        indirect case close(ConnectionEvent.Kind)
        /// The last order for a slot, which follows `closed`.
        case forget
    }

    struct Opening {
        var connection: DetachedConnection?
        var peer: String
        var role: ListenerRole
        var credentials: Credentials?
        var takesPlain: Bool
        var takesOtherProtocols = false
    }

    var slot: Int
    var body: Body
}

/// From an I/O thread to the server's loop, about the connection in `slot`. Only `input` waits for the time slice.
struct RelayReport {
    enum Body {
        indirect case met(RemoteParty)
        case hasSettings
        case input(InputLog)
        case progress(OutputProgress, stream: Int32, isClosed: Bool)
        /// See `ServerFraming.hold`.
        case holds(inbound: Int, unsent: Int)
        case wrote(Int)
        case inspected(Inspection)
        /// The last report for a slot.
        indirect case closed(ConnectionEvent.Kind, Handover?)
    }

    /// The answers of the connection's `SessionCarrier`.
    struct Inspection {
        var handshakeWaitedUntil: Instant?
        var waitsForTurn = false
        var isSilent = false
    }

    /// A connection that does not speak HTTP/2, and its first bytes.
    struct Handover {
        var connection: DetachedConnection
        var said: Bytes
    }

    var slot: Int
    var body: Body
}

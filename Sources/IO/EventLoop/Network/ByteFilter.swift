import Base
import CUV

/// Changes a connection's bytes on their way between its handlers and the wire, as TLS does. Confined to the connection's loop.
public protocol ByteFilter: AnyObject {
    /// Sends bytes over the wire. The connection sets it.
    var toWire: ((RawSpan) -> Void)? { get set }
    /// The peer has said that no more will come.
    var hasEnded: Bool { get }
    /// False once it is certain that no more bytes of a client's handshake will come.
    var mayBeHandshake: Bool { get }

    /// Whether these next bytes belong to a client's handshake, and may cost milliseconds.
    func isHandshake(_ wire: RawSpan) -> Bool
    /// The connection is there: a client speaks first.
    func begin()
    /// Takes what came over the wire, and lends what it means, piece by piece. Where no more is wanted for now, it keeps the rest until
    /// it is called again, if only with nothing new.
    func receive(_ wire: RawSpan, whileWanted isWanted: () -> Bool, _ take: (RawSpan) -> Void) throws(FilterFailure)
    func send(_ plain: RawSpan)
    /// Tells the peer that no more will come.
    func endWriting()
    /// The connection moves to another loop. Called on the old loop, which does not use the filter afterwards.
    func leaveLoop()
    /// Called on the new loop. Returns why the connection must close, if it must.
    func join(_ loop: Loop) -> FilterFailure?
}

/// Why a filter can make nothing of what the peer sends, for people.
public struct FilterFailure: Error, Hashable, Sendable {
    public let reason: String

    public init(_ reason: String) { self.reason = reason }
}

extension Loop {
    /// Closes every connection whose filter `objection` finds fault with. O(handles).
    public func closeConnections(because objection: (any ByteFilter) -> FilterFailure?) {
        var connections: [TCPConnection] = []
        withUnsafeMutablePointer(to: &connections) { uv_walk(uv, collectConnection, $0) }
        for connection in connections where connection.isOpen {
            if let failure = connection.filter.flatMap(objection) { connection.close(because: .refused(failure)) }
        }
    }
}

private func collectConnection(_ raw: UnsafeMutablePointer<uv_handle_t>?, _ list: UnsafeMutableRawPointer?) {
    guard let connection = raw?.pointee.data?.owner(as: Handle.self) as? TCPConnection else { return }
    list?.assumingMemoryBound(to: [TCPConnection].self).pointee.append(connection)
}

extension TCPConnection {
    /// Lets all bytes go through `filter` from now on. Before anything is read or written.
    public func use(_ filter: some ByteFilter) {
        precondition(self.filter == nil && !isReading && bytesRead == 0, "a filter stands there from the beginning")
        filter.toWire = { [unowned self] wire in _ = wire.withUnsafeBytes { writeToWire($0) } }
        self.filter = filter
        filter.begin()
    }

    /// Hands out what the bytes mean, while somebody wants it.
    func receive(_ wire: RawSpan, through filter: any ByteFilter) {
        do throws(FilterFailure) {
            try filter.receive(wire, whileWanted: { isReading && isUsable && onRead != nil }) { onRead?($0) }
            if filter.hasEnded, isReading { peerEnded() }
        } catch {
            close(because: .refused(error))
        }
    }

    /// Reading goes on: what the filter has kept comes first, but never from inside the call that wants it.
    func resumeFilter() {
        guard filter != nil else { return }
        loop.slice.add(to: .input, for: flow) { [self] in
            guard let filter, isReading, isUsable else { return }
            receive(UnsafeRawBufferPointer(start: nil, count: 0).bytes, through: filter)
        }
    }
}

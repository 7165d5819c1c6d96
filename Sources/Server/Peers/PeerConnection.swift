import Base
import Consensus
import EventLoop
import GRPC
import LogFormat
import Logging
import Node
import Replica
import Wire

/// A connection to another member: a stream of AppendEntries, and single calls beside it. Nothing is repeated here: what gets lost,
/// Raft sends again.
///
/// Confined to the member's loop.
final class PeerConnection {
    private let id: MemberID
    private let address: String
    private unowned let peers: Peers
    private var channel: Channel
    private var stream: ClientStream?
    private var tunnels: TunnelOffers?

    init(to id: MemberID, at address: String, of peers: Peers) {
        self.id = id
        self.address = address
        self.peers = peers
        channel = Channel(to: id, at: address, staysConnected: true, of: peers)
        connect()
    }

    private func connect() {
        channel.onStateChange = { [unowned self] state in stateChanged(state) }
        channel.connect()
    }

    private func stateChanged(_ state: Channel.State) {
        if state == .ready { return peers.engine.input.heard.append(.connected(id)) }
        // A member that stops waits for its open calls, and would wait for this one until its grace is over.
        stream.take()?.cancel()
        tunnels.take()?.close()
        // A connection that breaks has ended its stream first: that is no news of its own.
        peers.engine.input.heard.removeAll { if case .streamEnded(id, _) = $0 { true } else { false } }
        peers.engine.input.heard.append(.disconnected(id))
        guard state == .transientFailure else { return }
        peers.engine.input.heard.append(.connectFailed(id, tlsFailure: channel.wasRefusedInTLS ? channel.lastFailure : nil))
    }

    func close() {
        stream = nil
        channel.onStateChange = nil
        channel.close()
    }

    /// As if the keepalive had found the connection dead: what was on its way is lost, and a new one is made.
    func breakOff() {
        let old = channel
        old.onStateChange = nil
        stateChanged(.transientFailure)
        channel = Channel(to: id, at: address, staysConnected: true, of: peers)
        old.close()
        connect()
    }

    func redial() { channel.abandonServer() }

    func offerTunnels() {
        guard channel.state == .ready, channel.connectionSource == nil else { return }
        tunnels = tunnels ?? TunnelOffers(on: channel, to: peers.server, peers.header(to: id))
        tunnels?.replenish()
    }

    // MARK: Messages

    func greet(_ hello: Bytes, completion: @escaping (UnaryResult) -> Void) {
        channel.unary(.hello, message: hello, timeout: peers.options.peerTimeouts.answer, completion: completion)
    }

    /// By a health check: Raft's replies do not name their requests, and many of them wait for a disk.
    func measureRoundTrip(into traffic: PeerTraffic) {
        // The check goes past the fault switch, whose counts are for Raft's messages. Its result shows the fault all the same.
        let fault = peers.faults?.link(to: peers.name(of: id))
        guard fault?.dropsTo != true, fault?.dropsFrom != true else { return traffic.sendFailures += 1 }
        let start = Loop.now
        channel.unary("/grpc.health.v1.Health/Check", message: Bytes(), timeout: .seconds(10)) { result in
            guard result.status.isOK else { return traffic.sendFailures += 1 }
            traffic.roundTrips.note(Loop.now - start + .milliseconds(fault?.delayMs ?? 0))
        }
    }

    func forward(_ request: Bytes, completion: @escaping (UnaryResult) -> Void) -> CallHandle {
        channel.unary(.propose, message: request, completion: completion)
    }

    func send(_ message: Message) {
        guard case .appendEntries = message.body else { return ask(message) }
        let stream = stream ?? openStream()
        if let pieces = peers.codec.encodeInPieces(message) {
            stream.send(pieces)
        } else {
            stream.send(peers.codec.encode(message))
        }
    }

    private func openStream() -> ClientStream {
        let stream = channel.stream(.appendEntries)
        self.stream = stream
        stream.onMessage = { [unowned self] span in
            receive { () throws(Wire.DecodeFailure) in try peers.codec.decodeAppendEntriesReply(span) }
        }
        stream.onEnd = { [weak self, unowned stream] status, _ in
            guard let self, self.stream === stream else { return }
            self.stream = nil
            peers.engine.input.heard.append(.streamEnded(self.id, "\(status)"))
        }
        return stream
    }

    /// Sends a message that has one answer, and hands the answer to the next turn.
    private func ask(_ message: Message) {
        // A vote is answered when it is on disk, and counts also when it comes late.
        let patience = message.kind == .requestVote ? peers.options.peerTimeouts.vote : peers.options.parameters.electionTimeout.upperBound
        channel.unary(.path(of: message.body), message: peers.codec.encode(message), timeout: patience) { [weak self] result in
            guard let self, result.status.isOK else { return }
            receive { () throws(Wire.DecodeFailure) in try self.peers.codec.decodeAnswer(to: message.body, result.message) }
        }
    }

    private func receive(_ decode: () throws(Wire.DecodeFailure) -> Message?) {
        guard peers.hears(id) else { return }
        do throws(Wire.DecodeFailure) {
            guard let message = try decode() else { return }
            guard message.from == id else { return peers.log.warning("\(peers.name(of: id)) answered in another member's name") }
            peers.engine.input.turn.messages.append(message)
        } catch {
            peers.log.warning("\(peers.name(of: id)) sent a malformed response: \(error.message)")
            stream?.cancel()
        }
    }
}

/// A connection for one snapshot, by which it goes piece by piece.
///
/// Confined to the member's loop.
final class TransferConnection {
    let to: MemberID
    private let number: UInt64
    private unowned let peers: Peers
    private let channel: Channel
    private var stream: ClientStream?

    init(_ number: UInt64, to id: MemberID, at address: String, of peers: Peers) {
        self.number = number
        to = id
        self.peers = peers
        channel = Channel(to: id, at: address, staysConnected: false, of: peers)
        let stream = channel.stream(.installSnapshot)
        self.stream = stream
        stream.onMessage = { [unowned self] span in answered(span) }
        stream.onEnd = { [weak self] status, _ in self?.end("the connection ended: \(status)") }
    }

    func send(_ piece: Bytes) { stream?.send(piece) }

    private func answered(_ span: RawSpan) {
        guard peers.hears(to) else { return peers.afterSilence { [weak self] in self?.end("its connection broke") } }
        do throws(Wire.DecodeFailure) {
            peers.engine.input.heard.append(.pieceAnswered(number, .success(try peers.codec.decodeSnapshotAnswer(span))))
        } catch {
            end("malformed response: \(error.message)")
        }
    }

    func end(_ reason: String) {
        guard stream != nil else { return }
        stream = nil
        peers.engine.input.heard.append(.pieceAnswered(number, .failure(CallFailure(reason, isUndone: false))))
    }

    func close() {
        stream.take()?.cancel()
        channel.close()
    }
}

extension Channel {
    /// To another member.
    fileprivate convenience init(to id: MemberID, at address: String, staysConnected: Bool, of peers: Peers) {
        let route = peers.options.route(toPeerAt: address, named: peers.engine.node.peer(id)?.name, on: peers.loop)
        var options = route.options
        options.staysConnected = staysConnected
        options.isReadFirst = staysConnected
        options.maxBackoff = .milliseconds(500)
        options.onEvent = { [log = peers.log] in if $0.isCorruption { log.note($0) } }
        options.keepaliveWithoutCalls = true
        options.keepaliveInterval = .seconds(2)
        options.keepaliveTimeout = peers.options.peerTimeouts.answer
        // Sixteen values of 4 MiB may come back together, or what one transaction has read.
        options.maxMessageBytes = 80 << 20
        options.maxInboundBytes = 512 << 20
        options.seed = peers.engine.node.identity.member.rawValue
        self.init(loop: peers.loop, host: route.target.host, port: route.target.port, options: options)
        connectionSource = route.connectionSource(on: loop)
        meter = peers.traffic[id]?.bytes
    }
}

extension Wire.Codec {
    /// Nil for an answer that the algorithm does not look at.
    fileprivate func decodeAnswer(to question: Message.Body, _ answer: Bytes) throws(Wire.DecodeFailure) -> Message? {
        try answer.withSpan { span throws(Wire.DecodeFailure) in
            switch question {
            case .requestVote: return try decodeRequestVoteReply(span)
            case .readIndex: return try decodeReadIndexReply(span)
            case .timeoutNow:
                _ = try decodeTimeoutNowResponse(span)
                return nil
            case .appendEntries, .appendEntriesReply, .requestVoteReply, .readIndexReply:
                preconditionFailure("this message is not sent as a call")
            }
        }
    }
}

extension Wire.PackedEntries: MessageSource {}

import Base
import Consensus
import Replica

// A leader sends its snapshot to members that need entries which its log no longer has.
extension Node {
    /// How far the snapshot for this member has been sent; nil when none is on its way.
    public func snapshotProgress(of peer: MemberID) -> (bytes: Int, total: Int)? {
        transfers.first { $0.send.to == peer }.map { ($0.next, $0.send.length) }
    }

    mutating func carrySnapshots(_ turn: inout Turn, into effects: inout NodeEffects) {
        for send in effects.group.snapshotsToSend { begin(send, &turn, into: &effects) }
        effects.group.snapshotsToSend.clear()
        for piece in effects.group.snapshotPieces { take(piece, &turn, into: &effects) }
        effects.group.snapshotPieces.clear()
        for transfer in transfers {
            if !replica.leads(in: transfer.send.term) {
                // The replica waits for no word of a transfer in a term that is over.
                close(transfer, into: &effects)
            } else if transfer.expiry <= now {
                fail(transfer, "the transfer timed out", &turn, into: &effects)
            } else if transfer.resumesAt <= now {
                advance(transfer.number, &turn, into: &effects)
            }
        }
    }

    private mutating func begin(_ send: SnapshotToSend, _ turn: inout Turn, into effects: inout NodeEffects) {
        guard let peer = peer(send.to), peer.isGreeted else {
            return turn.snapshotsSent.append(SnapshotSent(token: send.token, installed: nil))
        }
        lastTransfer += 1
        transfers.append(
            Transfer(number: lastTransfer, send: send, address: route(to: peer.address), began: now, expiry: now + limits.transferPatience))
        advance(lastTransfer, &turn, into: &effects)
    }

    /// Sends and reads what there is to send and to read.
    private mutating func advance(_ number: UInt64, _ turn: inout Turn, into effects: inout NodeEffects) {
        guard let place = transfers.firstIndex(where: { $0.number == number }) else { return }
        if let piece = transfers[place].takePiece(at: now) { post(piece, of: number, into: &effects) }
        let transfer = transfers[place]
        guard transfer.ahead?.offset != transfer.next, transfer.reading == nil, transfer.next < transfer.send.length else { return }
        transfers[place].ahead = nil
        transfers[place].reading = transfer.next
        turn.snapshotReads.append(
            SnapshotRead(
                id: number, index: transfer.send.index, offset: transfer.next,
                count: min(limits.pieceBytes, transfer.send.length - transfer.next), recipient: transfer.send.to))
    }

    /// What was read; without bytes when the file is gone.
    private mutating func take(_ piece: SnapshotPiece, _ turn: inout Turn, into effects: inout NodeEffects) {
        guard let place = transfers.firstIndex(where: { $0.number == piece.id }), let offset = transfers[place].reading else { return }
        guard let bytes = piece.bytes, !bytes.isEmpty else {
            return fail(transfers[place], "a newer snapshot has replaced it", &turn, into: &effects)
        }
        transfers[place].reading = nil
        if offset == transfers[place].next { transfers[place].ahead = Transfer.Piece(offset: offset, bytes: bytes) }
        advance(piece.id, &turn, into: &effects)
    }

    private mutating func post(_ piece: Transfer.Piece, of number: UInt64, into effects: inout NodeEffects) {
        guard let place = transfers.firstIndex(where: { $0.number == number }) else { return }
        transfers[place].expiry = now + limits.transferPatience
        let transfer = transfers[place]
        let send = transfer.send
        let chunk = SnapshotChunk(
            call: number, term: send.term, index: send.index, indexTerm: send.indexTerm, offset: piece.offset, data: piece.bytes,
            isLast: piece.offset + piece.bytes.count == send.length)
        effects.orders.append(.sendPiece(chunk, to: send.to, address: transfer.address))
    }

    mutating func pieceAnswered(
        _ number: UInt64, _ answer: Result<SnapshotReply, CallFailure>, _ turn: inout Turn, into effects: inout NodeEffects
    ) {
        guard let place = transfers.firstIndex(where: { $0.number == number }) else { return }
        let transfer = transfers[place]
        transfers[place].expiry = now + limits.transferPatience
        switch answer.map(\.result) {
        case .failure(let failure): fail(transfer, failure.reason, &turn, into: &effects)
        case .success(.refused(let reason)): fail(transfer, "it was refused: \(reason)", &turn, into: &effects)
        case .success(.wait): transfers[place].pause(until: now + limits.piecePause)
        case .success(.next(let offset)):
            guard offset >= 0, offset < transfer.send.length else {
                return fail(transfer, "the peer requested data past the end of the snapshot", &turn, into: &effects)
            }
            let window = if case .success(let reply) = answer { reply.window } else { 0 }
            transfers[place].noteStored(upTo: offset, window: min(window, replica.maxInflightBytes), at: now)
            advance(number, &turn, into: &effects)
        case .success(.installed):
            effects.notes.append(
                .snapshotArrived(
                    transfer.send.to, index: transfer.send.index, bytes: transfer.bytesSent, after: now - transfer.began))
            end(transfer, installed: transfer.send.index, &turn, into: &effects)
        }
    }

    private mutating func fail(_ transfer: Transfer, _ reason: String, _ turn: inout Turn, into effects: inout NodeEffects) {
        effects.notes.append(
            .snapshotFailed(transfer.send.to, index: transfer.send.index, bytes: transfer.bytesSent, reason))
        end(transfer, installed: nil, &turn, into: &effects)
    }

    private mutating func end(_ transfer: Transfer, installed: Index?, _ turn: inout Turn, into effects: inout NodeEffects) {
        close(transfer, into: &effects)
        turn.snapshotsSent.append(SnapshotSent(token: transfer.send.token, installed: installed))
    }

    private mutating func close(_ transfer: Transfer, into effects: inout NodeEffects) {
        transfers.removeAll { $0.number == transfer.number }
        effects.orders.append(.endTransfer(transfer.number))
    }
}

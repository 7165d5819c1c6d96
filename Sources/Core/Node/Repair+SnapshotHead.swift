@_spi(Sabotage) import Base
import Consensus
import Keyspace
import LogFormat
import Storage

// A snapshot's head has the configuration, and may span several chunks. If each copy has lost another of them, no member knows the
// current voters alone. They would await removed members, and overlook added ones. So a repair first joins the head from all copies.
extension Repair {
    struct HeadSearch {
        let index: Index
        var chain = SnapshotChain()
        /// The intact chunks so far.
        var bytes = Bytes()
        /// The members that did not give the next chunk.
        var tried: [MemberID] = []

        mutating func append(_ piece: Bytes) {
            let whole = chain.follow(piece)
            guard !whole.isEmpty else { return }
            bytes = Bytes(joining: [bytes, whole])
            tried = []
        }
    }

    /// The newest snapshot of a damaged member, among those whose heads are unknown, and that this round has not searched yet.
    var snapshotWithUnknownHead: Index? {
        guard sabotage != .repairKeepsOldVoters else { return nil }
        let damaged = [own] + answers.map(\.holdings).filter { $0.activity == .repairing }
        return damaged.flatMap(\.snapshots).map(\.index).filter { $0 > newestHead && !searchedHeads.contains($0) }.max()
    }

    /// Goes on until another member must be asked. `piece` is the answer to the previous call.
    mutating func advance(_ begun: HeadSearch, with piece: Bytes = Bytes()) {
        var search = begun
        search.append(piece)
        do { search.append(try remains.readSnapshot(search.index, offset: search.chain.offset)) } catch {
            result = .failure(.disk(error))
            return
        }
        let source = answers.first { !search.tried.contains($0.peer.id) && $0.holdings.snapshots.contains { $0.index == search.index } }
        if let head = SnapshotHead(beginning: search.bytes) {
            adopt(head)
            reviewOwnConfiguration()
        } else if let source, search.bytes.count < Fetch.pieceBytes {
            search.tried.append(source.peer.id)
            phase = .searching(search)
            return ask(source.peer, .snapshot(search.index, offset: search.chain.offset))
        }
        searchedHeads.append(search.index)
        phase = .asking
        decide()
    }

    /// A snapshot covers only committed entries, so its configuration is never overwritten.
    mutating func adopt(_ head: SnapshotHead) {
        newestHead = max(newestHead, head.index)
        guard head.configurationIndex >= settled.index, let configuration = try? Configuration(decoding: head.configuration) else { return }
        settled = PlacedConfiguration(index: head.configurationIndex, configuration: configuration)
    }
}

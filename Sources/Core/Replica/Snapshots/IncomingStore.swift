import Base
import Keyspace

/// The store of a leader's snapshot, as far as it has arrived. It is a reference so that another thread can free it.
public final class IncomingStore: @unchecked Sendable {
    /// False if the snapshot is only checked.
    let isBuilt: Bool
    private var decoder: SnapshotDecoder?
    private var keyspace: Keyspace?

    init(isBuilt: Bool) {
        self.isBuilt = isBuilt
        decoder = isBuilt ? SnapshotDecoder() : SnapshotDecoder(checking: ())
    }

    /// An estimate, in the unit of `StoreSpace`.
    var bytes: Int { Int(decoder?.byteCount ?? 0) + (decoder?.keyCount ?? 0) * StoreSpace.bytesPerRecord }

    func feed(_ piece: Bytes) throws(SnapshotFault) { try decoder?.feed(piece) }

    /// After the last piece.
    func finish() throws(SnapshotFault) -> SnapshotHead? {
        let head = try decoder?.finishChecking()
        if isBuilt, var decoder = decoder.take() { keyspace = try decoder.finish() }
        return head
    }

    func takeKeyspace() -> Keyspace? { keyspace.take() }
}

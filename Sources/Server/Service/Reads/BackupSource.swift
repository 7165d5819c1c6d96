import Base
import EtcdFiles
import Keyspace
import Wire

/// A copy of the store that is encoded a piece at a time, by one thread at a time.
protocol BackupSource: Sendable {
    /// Nil at the end. An empty piece only reports progress, and is not sent.
    mutating func next() -> (piece: Wire.BackupPiece, bytesLeft: Int)?
}

/// Swiftwater's own format. With `hasSum` it is padded to whole sectors and followed by a SHA-256.
struct NativeBackup: BackupSource {
    private var encoder: BackupEncoder
    private var sum: SHA256?
    private var bytes = 0

    init(_ encoder: consuming BackupEncoder, hasSum: Bool) {
        self.encoder = encoder
        sum = hasSum ? SHA256() : nil
    }

    mutating func next() -> (piece: Wire.BackupPiece, bytesLeft: Int)? {
        guard let data = nextBytes() else { return nil }
        let (given, total) = (encoder.keysGiven, encoder.keyCount)
        let estimate = sum == nil ? 0 : 1 + bytes / max(1, given) * (total - given)
        return (Wire.BackupPiece(data: data, keys: UInt64(given), totalKeys: UInt64(total), index: encoder.head.index), estimate)
    }

    private mutating func nextBytes() -> Bytes? {
        if let piece = encoder.next() {
            bytes += piece.count
            sum?.add(piece)
            return piece
        }
        guard var sum = sum.take() else { return nil }
        let zeros = Bytes([UInt8](repeating: 0, count: -bytes & (BackupFormat.sectorBytes - 1)))
        sum.add(zeros)
        return zeros.appending(sum.finish())
    }
}

/// etcd's format. Copies would share the encoder's iterators, so only one may be used.
struct EtcdBackup: BackupSource, @unchecked Sendable {
    private let origin: BackupOrigin
    private let pieceBytes: Int
    /// Until the first piece: making the encoder takes too long for the loop.
    private var keyspace: FrozenKeyspace?
    private var encoder: EtcdSnapshotEncoder?

    init(_ keyspace: FrozenKeyspace, origin: BackupOrigin, pieceBytes: Int) {
        (self.keyspace, self.origin, self.pieceBytes) = (keyspace, origin, pieceBytes)
    }

    mutating func next() -> (piece: Wire.BackupPiece, bytesLeft: Int)? {
        if let keyspace = keyspace.take() {
            encoder = EtcdSnapshotEncoder(KeyspaceExport(keyspace), origin: origin, pieceBytes: pieceBytes)
        }
        guard let data = encoder?.next(), let bytesLeft = encoder?.bytesLeft else { return nil }
        return (Wire.BackupPiece(data: data, keys: 0, totalKeys: 0, index: origin.head.index), bytesLeft)
    }
}

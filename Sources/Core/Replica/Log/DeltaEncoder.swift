@_spi(Sabotage) import Base
import Consensus
import Keyspace

/// Turns a leader's large compare-and-put proposals into deltas (docs/internals/decisions/storage.md).
///
/// A base is always the value of the key's previous compare-and-put in this term, and is applied here. So it has the checksum of what
/// a client sent. Any other value may be damaged, here or in a snapshot, and is healed by a whole one.
struct DeltaEncoder {
    /// The table of checksums then takes 8 MiB.
    private static let mostKeys = 750_000

    /// The checksum of each key's last value, by the checksum of the key. A collision only costs a whole value.
    private var checksums: [UInt32: UInt32] = [:]
    private var term: Term = 0
    /// For `Sabotage.deltaBaseNotApplied`.
    private var proposedValues: [Bytes: Bytes] = [:]

    /// Before Raft's step.
    mutating func encodeProposals(_ core: inout ReplicaCore) {
        for place in core.input.proposals.indices where core.input.proposals[place].data.count > DeltaCommand.leastValueSize {
            guard let data = encode(core.input.proposals[place], core) else { continue }
            core.input.proposals[place].version = DeltaCommand.version
            core.input.proposals[place].data = data
        }
    }

    private mutating func encode(_ proposal: Proposal, _ core: borrowing ReplicaCore) -> Bytes? {
        guard proposal.kind == .command, core.keyspace.featureLevel >= .deltas else { return nil }
        guard let put = CompareAndPut(proposal.data, version: proposal.version), put.value.count >= DeltaCommand.leastValueSize else {
            return nil
        }
        // The cluster must be able to do without a member whose base is damaged, and to repair it.
        guard core.raft.configuration.members.count(where: \.isVoter) >= 3 else { return nil }
        if core.limits.sabotage == .deltaBaseNotApplied {
            let proposed = proposedValues.updateValue(put.value, forKey: put.key)
            return proposed.flatMap { DeltaCommand.encode(put, against: $0) }
        }
        let base = core.keyspace.data(of: put.key, modifiedAt: put.revision)
        // A key with encrypted values needs no checksum.
        if let base, !DeltaCommand.mayShorten(put.value, against: base) { return nil }
        // Deleted keys leave the table only this way.
        if term != core.raft.term || checksums.count > min(2 * core.keyspace.count + 1_024, Self.mostKeys) { checksums = [:] }
        term = core.raft.term
        let expected = checksums.updateValue(Self.checksum(of: put.value), forKey: Self.checksum(of: put.key))
        guard let base, let data = DeltaCommand.encode(put, against: base), Self.checksum(of: base) == expected else { return nil }
        return data
    }

    private static func checksum(of bytes: Bytes) -> UInt32 {
        var checksum = CRC32C()
        checksum.add(bytes)
        return checksum.value
    }
}

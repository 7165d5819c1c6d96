import Base
import Keyspace

/// Gives deltas their whole values again, in a log that is read in order.
///
/// A base is the value of one of the key's compare-and-puts since its previous delta. The log does not say which of them succeeded, but a
/// delta has a checksum. If the log no longer has that entry, the snapshot may have the value.
struct DeltaExpander {
    private let loadSnapshot: () -> FrozenKeyspace?
    private lazy var snapshot = loadSnapshot()
    /// Possible bases, oldest first. They are kept only for keys that have another delta.
    private var candidates: [Bytes: [Bytes]] = [:]
    private var deltasLeft: [Bytes: Int] = [:]

    init(snapshot: @escaping () -> FrozenKeyspace?) { loadSnapshot = snapshot }

    /// Call this for the whole log, before `command(of:)`.
    mutating func announce(_ entries: [Entry]) {
        for delta in entries.compactMap(DeltaCommand.init) { deltasLeft[delta.outline.key.compacted(), default: 0] += 1 }
    }

    /// The command of a delta. Nil for any other entry, and if the base is gone.
    mutating func command(of entry: Entry) -> Command? {
        guard entry.kind == .command else { return nil }
        guard let delta = DeltaCommand(entry) else {
            remember(entry.data, version: entry.version)
            return nil
        }
        let outline = delta.outline
        deltasLeft[outline.key]? -= 1
        guard let (base, whole) = expand(delta) else { return nil }
        candidates[outline.key.compacted()] = deltasLeft[outline.key] == 0 ? nil : [base]
        remember(whole, version: outline.version)
        return try? Command(decoding: whole, version: outline.version)
    }

    private mutating func expand(_ delta: DeltaCommand) -> (base: Bytes, command: Bytes)? {
        let key = delta.outline.key
        for base in candidates[key, default: []].reversed() {
            if let command = delta.command(against: base) { return (base, command) }
        }
        guard case .data(let base)? = snapshot?.value(of: key).value else { return nil }
        return delta.command(against: base).map { (base, $0) }
    }

    private mutating func remember(_ command: Bytes, version: UInt64) {
        guard let put = CompareAndPut(command, version: version), put.value.count >= DeltaCommand.leastValueSize else { return }
        if deltasLeft[put.key, default: 0] > 0 { candidates[put.key.compacted(), default: []].append(put.value.compacted()) }
    }
}

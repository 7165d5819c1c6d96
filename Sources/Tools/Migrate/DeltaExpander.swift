import Base
import Keyspace

/// Gives deltas their whole values again, in a log that is read in order.
///
/// A base is the value of the key's previous compare-and-put. If the log no longer has that entry, the snapshot may have the value.
struct DeltaExpander {
    private let loadSnapshot: () -> FrozenKeyspace?
    private lazy var snapshot = loadSnapshot()
    private var lastValues: [Bytes: Bytes] = [:]

    init(snapshot: @escaping () -> FrozenKeyspace?) { loadSnapshot = snapshot }

    /// The command of a delta. Nil for any other entry, and if the base is gone.
    mutating func command(of entry: Entry) -> Command? {
        guard entry.kind == .command else { return nil }
        guard let delta = DeltaCommand(entry) else {
            remember(entry.data, version: entry.version)
            return nil
        }
        let outline = delta.outline
        var whole = lastValues[outline.key].flatMap(delta.command(against:))
        if whole == nil, case .data(let base)? = snapshot?.value(of: outline.key).value { whole = delta.command(against: base) }
        guard let whole else { return nil }
        remember(whole, version: outline.version)
        return try? Command(decoding: whole, version: outline.version)
    }

    private mutating func remember(_ command: Bytes, version: UInt64) {
        guard let put = CompareAndPut(command, version: version), put.value.count >= DeltaCommand.leastValueSize else { return }
        lastValues[put.key.compacted()] = put.value.compacted()
    }
}

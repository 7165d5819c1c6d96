@_spi(Sabotage) import Base
public import Keyspace

/// Some changes of a large revision. Never empty.
public struct RevisionPart: Sendable {
    public enum Purpose: Sendable {
        /// A message of its own. The client joins fragments up to the last.
        case fragment
        /// Without fragments etcd's protocol needs one message, which starts with its length. So all parts come twice: once to be
        /// measured, and once to be sent.
        case measure, piece
    }

    public let changes: [KeyChange]
    public let purpose: Purpose
    /// The last one with this purpose.
    public let isLast: Bool
}

/// Reads a large revision for one watch, a step at a time.
struct RevisionParts: Sendable {
    let start: RevisionReader
    private var reader: RevisionReader
    private let form: WatchRequest.Form
    private let limits: WatchLimits
    private var purpose: RevisionPart.Purpose
    /// One part is held back, because the last must say that it is the last.
    private var held: [KeyChange] = []
    private(set) var heldBytes = 0

    init(_ reader: RevisionReader, _ form: WatchRequest.Form, takesFragments: Bool, _ limits: WatchLimits) {
        (start, self.reader, self.form, self.limits, purpose) = (reader, reader, form, limits, takesFragments ? .fragment : .measure)
    }

    var isAtEnd: Bool { reader.isAtEnd && held.isEmpty }

    mutating func next() -> RevisionPart? {
        var (changes, bytes, looks) = ([KeyChange](), 0, 0)
        reader.read(withBefore: form.wantsBefore) { [form, limits, meter = start.rebuilds] change in
            looks += 1
            if var change, form.takes(change) {
                looks += meter.charge(form.complete(&change))
                bytes += change.size
                changes.append(change)
            }
            return bytes < limits.partBytes && looks < limits.looksPerPart
        }
        guard !changes.isEmpty || reader.isAtEnd else { return nil }
        let isLast = changes.isEmpty || purpose == .fragment && reader.isAtEnd && limits.sabotage == .fragmentsEndEarly
        let part = held.isEmpty ? nil : RevisionPart(changes: held, purpose: purpose, isLast: isLast)
        (held, heldBytes) = (changes, bytes)
        if part?.isLast == true, purpose == .measure { (reader, purpose) = (start, .piece) }
        return part
    }
}

extension WatchNews {
    /// The changes, cut where a client that takes fragments gets a new message.
    public func fragments(_ limits: WatchLimits) -> [ArraySlice<KeyChange>] {
        var (fragments, first, bytes) = ([ArraySlice<KeyChange>](), 0, 0)
        for place in changes.indices {
            bytes += size(ofChange: place)
            guard bytes >= limits.fragmentBytes || place == changes.count - 1 else { continue }
            fragments.append(changes[first...place])
            (first, bytes) = (place + 1, 0)
        }
        return fragments
    }
}

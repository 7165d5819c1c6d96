import Base

/// The expected state of one key, in 16 bytes.
struct ObjectState: Sendable {
    /// The key's mod revision; 0 while it does not exist.
    var revision: UInt64 = 0
    /// Counts all puts, including those before a deletion.
    var generation: UInt32 = 0
    /// The low bits of the key's version.
    var version: UInt16 = 0
    /// Each key has at most one operation in flight.
    var isBusy = false
    /// An unanswered attempt to create the key could still arrive, and would succeed after a deletion.
    var mustStay = false

    var exists: Bool { revision != 0 }

    func changed(at revision: UInt64, isDeletion: Bool = false) -> ObjectState {
        var next = self
        (next.revision, next.generation, next.version) = isDeletion ? (0, generation, 0) : (revision, generation &+ 1, version &+ 1)
        return next
    }
}

extension ObjectFactory {
    /// Nil if the store returned exactly the expected object.
    func difference(of found: StoredObject?, from state: ObjectState, number: Int, lease: UInt64 = 0) -> String? {
        guard let found else { return state.exists ? "missing, but was written at revision \(state.revision)" : nil }
        guard state.exists else { return "exists at revision \(found.revision), but should not" }
        guard found.revision == state.revision else { return "modified at revision \(found.revision), expected \(state.revision)" }
        guard UInt16(truncatingIfNeeded: found.version) == state.version else { return "wrong version \(found.version)" }
        guard found.lease == lease else { return "has lease \(found.lease), expected \(lease)" }
        return found.value == value(number, generation: state.generation) ? nil : "wrong value at revision \(found.revision)"
    }
}

import Base
import Keyspace

/// The watchers of one group that have the same request. They share each piece of news, so it is encoded once.
struct Audience: Sendable {
    /// Most audiences have one watcher, which then needs no array.
    fileprivate(set) var first: WatchID
    fileprivate var others: [WatchID] = []
    /// Gathered in the current step.
    var changes: [KeyChange] = []
    /// When it last got changes.
    var toldAt = Instant.zero
    let form: WatchRequest.Form

    var count: Int { 1 + others.count }
    var watchers: [WatchID] { others.isEmpty ? [first] : [first] + others }
}

/// Finds the audiences that a change concerns, without visiting the others.
struct Audiences: Sendable {
    var all = Slots<Audience>()
    /// One for each of the few forms in use, so that a change visits no audience whose filter would discard it.
    private var indexes: [KeyIndex] = []

    var isEmpty: Bool { all.count == 0 }

    mutating func join(_ id: WatchID, _ table: inout WatcherTable) {
        let request = table[id].request
        guard let number = indexes.first(where: { $0.form == request.form })?.number(of: request.keys) else {
            table[id].audience = add(request, first: id)
            return
        }
        table[id].audience = number
        _ = all.update(number) { audience in
            table[id].seat = Int32(audience.others.count)
            audience.others.append(id)
        }
    }

    /// The last watcher takes over the seat, so this is O(1).
    mutating func leave(_ id: WatchID, _ table: inout WatcherTable) {
        guard let number = table[id].audience.take() else { return }
        let seat = table[id].seat
        let isEmpty = all.update(number) { audience in
            guard let last = audience.others.popLast() else { return true }
            if audience.first == id {
                audience.first = last
            } else if last != id {
                audience.others[Int(seat)] = last
                table[last].seat = seat
            }
            return false
        }
        if isEmpty == true { remove(number, table[id].request) }
    }

    /// Appends the audiences of a change to `found`. Returns the work that it took, in looks.
    func match(_ key: UnsafeRawBufferPointer, _ kind: @autoclosure () -> KeyChange.Kind, into found: inout [UInt64]) -> Int {
        var looks = 1
        for index in indexes where index.form.only == nil || index.form.only == kind() { looks += index.find(key, into: &found) }
        return looks * (1 + key.count / 256)
    }

    /// The audiences that a large revision may concern. It looks up the revision's keys, unless testing each audience is less work.
    func concerned(by frozen: FrozenRevision, _ table: WatcherTable) -> [UInt64] {
        var found: [UInt64] = []
        var looks = all.count + 1_000
        frozen.forEachKey { key, kind in
            looks -= match(key, kind, into: &found)
            return looks > 0
        }
        guard looks > 0 else { return all.numbers { frozen.mayChange(table[$0.first].request.keys) } }
        var seen = Set<UInt64>()
        return found.filter { seen.insert($0).inserted }
    }

    private mutating func add(_ request: WatchRequest, first: WatchID) -> UInt64 {
        let number = all.add(Audience(first: first, form: request.form))
        let index = indexes.firstIndex { $0.form == request.form } ?? indexes.count
        if index == indexes.count { indexes.append(KeyIndex(request.form)) }
        indexes[index].insert(request.keys, number: number)
        return number
    }

    private mutating func remove(_ number: UInt64, _ request: WatchRequest) {
        _ = all.take(number)
        guard let index = indexes.firstIndex(where: { $0.form == request.form }) else { return }
        indexes[index].remove(request.keys, number: number)
        if indexes[index].isEmpty { indexes.remove(at: index) }
        // Slots never shrink.
        if isEmpty { all = Slots() }
    }
}

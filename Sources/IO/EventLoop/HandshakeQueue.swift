import DequeModule

/// Hosts take turns, so that one host's flood delays no other. The newest host goes first, and so does each host's newest connection:
/// a client need not wait for a flood that is over.
struct HandshakeQueue<Host: Hashable, Connection> {
    private var hosts = Deque<Host>()
    /// Invariant: has a connection for each of `hosts`, and no other host.
    private var waiting: [Host: [Connection]] = [:]
    private(set) var count = 0

    var isEmpty: Bool { hosts.isEmpty }

    mutating func add(_ connection: Connection, from host: Host) {
        if waiting[host] == nil { hosts.prepend(host) }
        waiting[host, default: []].append(connection)
        count += 1
    }

    mutating func takeNext() -> Connection? {
        guard let host = hosts.popFirst(), let connection = waiting[host]?.popLast() else { return nil }
        if waiting[host]?.isEmpty == true { waiting[host] = nil } else { hosts.append(host) }
        count -= 1
        return connection
    }

    mutating func keep(where isKept: (Connection) -> Bool) {
        waiting = waiting.mapValues { $0.filter(isKept) }.filter { !$0.value.isEmpty }
        hosts = hosts.filter { waiting[$0] != nil }
        count = waiting.values.reduce(0) { $0 + $1.count }
    }
}

import Base
import DequeModule

/// A queue in which clients take turns: a client with very many elements mostly waits for itself.
public struct FairLine<Client: Hashable & Sendable, Element: Identifiable & Sendable>: Sendable where Element.ID: Sendable {
    /// Invariant: each client with a line stands once in `turns`. A line may be empty.
    private var lines: [Client: Line<Element>] = [:]
    private var turns = Deque<Client>()
    private var clients: [Element.ID: Client] = [:]

    public init() {}

    public var count: Int { clients.count }
    var isEmpty: Bool { clients.isEmpty }
    func hasElement(of client: Client) -> Bool { lines[client]?.isEmpty == false }

    public mutating func append(_ element: Element, of client: Client) {
        _ = remove(element.id)
        if lines[client] == nil { turns.append(client) }
        lines[client, default: Line()].append(element)
        clients[element.id] = client
    }

    /// The next element of the client whose turn it is. That ends the client's turn.
    public mutating func popFirst() -> Element? {
        defer { endTurn() }
        return popWithinTurn()
    }

    /// Takes the elements of one client until `endTurn`, or until it has no more.
    public mutating func popWithinTurn() -> Element? {
        while let client = turns.first {
            if let first = lines[client]?.popFirst() {
                clients[first.id] = nil
                return first
            }
            lines[turns.removeFirst()] = nil
        }
        return nil
    }

    public mutating func endTurn() {
        if let client = turns.popFirst() { turns.append(client) }
    }

    public mutating func remove(_ id: Element.ID) -> Element? {
        guard let client = clients.removeValue(forKey: id) else { return nil }
        defer { if isEmpty { self = FairLine() } }
        return lines[client]?.remove(id)
    }
}

/// A call that knows its neighbours on its connection.
protocol ListedCall: AnyObject {
    var next: Self? { get set }
    var previous: Self? { get set }
}

/// The open calls of a connection: one that ends leaves at once, however many there are. nghttp2's streams keep them alive.
struct CallList<Call: ListedCall> {
    private(set) unowned(unsafe) var first: Call?
    private(set) var count = 0

    mutating func add(_ call: Call) {
        count += 1
        call.next = first
        call.previous = nil
        first?.previous = call
        first = call
    }

    mutating func remove(_ call: Call) {
        count -= 1
        if let previous = call.previous { previous.next = call.next } else { first = call.next }
        call.next?.previous = call.previous
        call.next = nil
        call.previous = nil
    }

    /// The call that `body` is given may leave meanwhile.
    func forEach(_ body: (Call) -> Void) {
        var call = first
        while let current = call {
            call = current.next
            body(current)
        }
    }
}

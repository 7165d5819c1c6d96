import Base

/// Compares the pages of one namespace with its expected objects.
@BenchActor
struct ListCheck {
    private let factory: ObjectFactory
    private let namespace: Int
    private let states: [ObjectState]
    private let lease: UInt64
    private let log: BenchLog
    /// The index of the first state that no page has covered.
    private var next = 0
    /// Objects compared so far.
    private(set) var count = 0

    init(_ factory: ObjectFactory, namespace: Int, states: [ObjectState], lease: UInt64 = 0, log: BenchLog) {
        (self.factory, self.namespace, self.states, self.lease, self.log) = (factory, namespace, states, lease, log)
    }

    private var firstNumber: Int { namespace * ObjectFactory.namespaceSize }

    /// Returns the start of the next page, or nil after the last one.
    mutating func add(_ page: PageResponse, limit: Int) -> Bytes? {
        let (start, remaining) = (next, states[next...].count { $0.exists })
        for object in page.objects {
            guard let number = factory.number(of: object.key), (next..<states.count).contains(number - firstNumber) else {
                log.mismatch(object.key, "listed out of order, or never written")
                continue
            }
            while next < number - firstNumber { compare(nil) }
            compare(object)
            count += 1
        }
        if page.count != remaining || page.objects.count != min(limit, remaining) {
            let problem = "a page has \(page.objects.count) of \(page.count) keys, expected \(min(limit, remaining)) of \(remaining)"
            log.mismatch(factory.folder(ofNamespace: namespace), problem)
        }
        if page.hasMore, next > start, let last = page.objects.last { return Bytes(last.key.array + [0]) }
        while next < states.count { compare(nil) }
        return nil
    }

    private mutating func compare(_ object: StoredObject?) {
        if let problem = factory.difference(of: object, from: states[next], number: firstNumber + next, lease: lease) {
            log.mismatch(factory.key(firstNumber + next), problem)
        }
        next += 1
    }
}

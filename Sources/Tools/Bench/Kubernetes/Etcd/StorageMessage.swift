import Base
import Console

/// A message from etcd's API. Unlike the codecs of `Wire`, these copy no values and share no code with the server under test.
protocol StorageMessage: Sendable {
    init()
    /// A field has either a number or bytes.
    mutating func set(_ field: Int, _ number: UInt64, _ bytes: Bytes) throws
}

extension StorageMessage {
    init(decoding bytes: Bytes) throws {
        self.init()
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            let (field, number, bytes) = try reader.readField()
            try set(field, number, bytes ?? Bytes())
        }
    }
}

protocol StorageResponse: StorageMessage {
    var header: StorageHeader { get }
}

struct StorageHeader: StorageMessage {
    var revision: UInt64 = 0
    var term: UInt64 = 0

    mutating func set(_ field: Int, _ number: UInt64, _: Bytes) throws {
        if field == 3 { revision = try validRevision(number) } else if field == 4 { term = number }
    }
}

private func validRevision(_ number: UInt64) throws -> UInt64 {
    guard number <= Int64.max else { throw ToolError("negative revision") }
    return number
}

/// `mvccpb.KeyValue`
struct StoredObject: StorageMessage {
    var key = Bytes()
    var revision: UInt64 = 0
    var version: UInt64 = 0
    var value = Bytes()
    var lease: UInt64 = 0

    mutating func set(_ field: Int, _ number: UInt64, _ bytes: Bytes) throws {
        switch field {
        case 1: key = bytes
        case 3: revision = try validRevision(number)
        case 4: version = number
        case 5: value = bytes
        case 6: lease = number
        default: break
        }
    }
}

/// Any response whose result is its second field, such as a lease ID or a token.
struct ScalarResponse: StorageResponse {
    var header = StorageHeader()
    var number: UInt64 = 0
    var bytes = Bytes()

    mutating func set(_ field: Int, _ number: UInt64, _ bytes: Bytes) throws {
        if field == 1 { header = try StorageHeader(decoding: bytes) } else if field == 2 { (self.number, self.bytes) = (number, bytes) }
    }
}

/// `RangeResponse`
struct PageResponse: StorageResponse {
    var header = StorageHeader()
    var objects: [StoredObject] = []
    var hasMore = false
    var count = 0

    mutating func set(_ field: Int, _ number: UInt64, _ bytes: Bytes) throws {
        switch field {
        case 1: header = try StorageHeader(decoding: bytes)
        case 2: objects.append(try StoredObject(decoding: bytes))
        case 3: hasMore = number != 0
        case 4: count = Int(clamping: number)
        default: break
        }
    }
}

/// `TxnResponse`
struct SwapResponse: StorageResponse {
    private struct Part: StorageMessage {
        var object: StoredObject?

        mutating func set(_ field: Int, _: UInt64, _ bytes: Bytes) throws {
            if field == 1 { object = try PageResponse(decoding: bytes).objects.first }
        }
    }

    var header = StorageHeader()
    var succeeded = false
    /// The result of the get after a failed comparison.
    var current: StoredObject?

    mutating func set(_ field: Int, _ number: UInt64, _ bytes: Bytes) throws {
        switch field {
        case 1: header = try StorageHeader(decoding: bytes)
        case 2: succeeded = number != 0
        case 3 where !succeeded: current = try Part(decoding: bytes).object
        default: break
        }
    }
}

/// `WatchResponse`
struct ChangesResponse: StorageMessage {
    struct Event: StorageMessage {
        var isDeletion = false
        var object = StoredObject()
        var previous: StoredObject?

        mutating func set(_ field: Int, _ number: UInt64, _ bytes: Bytes) throws {
            switch field {
            case 1: isDeletion = number == 1
            case 2: object = try StoredObject(decoding: bytes)
            case 3: previous = try StoredObject(decoding: bytes)
            default: break
            }
        }
    }

    var isCancelled = false
    var isCompacted = false
    var reason = Bytes()
    var events: [Event] = []

    mutating func set(_ field: Int, _ number: UInt64, _ bytes: Bytes) throws {
        switch field {
        case 4: isCancelled = number != 0
        case 5: isCompacted = number != 0
        case 6: reason = bytes
        case 11: events.append(try Event(decoding: bytes))
        default: break
        }
    }
}

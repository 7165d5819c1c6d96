import Base
import CLI
import Client
import Console
import Keyspace
import TLS
import Wire

/// What a bench does, for how long.
struct BenchSettings: Equatable, Sendable {
    var endpoints: [Endpoint]
    /// Connections.
    var clients = 10
    /// Requests that each connection has in flight.
    var inflight = 10
    /// Operations in each transaction. Nil: each request is a plain Get or Set.
    var batch: Int?
    /// A batch consists of gathered calls instead.
    var gathers = false
    /// Bytes of a value.
    var valueSize = 256
    /// How many different keys are used, each as likely as the others.
    var keys = 1000
    /// The share of reads, 0…1.
    var reads = 0.5
    /// How fresh reads are.
    var consistency = Wire.Consistency.linearizable
    var seconds = 10.0
    /// Loop threads that the connections are spread over.
    var threads = 1
    /// Give each key a value before the load begins.
    var fill = false
    /// How long one request may take.
    var timeout = Interval.seconds(5)
    var seed: UInt64 = 1
    /// What certainly was not applied is sent again, at the next endpoint: as a client does that knows all members.
    var follows = false
    /// The writes are watched at another member.
    var watches = false
    /// Nil: without TLS.
    var credentials: CredentialStore?
    var token: String?

    static let maxKeys = 1_000_000_000

    /// Throws what is wrong with them.
    func check() throws(UsageError) {
        func require(_ holds: Bool, _ message: String) throws(UsageError) {
            if !holds { throw UsageError(message) }
        }
        try require((1...20_000).contains(clients), "--clients must be from 1 to 20,000, not \(clients)")
        try require((1...10_000).contains(inflight), "--inflight must be from 1 to 10,000, not \(inflight)")
        try require(
            clients * inflight <= 1_000_000, "--clients times --inflight must be at most 1,000,000, not \(clients * inflight)")
        try require((0...1 << 20).contains(valueSize), "--value-size must be 0 to 1,048,576 bytes, not \(valueSize)")
        try require((1...Self.maxKeys).contains(keys), "--keys must be from 1 to 1,000,000,000, not \(keys)")
        try require((0...1).contains(reads), "--reads must be a fraction from 0.0 to 1.0, not \(reads)")
        try require(seconds >= 0.1 && seconds <= 86_400, "--seconds must be from 0.1 to 86,400, not \(seconds)")
        try require((1...64).contains(threads), "--threads must be from 1 to 64, not \(threads)")
        try require(!watches || threads == 1, "--watch needs one thread")
        try require(!gathers || batch != nil, "--gather needs --batch N, the number of calls in one message")
        guard let batch else { return }
        if gathers {
            let most = min(Wire.maxGatheredCalls, Wire.maxGatheredBytes / (valueSize + 64))
            try require(batch <= most, "one message holds at most \(most) calls of this --value-size; lower it, or --batch")
        }
        // The highest values that --max-txn-ops and --max-request-size accept.
        try require((1...30_000).contains(batch), "--batch must be from 1 to 30,000, not \(batch)")
        try require(batch * valueSize <= 15 << 20, "--batch times --value-size must be at most 15 MiB, not \(batch * valueSize) bytes")
        try require(batch <= keys, "--batch \(batch) needs as many distinct keys, but --keys is \(keys); raise --keys")
        try require(gathers || consistency == .linearizable, "transactions are always linearizable; omit --consistency or --batch")
        try require(!watches, "--watch times single writes; omit --watch or --batch")
    }

    /// The keys of a batch that starts at `first`. They are distinct, and spread evenly so that they share no more cache than random keys.
    func keyNumbers(from first: Int, count: Int) -> [Int] {
        (0..<count).map { (first + $0 * (keys / count)) % keys }
    }

    var summary: String {
        let size = valueSize == 1 ? "1 byte" : "\(grouped(UInt64(valueSize))) bytes"
        return "\(grouped(UInt64(clients))) \(clients == 1 ? "client" : "clients") × \(inflight) in flight, "
            + (batch.map { "\(gathers ? "gathered " : "")batches of \(grouped(UInt64($0))), " } ?? "")
            + "values of \(size), \(grouped(UInt64(keys))) \(keys == 1 ? "key" : "keys"), "
            + "\(Rounded.fixed(reads * 100, places: 0)) % reads"
            + (consistency == .linearizable ? "" : " (\(consistency.name))")
    }

    /// `bench/000000123`.
    static func key(_ number: UInt64) -> Bytes {
        Bytes(capacity: 15) { target in
            for (place, byte) in "bench/".utf8.enumerated() { target[place] = byte }
            var rest = number
            for place in stride(from: 14, through: 6, by: -1) {
                target[place] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
            return 15
        }
    }

    /// How many different values there are.
    static let values = 16

    /// Values of `size` bytes: letters and digits, the same in every run.
    static func values(size: Int) -> [Value] {
        let alphabet = Array("abcdefghijklmnopqrstuvwxyz0123456789".utf8)
        return (0..<values).map { number in
            var generator = SplitMix64(seed: UInt64(number))
            return .data(Bytes((0..<size).map { _ in alphabet[Int(generator.next(below: UInt64(alphabet.count)))] }))
        }
    }
}

import Base
import Glibc
import Testing

@testable import EtcdFiles

/// Checks a written file against bbolt's invariants, without using the reader.
struct PageAudit {
    private let file: Bytes
    private var used = [0, 1, 2]
    private(set) var height = 0

    init(_ file: Bytes) {
        self.file = file
        _ = visit(number(32, 8), isRoot: true)
        #expect(number(56, 8) * 4096 == file.count)
        #expect(used.sorted() == Array(0..<file.count / 4096), "every page is used once")
    }

    private func number(_ at: Int, _ width: Int) -> Int { (0..<width).reduce(0) { $0 | Int(file[at + $1]) << (8 * $1) } }

    private mutating func visit(_ page: Int, isRoot: Bool) -> (firstKey: Bytes, height: Int) {
        let start = page * 4096
        let (isLeaf, count) = (number(start + 8, 2) == 2, number(start + 10, 2))
        used += page...page + number(start + 12, 4)
        #expect(number(start, 8) == page)
        #expect(count >= (isLeaf ? (isRoot ? 0 : 1) : 2))
        var (keys, heights) = ([Bytes](), Set<Int>())
        for element in stride(from: start + 16, to: start + 16 + 16 * count, by: 16) {
            let fields = isLeaf ? element + 4 : element
            let keyStart = element + number(fields, 4)
            let keyEnd = keyStart + number(fields + 4, 4)
            keys.append(file[keyStart..<keyEnd])
            if isLeaf {
                if number(element, 4) == 1 { _ = visit(number(keyEnd, 8), isRoot: true) }
                continue
            }
            let child = visit(number(element + 8, 8), isRoot: false)
            #expect(child.firstKey == keys.last)
            heights.insert(child.height)
        }
        #expect(heights.count <= 1, "all leaves are equally deep")
        let own = (heights.first ?? 0) + 1
        height = max(height, own)
        return (keys.first ?? Bytes(), own)
    }
}

typealias Buckets = [Bytes: [Bytes: Bytes]]

extension BoltFile {
    static func holding(_ bytes: Bytes) throws(EtcdFileError) -> BoltFile {
        let file = tmpfile()!
        defer { fclose(file) }
        #expect(bytes.withUnsafeBytes { write(fileno(file), $0.baseAddress, $0.count) } == bytes.count)
        return try BoltFile(dup(fileno(file)), name: "test.db")
    }

    func contents(of names: [Bytes]) throws -> Buckets {
        var buckets: Buckets = [:]
        for name in names {
            buckets[name] = [:]
            try forEach(in: name) { buckets[name]?[$0] = $1 }
        }
        return buckets
    }
}

/// Also checks the size of each piece, and the count of remaining bytes.
func boltBytes(_ buckets: Buckets, pieceBytes: Int = 1 << 17) -> Bytes {
    func record(_ key: Bytes, _ value: Bytes) -> BoltRecord {
        BoltRecord(key, value[0..<value.count / 3], suffix: value[value.count / 3..<value.count])
    }
    var writer = BoltWriter(buckets.map { BoltBucket($0, $1.sorted { $0.key < $1.key }.map(record)) }, pieceBytes: pieceBytes)
    var (file, totals) = (Bytes(), Set<Int>())
    while let piece = writer.next() {
        #expect(piece.count <= pieceBytes)
        file = file.appending(piece)
        if !piece.isEmpty { totals.insert(file.count + writer.bytesLeft) }
    }
    #expect(totals == [file.count])
    return file
}

struct Draw {
    private var generator: SplitMix64
    private static let noise: Bytes = {
        var generator = SplitMix64(seed: 0)
        return Bytes((0..<1 << 17).map { _ in UInt8(truncatingIfNeeded: generator.next()) })
    }()

    init(_ seed: Int) { generator = SplitMix64(seed: UInt64(seed)) }

    mutating func below(_ bound: Int) -> Int { Int(generator.next(below: UInt64(bound))) }
    mutating func one<T>(of choices: [T]) -> T { choices[below(choices.count)] }

    mutating func bytes(_ count: Int) -> Bytes {
        let start = below(Self.noise.count - count)
        return Self.noise[start..<start + count]
    }
}

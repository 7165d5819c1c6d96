import Base

extension ByteWriter {
    /// A varint length, then the bytes.
    mutating func writeCounted(_ bytes: Bytes) {
        writeVarint(UInt64(bytes.count))
        write(bytes)
    }

    /// A varint in protobuf's zigzag encoding.
    mutating func writeSigned(_ number: Int64) { writeVarint(UInt64(bitPattern: number << 1 ^ number >> 63)) }
}

/// `ByteReader` with the failures of a command, and only the few shapes that our encodings are made of.
struct FieldReader {
    private var reader: ByteReader
    private var elementsLeft: Int
    /// The level that the command's marker names. Older members could not apply a newer operation in a command of an older version.
    var level = FeatureLevel.first

    /// `mostElements`: of all its lists together.
    init(_ bytes: Bytes, mostElements: Int = .max) { (reader, elementsLeft) = (ByteReader(bytes), mostElements) }

    var remaining: Int { reader.remaining }
    var offset: Int { reader.offset }

    mutating func byte() throws(Command.Failure) -> UInt8 {
        do { return try reader.read(UInt8.self) } catch { throw .malformed(error) }
    }

    mutating func number() throws(Command.Failure) -> UInt64 {
        do { return try reader.readVarint() } catch { throw .malformed(error) }
    }

    mutating func signedNumber() throws(Command.Failure) -> Int64 {
        let zigzag = try number()
        return Int64(bitPattern: zigzag >> 1) ^ -Int64(zigzag & 1)
    }

    mutating func fixedNumber() throws(Command.Failure) -> UInt64 {
        do { return try reader.read(UInt64.self) } catch { throw .malformed(error) }
    }

    mutating func read(_ count: Int) throws(Command.Failure) -> Bytes {
        do { return try reader.read(count: count) } catch { throw .malformed(error) }
    }

    mutating func counted() throws(Command.Failure) -> Bytes {
        do { return try reader.readLengthDelimited() } catch { throw .malformed(error) }
    }

    /// A varint count, then so many elements.
    mutating func list<T>(_ element: (inout FieldReader) throws(Command.Failure) -> T) throws(Command.Failure) -> [T] {
        let count = try number()
        // An element takes at least a byte: a count that lies cannot make us reserve memory.
        guard count <= UInt64(remaining) else { throw .malformed(.truncated(at: offset)) }
        guard count <= elementsLeft else { throw .tooManyElements(at: offset) }
        elementsLeft -= Int(count)
        var elements: [T] = []
        elements.reserveCapacity(Int(min(count, 1024)))
        for _ in 0..<count { elements.append(try element(&self)) }
        return elements
    }
}

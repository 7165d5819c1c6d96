import Base

/// Derives the keys and values of one resource from object numbers, so that verification needs no copy of them.
/// Invariant: keys sort as their numbers do.
struct ObjectFactory: Sendable {
    static let namespaceSize = 2000

    let folder: Bytes
    let sizes: ClosedRange<Int>
    /// Nothing of a value survives an update, as with an encrypted resource.
    private let isEncrypted: Bool
    private let name: Bytes
    private let salt: UInt64

    private static let namespacePrefix: Bytes = "team-"
    private static let digits = (namespace: 7, object: 4, hash: 5)

    init(folder: String, name: String, sizes: ClosedRange<Int>, isEncrypted: Bool = true) {
        self.isEncrypted = isEncrypted
        (self.folder, self.name, self.sizes) = (Bytes(utf8: folder), Bytes(utf8: name + "-"), sizes)
        salt = folder.utf8.reduce(0) { Self.mix($0 ^ UInt64($1)) }
    }

    static func namespaces(holding count: Int) -> Int { (count + namespaceSize - 1) / namespaceSize }

    /// `FOLDER/team-0000012/NAME-0345-73912`
    func key(_ number: Int) -> Bytes {
        var writer = ByteWriter(capacity: keyLength)
        writer.write(folder)
        writer.write(Self.namespacePrefix)
        Self.write(number / Self.namespaceSize, digits: Self.digits.namespace, to: &writer)
        writer.write(UInt8(ascii: "/"))
        writer.write(name)
        Self.write(number % Self.namespaceSize, digits: Self.digits.object, to: &writer)
        writer.write(UInt8(ascii: "-"))
        Self.write(Int(Self.mix(UInt64(number)) >> 1), digits: Self.digits.hash, to: &writer)
        return writer.finish()
    }

    func folder(ofNamespace namespace: Int) -> Bytes { key(namespace * Self.namespaceSize)[0..<nameOffset] }

    /// Nil for a key that this factory does not make.
    func number(of key: Bytes) -> Int? {
        guard key.count == keyLength else { return nil }
        func decimal(at start: Int, digits: Int) -> Int { (start..<start + digits).reduce(0) { $0 * 10 + Int(key[$1] & 0xf) } }
        let namespace = decimal(at: folder.count + Self.namespacePrefix.count, digits: Self.digits.namespace)
        let number = namespace * Self.namespaceSize + decimal(at: nameOffset + name.count, digits: Self.digits.object)
        return self.key(number) == key ? number : nil
    }

    /// Pseudo-random bytes, different for every object and generation. Unless they are encrypted, a generation changes 32 bytes in each
    /// KiB, about as much as a real update does.
    func value(_ number: Int, generation: UInt32) -> Bytes {
        let object = Self.mix(salt &+ UInt64(number))
        let version = Self.mix(object &+ UInt64(generation))
        var state = isEncrypted ? version : object
        let size = sizes.lowerBound + Int(state % UInt64(sizes.count))
        return Bytes(capacity: size + 8) { buffer in
            var place = buffer.baseAddress!
            let end = place + size
            while place < end {
                // Wang Yi's wyrand, which needs one multiplication for eight bytes.
                state &+= 0xa076_1d64_78bd_642f
                let (high, low) = state.multipliedFullWidth(by: state ^ 0xe703_7ed1_a0b4_28db)
                place.storeBytes(of: high ^ low, as: UInt64.self)
                place += 8
            }
            for offset in stride(from: 0, to: isEncrypted ? 0 : size, by: 1 << 10) {
                for word in stride(from: offset, to: min(offset + 32, size), by: 8) {
                    buffer.storeBytes(of: Self.mix(version &+ UInt64(word)), toByteOffset: word, as: UInt64.self)
                }
            }
            return size
        }
    }

    private var nameOffset: Int { folder.count + Self.namespacePrefix.count + Self.digits.namespace + 1 }
    var keyLength: Int { nameOffset + name.count + Self.digits.object + 1 + Self.digits.hash }

    private static func mix(_ number: UInt64) -> UInt64 {
        var generator = SplitMix64(seed: number)
        return generator.next()
    }

    private static func write(_ number: Int, digits: Int, to writer: inout ByteWriter) {
        writer.writeZeros(digits)
        var rest = number
        for place in 1...digits {
            writer.overwrite(at: writer.count - place, UInt8(ascii: "0") + UInt8(rest % 10))
            rest /= 10
        }
    }
}

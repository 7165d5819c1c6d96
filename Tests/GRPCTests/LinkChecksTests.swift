import Base
import Testing

@testable import GRPC

extension LinkChecks {
    fileprivate mutating func write(_ plain: [UInt8]) -> [UInt8] { plain.withUnsafeBytes { send($0) }.array }

    fileprivate mutating func read(_ wire: [UInt8], release: ([UInt8]) -> Void = { _ in }) -> [UInt8]? {
        wire.withUnsafeBytes { receive($0) { release($0.array) } }?.array
    }
}

@Suite("Checksums between members")
struct LinkChecksTests {
    private func flipping(_ bit: Int, in bytes: [UInt8]) -> [UInt8] {
        bytes.enumerated().map { $0 == bit / 8 ? $1 ^ 1 << UInt8(bit % 8) : $1 }
    }

    @Test("Bytes arrive whole, however the stream is cut", arguments: [1, 7, 16_392, 100_000])
    func pieces(size: Int) throws {
        var (sender, receiver) = (LinkChecks(isClient: false), LinkChecks(isClient: true))
        let plain = (0..<40_000).map { UInt8($0 % 251) }
        let wire = sender.write(plain) + sender.write([1])
        let read = stride(from: 0, to: wire.count, by: size).flatMap { receiver.read(Array(wire[$0...].prefix(size))) ?? [] }
        #expect(read == plain + [1] && receiver.heldBytes == 0)
    }

    @Test("Every flipped bit is noticed at once, and so is a lost record")
    func damage() {
        var sender = LinkChecks(isClient: false)
        let (first, second) = (sender.write(Array("balance=1000".utf8)), sender.write([1, 2, 3]))
        for wire in (0..<8 * (first + second).count).map({ flipping($0, in: first + second) }) + [second] {
            var receiver = LinkChecks(isClient: false)
            #expect(receiver.read(wire) == nil)
        }
    }

    @Test("No flipped bit turns the offer into a connection without checksums")
    func damagedOffer() {
        for bit in 0..<8 * LinkChecks.offer.count {
            #expect(LinkChecks.isOffered(in: Bytes(flipping(bit, in: LinkChecks.offer.array))) == true)
        }
    }

    @Test("A client holds its output until it knows whether the server accepts", arguments: [false, true])
    func negotiation(accepts: Bool) {
        var (client, server, released) = (LinkChecks(isClient: true), LinkChecks(isClient: false), [UInt8]())
        #expect(client.write(LinkChecks.offer.array + [1]) == LinkChecks.offer.array)
        #expect(client.write([2]).isEmpty)
        let settings: [UInt8] = [0, 0, 0, 4, 0, 0, 0, 0, 0]
        let heard = client.read(accepts ? server.write(settings) : settings) { released = $0 }
        let wire = released + client.write([3])
        let arrived = accepts ? server.read(wire) : wire
        #expect(heard == settings && arrived == [1, 2, 3])
    }
}

import Base
import Consensus
import Testing

@Suite("Reservations")
struct ReservationTests {
    let alone = Configuration(members: [.init(id: 1, name: "a", address: "a:1")])
    let place = Configuration.Reservation(id: 7, peerURLs: ["http://b:1"], isLearner: true)
    let disk = Configuration.Member(id: 2, name: "b", address: "b:1")

    @Test("One disk claims a reservation, and neither a second nor a removed one can")
    func claimedOnce() throws {
        let claimed = try alone.reserving(place, maxLearners: 1).claiming(7, by: disk)
        #expect(claimed[listed: 7]?.id == 2 && claimed.voters == [1])
        #expect(throws: Configuration.ChangeFailure.unknownID) { try claimed.claiming(7, by: .init(id: 3, name: "c", address: "b:1")) }
        let again = try claimed.removing(listed: 7).reserving(.init(id: 8, peerURLs: place.peerURLs), maxLearners: 0)
        #expect(throws: Configuration.ChangeFailure.removed(2)) { try again.claiming(8, by: disk) }
    }

    @Test("URLs and reservations keep their bytes, which follow the earlier encoding")
    func encoding() throws {
        var announced = alone.members[0]
        announced.clientURLs = ["http://a:2"]
        let configuration = try alone.publishing(announced).reserving(place, maxLearners: 1)
        let parts: [[UInt8]] = [
            alone.encode().array, [0], [0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 10], Array("http://a:2".utf8),
            [1, 7, 0, 0, 0, 0, 0, 0, 0, 1, 0, 3], Array("b:1".utf8), [1, 10], Array("http://b:1".utf8),
        ]
        let bytes = Bytes(Array(parts.joined()))
        #expect(configuration.encode() == bytes)
        #expect(try Configuration(decoding: bytes) == configuration)
        for end in parts[0].count + 2..<bytes.count {
            #expect(throws: ByteReader.Failure.self) { try Configuration(decoding: bytes[0..<end]) }
        }
    }

    @Test("A peer URL is a scheme, a host and a port")
    func urls() {
        #expect(Configuration.arePeerURLs(["https://[::1]:2380", "unix://a:1", "http://a.example:1"]))
        for url in ["", "a:1", "http://a", "http://:1", "ftp://a:1", "http://a:1/x", "http://u@a:1", "http://a\u{1b}:1", "http://a:65536"] {
            #expect(!Configuration.arePeerURLs([url]), "\(url)")
        }
    }
}

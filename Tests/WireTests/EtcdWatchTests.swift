import Base
import Keyspace
import Testing
import Wire

@Suite("etcd's watch responses")
struct EtcdWatchTests {
    @Test("The first watcher's response reuses the encoded events, and later ones leave it intact")
    func sharedEvents() {
        let codec = Wire.Codec()
        let entry = KeyEntry(key: "pod", value: .data("running"), created: 2, modified: 3, version: 2, lease: 0)
        let events = [codec.encodeEtcdEvents([KeyChange(key: "pod", revision: 3, now: entry)])]
        let header = Wire.Etcd.Header(cluster: ClusterID(.max), member: MemberID(.max), revision: 1 << 62, term: Term(.max))
        let heads = [Int64.max, 1, 2].map { Wire.Etcd.WatchResponse(header, id: $0) }
        let responses = heads.map { codec.encode($0, events: events) }
        #expect(responses == heads.map { codec.encode($0).appending(events[0]) })
        #expect(responses.map { $0.sharesMemory(with: events[0]) } == [true, false, false])
    }
}

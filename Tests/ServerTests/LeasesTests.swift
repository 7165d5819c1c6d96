import Base
import GRPC
import Keyspace
@testable import Server
import Testing
import Wire

@OnLoop @Suite struct LeasesTests {
    @Test("A burst of keep-alives is held back, and answered in order")
    func keepAlives() async throws {
        let rig = try await Rig()
        rig.grant(1, 2)
        let call = rig.call()
        rig.store.leases.serveKeepAlives(call, decode: { UInt64($0.byteCount) }) { lease, _ in Bytes(utf8: "\(lease.id) \(lease.ttlMs)") }
        for _ in 0..<500 { for id: Bytes in ["x", "xxx", "xx"] { id.withSpan { call.fake.onMessage?($0) } } }
        call.fake.onHalfClose?()
        #expect(call.fake.isHeld && rig.store.requests.count == 1_000)
        try await rig.run { call.isClosed }
        #expect(call.fake.messages == (0..<500).flatMap { _ in ["1 600000", "3 0", "2 600000"] })
        #expect(call.fake.status == .ok && call.fake.unsent == 0 && rig.store.leases.busyStreams == 0)
    }

    @Test("A page of leases says whether there are more", arguments: [(2, true), (3, false)])
    func pages(limit: Int, hasMore: Bool) async throws {
        let rig = try await Rig()
        rig.grant(1, 2, 3)
        var page: (leases: [Lease], hasMore: Bool)?
        rig.store.leases.list(rig.call(), Wire.LeaseListRequest(after: 0, limit: UInt64(limit))) { page = ($0, $1) }
        try await rig.run { page != nil }
        #expect(page?.leases.count == limit && page?.hasMore == hasMore)
    }
}

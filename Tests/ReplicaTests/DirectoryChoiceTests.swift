import Base
import Consensus
import Node
import Start
import Testing

@Suite("Choosing a directory's store, its layout, and when to give it up")
struct DirectoryChoiceTests {
    private func hello(from: MemberID, in cluster: ClusterID, _ flag: WritableKeyPath<HelloFeatures, Bool>? = nil) -> Hello {
        var hello = Hello(cluster: cluster, from: from, to: 1, name: "", address: "", configuration: nil, version: "")
        if let flag { hello.features[keyPath: flag] = true }
        return hello
    }

    @Test("No verdict passes over a store", arguments: DirectoryContents.Store.allCases, DirectoryContents.Store.allCases)
    func verdicts(flat: DirectoryContents.Store, nested: DirectoryContents.Store) {
        for etcd in DirectoryContents.EtcdFiles.allCases {
            for state in DirectoryContents.Guard.allCases {
                let found = DirectoryContents(flat: flat, nested: nested, etcd: etcd, guardState: state)
                if case .refuse = found.verdict { continue }
                #expect(flat != .member || found.verdict == .open(.flat) && state != .lost)
                #expect(nested != .member || found.verdict == .open(.nested) && found.hasGuard)
                #expect((found.verdict == .convert) == (etcd == .unconverted && !found.hasGuard))
                #expect(found.verdict != .empty || etcd == .absent && !found.hasGuard)
            }
        }
    }

    @Test("Only a quorum in one restored cluster replaces a cluster")
    func successor() {
        let (own, restored): (ClusterID, Hello) = (5, hello(from: 2, in: 6, \.isRestored))
        #expect(own.successor(among: [restored, hello(from: 3, in: 6)], quorum: 2) == 6)
        #expect(own.successor(among: [restored, restored, hello(from: 3, in: 7)], quorum: 2) == nil)
        #expect(own.successor(among: [hello(from: 2, in: 6), hello(from: 3, in: 6)], quorum: 2) == nil)
        #expect(ClusterID(6).successor(among: [restored, hello(from: 3, in: 6)], quorum: 2) == nil)
    }
}

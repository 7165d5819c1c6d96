import Base
import CProto

extension Wire {
    /// etcd's API, version 3 (proto/etcd): what its clients say, as values of this store.
    public enum Etcd {
        /// The release whose answers ours are like. Clients look at it before they ask for what is newer.
        public static let version = "3.6.14"
        /// The cluster version and the storage version of that release.
        public static let clusterVersion = "3.6.0"

        /// Stands in every answer.
        public struct Header: Equatable, Sendable {
            public var cluster: ClusterID
            public var member: MemberID
            /// The store's when the request was answered; a write's own.
            public var revision: UInt64
            public var term: Term

            public init(cluster: ClusterID, member: MemberID, revision: UInt64, term: Term) {
                self.cluster = cluster
                self.member = member
                self.revision = revision
                self.term = term
            }
        }
    }
}

extension Wire.Codec {
    func build(_ header: Wire.Etcd.Header) -> UnsafeMutablePointer<Etcdserverpb__ResponseHeader> {
        let message = arena.make(etcdserverpb__response_header__init)
        message.pointee.cluster_id = header.cluster.rawValue
        message.pointee.member_id = header.member.rawValue
        message.pointee.revision = Int64(header.revision)
        message.pointee.raft_term = header.term.rawValue
        return message
    }
}

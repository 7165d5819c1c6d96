import Base
import GRPC
import Wire

/// The addresses of members, and the cluster that lists them.
struct MemberList {
    var cluster: ClusterID
    var endpoints: [Endpoint]
}

extension Client {
    /// `member`, and then the other members of its cluster. Asks each endpoint once, until one answers. An endpoint that does not list
    /// `member` belongs to another cluster, and is ignored.
    public func cluster(of member: Endpoint) async -> [Endpoint] { await discover(from: member).endpoints }

    /// Like `cluster(of:)`. A client of these endpoints needs `learned` in its options.
    package func discover(from member: Endpoint) async -> (endpoints: [Endpoint], learned: LearnedAddresses) {
        var learned = LearnedAddresses()
        for endpoint in endpoints {
            // Unlike Cluster.Status, this call needs no token, which a stranger must not see.
            let result = await attempt(endpoint, Self.etcdMembersPath, Bytes(), timeout: options.timeout)
            guard result.isOK, let list = try? memberList(in: result.message) else { continue }
            if list.endpoints.contains(member) {
                let others = list.endpoints.filter { $0 != member }
                learned.endpoints = Set(others)
                learned.clusters = [list.cluster]
                return ([member] + others, learned)
            }
            if endpoint == member { break }
        }
        return ([member], learned)
    }

    static let etcdMembersPath = MethodPath("/etcdserverpb.Cluster/MemberList")

    /// For an answer of this client's own cluster, whose ID these addresses must show once they are learned.
    func endpoints(inMemberList response: Bytes) throws(ClientError) -> [Endpoint] {
        let list = try memberList(in: response)
        learn(MemberList(cluster: list.cluster, endpoints: []))
        return list.endpoints
    }

    /// Skips the URLs of Unix sockets.
    func memberList(in response: Bytes) throws(ClientError) -> MemberList {
        let (cluster, urls) = try read(response, isWrite: false, codec.decodeEtcdClientURLs)
        let endpoints = urls.filter { $0.hasPrefix("http") }.compactMap {
            $0.split(separator: "/").last.flatMap { try? Endpoint(parsing: String($0)) }
        }
        return MemberList(cluster: cluster, endpoints: endpoints)
    }
}

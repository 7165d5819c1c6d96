import Base
import GRPC
import Wire

extension Client {
    /// `member`, and then the other members of its cluster. Asks each endpoint once, until one answers. An endpoint that does not list
    /// `member` belongs to another cluster, and is ignored.
    public func cluster(of member: Endpoint) async -> [Endpoint] {
        for endpoint in endpoints {
            // Unlike Cluster.Status, this call needs no token, which a stranger must not see.
            let result = await attempt(endpoint, Self.etcdMembersPath, Bytes(), timeout: options.timeout)
            guard result.isOK, let members = try? endpoints(inMemberList: result.message) else { continue }
            if members.contains(member) { return [member] + members.filter { $0 != member } }
            if endpoint == member { break }
        }
        return [member]
    }

    static let etcdMembersPath = MethodPath("/etcdserverpb.Cluster/MemberList")

    /// Skips the URLs of Unix sockets.
    func endpoints(inMemberList response: Bytes) throws(ClientError) -> [Endpoint] {
        let urls = try read(response, isWrite: false, codec.decodeEtcdClientURLs)
        return urls.filter { $0.hasPrefix("http") }.compactMap {
            $0.split(separator: "/").last.flatMap { try? Endpoint(parsing: String($0)) }
        }
    }
}

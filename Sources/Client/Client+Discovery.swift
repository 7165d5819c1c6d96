import Base
import GRPC
import Wire

extension Client {
    /// `member`, and then the other members of its cluster. Asks each endpoint once, until one answers. An endpoint that does not list
    /// `member` belongs to another cluster, and is ignored.
    public func cluster(of member: Endpoint) async -> [Endpoint] {
        for endpoint in endpoints {
            // Unlike Cluster.Status, this call needs no token, which a stranger must not see.
            let result = await attempt(endpoint, "/etcdserverpb.Cluster/MemberList", Bytes(), timeout: options.timeout)
            guard result.isOK, let urls = try? read(result.message, isWrite: false, codec.decodeEtcdMemberURLs) else { continue }
            let members = urls.compactMap { $0.split(separator: "/").last.flatMap { Endpoint(String($0)) } }
            if members.contains(member) { return [member] + members.filter { $0 != member } }
            if endpoint == member { break }
        }
        return [member]
    }
}

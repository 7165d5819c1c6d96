import Base
import EventLoop
import GRPC
import Wire

extension Client {
    /// The names in the endpoints' own member lists, which need neither a user nor a quorum. It waits up to `timeout` for one list.
    /// `names` is nil without any, or if a member wants a certificate. `silent`: the endpoints at which an attempt timed out.
    package func memberNames(within timeout: Interval) async -> (names: [String]?, silent: [Endpoint]) {
        let deadline = loop.now + timeout
        let patience = min(options.statusTimeout, timeout)
        // A later attempt may end differently, when its connection's own timeout passes first.
        var silent: Set<Endpoint> = []
        while true {
            let results = await withTaskGroup(of: (endpoint: Endpoint, result: UnaryResult).self) { group in
                for endpoint in endpoints {
                    group.addTask { (endpoint, await self.attempt(endpoint, Self.etcdMembersPath, Bytes(), timeout: patience)) }
                }
                var results: [(endpoint: Endpoint, result: UnaryResult)] = []
                for await result in group { results.append(result) }
                return results
            }
            let lists = results.filter(\.result.isOK).compactMap {
                try? read($0.result.message, isWrite: false, codec.decodeEtcdMemberNames)
            }
            if !lists.isEmpty { return (lists.flatMap(\.self), []) }
            if results.contains(where: { $0.result.status.code == .unauthenticated }) { return (nil, []) }
            silent.formUnion(results.filter { $0.result.status.code == .deadlineExceeded }.map(\.endpoint))
            guard loop.now < deadline else { return (nil, endpoints.filter(silent.contains)) }
            await pause(options.maxBackoff)
        }
    }
}

import GRPC

// etcd's errors have no reasons, and some have the code UNKNOWN, so its clients must read their text.
extension Status {
    /// Whether etcd or grpc-go wrote the message, and it has one of `phrases`. Swiftwater's own messages, which may quote keys, never match.
    package func isEtcdError(_ phrases: String...) -> Bool {
        ["etcdserver: ", "auth: ", "rpc error: ", "grpc: "].contains(where: message.hasPrefix) && phrases.contains { message.contains($0) }
    }

    package var wantsToken: Bool {
        code == .unauthenticated
            || isEtcdError("user name is empty", "invalid auth token", "revision of auth store is old", "revision in header is old")
    }

    var isDenial: Bool { code == .permissionDenied || isEtcdError("permission denied", "user not found", "user name not found") }
}

extension ClientError {
    /// The call failed because of who made it.
    public var isAuthRefusal: Bool {
        let statuses = if case .rejected(let status) = kind { [status] } else { attempts.map { Status(.unknown, $0.reason) } }
        return statuses.contains { $0.wantsToken || $0.isDenial || $0.isEtcdError("authentication failed") }
    }
}

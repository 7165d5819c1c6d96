import Base
import GRPC
import Keyspace
import Node
import Replica
import Wire

// etcd's Auth service (proto/etcd/rpc.proto), on the users and roles of our own.
extension Member {
    func registerEtcdAuth() {
        let service = "/etcdserverpb.Auth/"
        let header = { [self] in etcdHeader(revision: node.replica.revision) }
        for change in Wire.Etcd.AuthCall.allCases {
            register(auth: service + change.rawValue) { [self] call, message throws(Wire.DecodeFailure) in
                obey(try codec.decodeEtcd(change, message), for: call) { [codec] in codec.encodeEtcd(header()) }
            }
        }
        // Its request has the fields of ours.
        register(auth: service + "Authenticate") { [self] call, message throws(Wire.DecodeFailure) in
            signIn(call, try codec.decodeSignIn(message)) { [codec] in codec.encodeEtcd(token: $0, header()) }
        }
        register(auth: service + "AuthStatus") { [self] call, _ in
            read(for: call, .root) { Wire.Codec().encodeEtcdAuthStatus($0.auth, $1) }
        }
        register(auth: service + "UserList") { [self] call, _ in
            read(for: call, .root) { Wire.Codec().encodeEtcd(names: $0.auth.users.map(\.name), $1) }
        }
        register(auth: service + "RoleList") { [self] call, _ in
            read(for: call, .root) { Wire.Codec().encodeEtcd(names: $0.auth.roles.map(\.name), $1) }
        }
        register(auth: service + "UserGet") { [self] call, message throws(Wire.DecodeFailure) in
            let name = try codec.decodeEtcdName(message)
            read(for: call, .describeUser(name)) { keyspace, header throws(Status) in
                guard let user = keyspace.auth[user: name] else { throw Status(etcd: AuthRefusal.userMissing) }
                return Wire.Codec().encodeEtcd(names: user.roles, header)
            }
        }
        register(auth: service + "RoleGet") { [self] call, message throws(Wire.DecodeFailure) in
            let name = try codec.decodeEtcdName(message)
            read(for: call, .describeRole(name)) { keyspace, header throws(Status) in
                guard let role = keyspace.auth[role: name] else { throw Status(etcd: AuthRefusal.roleMissing) }
                let permissions = name == User.root ? [Permission(.readWrite, .prefix(Bytes()))] : role.permissions
                return Wire.Codec().encodeEtcd(permissions: permissions, header)
            }
        }
    }
}

extension Status {
    init(etcd refusal: AuthRefusal) {
        self =
            switch refusal {
            case .anonymous, .emptyUser: Status(.invalidArgument, "etcdserver: user name is empty")
            case .unknownCaller: Status(.unauthenticated, "etcdserver: invalid auth token")
            case .denied: Status(.permissionDenied, "etcdserver: permission denied")
            case .wrongPassword: Status(.invalidArgument, "etcdserver: authentication failed, invalid user ID or password")
            case .isOff: Status(.failedPrecondition, "etcdserver: authentication is not enabled")
            case .noRootUser: Status(.failedPrecondition, "etcdserver: root user does not exist")
            case .noRootRole: Status(.failedPrecondition, "etcdserver: root user does not have root role")
            case .needsRoot, .emptyRange: Status(.invalidArgument, "etcdserver: invalid auth management")
            case .userExists: Status(.failedPrecondition, "etcdserver: user name already exists")
            case .userMissing: Status(.failedPrecondition, "etcdserver: user name not found")
            case .emptyRole: Status(.invalidArgument, "etcdserver: role name is empty")
            case .roleExists: Status(.failedPrecondition, "etcdserver: role name already exists")
            case .roleMissing: Status(.failedPrecondition, "etcdserver: role name not found")
            case .roleNotGranted: Status(.failedPrecondition, "etcdserver: role is not granted to the user")
            case .permissionNotGranted: Status(.failedPrecondition, "etcdserver: permission is not granted to the role")
            case .stranger, .tooMuch, .tooIntricate: Status(refusal.failure)
            }
    }

    /// The code that the audit trail and the metrics count: etcd has INVALID_ARGUMENT for a caller without a name, and for a wrong password.
    public var countedCode: StatusCode {
        // Locks and elections give their errors no code.
        if code == .unknown, message == Status(etcd: AuthRefusal.denied).message { return .permissionDenied }
        return code == .invalidArgument && [AuthRefusal.anonymous, .wrongPassword].contains { Status(etcd: $0) == self }
            ? .unauthenticated : code
    }

    /// Why a watch is canceled, as grpc-go prints an error: etcd's client compares the text before it signs in again.
    var etcdReason: String {
        let name = code == .permissionDenied ? "PermissionDenied" : code == .unauthenticated ? "Unauthenticated" : "InvalidArgument"
        return "rpc error: code = \(name) desc = \(message)"
    }
}

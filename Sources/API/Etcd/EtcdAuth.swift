import Base
import GRPC
import Keyspace
import Server
import Wire

// etcd's Auth service (proto/etcd/rpc.proto), on the users and roles of our own.
extension EtcdServices {
    func registerAuth() {
        func register(_ name: String, _ handle: @escaping Methods.Unary) {
            unary("/etcdserverpb.Auth/" + name, maxMessageBytes: Accounts.maxMessageBytes, handle)
        }
        for change in Wire.Etcd.AuthCall.allCases {
            register(change.rawValue) { call, message throws(Wire.DecodeFailure) in
                call.store.accounts.change(call, try call.codec.decodeEtcd(change, message)) { call.replyWithHeader(call.store.revision) }
            }
        }
        // Its request has the fields of ours.
        register("Authenticate") { call, message throws(Wire.DecodeFailure) in
            let attempt = try call.codec.decodeSignIn(message)
            call.store.accounts.signIn(call, attempt) { call.reply(call.codec.encodeEtcd(token: $0, call.header)) }
        }
        register("AuthStatus") { call, _ in
            call.store.presentAuth(call) { call.reply(call.codec.encodeEtcdAuthStatus($0, call.header)) }
        }
        register("UserList") { call, _ in
            call.reply(scanning: .root) { Wire.Codec().encodeEtcd(names: $0.auth.users.map(\.name), $1) }
        }
        register("RoleList") { call, _ in
            call.reply(scanning: .root) { Wire.Codec().encodeEtcd(names: $0.auth.roles.map(\.name), $1) }
        }
        register("UserGet") { call, message throws(Wire.DecodeFailure) in
            let name = try call.codec.decodeEtcdName(message)
            call.reply(scanning: .describeUser(name)) { keyspace, header throws(Status) in
                guard let user = keyspace.auth[user: name] else { throw Status(etcd: AuthRefusal.userMissing) }
                return Wire.Codec().encodeEtcd(names: user.roles, header)
            }
        }
        register("RoleGet") { call, message throws(Wire.DecodeFailure) in
            let name = try call.codec.decodeEtcdName(message)
            call.reply(scanning: .describeRole(name)) { keyspace, header throws(Status) in
                guard let role = keyspace.auth[role: name] else { throw Status(etcd: AuthRefusal.roleMissing) }
                let permissions = name == User.root ? [Permission(.readWrite, .prefix(Bytes()))] : role.permissions
                return Wire.Codec().encodeEtcd(permissions: permissions, header)
            }
        }
    }
}

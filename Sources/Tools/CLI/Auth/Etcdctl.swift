import Glibc
import TLS
import Base
import Client
import Console
import GRPC
import Wire

/// etcdctl's environment variables. They often name a production cluster, so its endpoints are used only on request, and its
/// credentials only for those endpoints.
struct Etcdctl {
    static let flag = "--etcdctl-endpoints"

    let program: Program

    subscript(name: String) -> String? { program.environment("ETCDCTL_\(name)").flatMap { $0.isEmpty ? nil : $0 } }

    /// With etcdctl's default.
    func endpoints() throws(UsageError) -> EndpointList { try EndpointList(self["ENDPOINTS"] ?? "127.0.0.1:2379", of: "ETCDCTL_ENDPOINTS") }

    /// Its list, if that has all endpoints of the connection. A list that only etcdctl can read has none.
    private func list(covering connection: Grammar.Connection) throws(UsageError) -> EndpointList? {
        guard let list = try? endpoints(), try program.endpoints(connection).allSatisfy(list.endpoints.contains) else { return nil }
        return list
    }

    /// Obeys the flag.
    func resolve(_ connection: inout Grammar.Connection) throws(UsageError) {
        guard connection.takesEtcdctlEndpoints else { return }
        guard connection.endpoints == nil else { throw UsageError("use --endpoints or \(Self.flag), not both") }
        guard program.environment("ETCDCTL_ENDPOINTS") != "" else { throw .emptyValue(of: "ETCDCTL_ENDPOINTS") }
        let list = try endpoints()
        (connection.endpoints, connection.needsTLS, connection.takesEtcdctlEndpoints) = (list.endpoints, list.needsTLS, false)
    }

    /// A certificate's file, such as `CACERT`.
    func file(_ name: String, for connection: Grammar.Connection) throws(UsageError) -> String? {
        guard let file = self[name], let list = try list(covering: connection), !list.isPlain || connection.needsTLS else { return nil }
        return file
    }

    /// Signs in as `ETCDCTL_USER`. Nil if the cluster needs no user, or does not answer, which the command then reports.
    func signIn(for connection: Grammar.Connection, onOutage: OutageHandler?) throws(UsageError) -> (token: String, login: EtcdLogin?)? {
        guard connection.user == nil, let user = self["USER"], let list = try list(covering: connection) else { return nil }
        var own = connection
        (own.user, own.password) = (user, self["PASSWORD"])
        // A Kubernetes secret that was made from a file keeps its line end, which --root-password-file ignores too.
        while ["\n", "\r", "\r\n"].contains(own.password?.last) { own.password?.removeLast() }
        guard try program.credentials(own) != nil || !list.needsTLS else { return nil }
        let client = try program.client(own)
        defer { blocking { await client.close() } }
        // Standard input may hold the command's data, so a password is read only if the cluster wants one.
        if own.password == nil, !user.contains(":") {
            let isTerminal = isatty(STDIN_FILENO) == 1
            let wantsUser = blocking {
                do throws(ClientError) { return try await client.describeAuth().isOn && isTerminal } catch { return error.isAuthRefusal }
            }
            guard wantsUser, isTerminal || connection.mayReadPassword else { return nil }
        }
        guard let login = try own.login() else { return nil }
        do { return (try client.token(for: login).get(), login) } catch {
            if error.isOutage, let onOutage {
                onOutage(error)
                return nil
            }
            guard case .rejected(let status) = error.kind, status.reason != .authIsOff else { return nil }
            throw UsageError(
                "cannot sign in as ETCDCTL_USER: \(error)",
                hint: own.password.flatMap { strayWhiteSpace(in: Bytes(utf8: $0), from: "ETCDCTL_PASSWORD") })
        }
    }

    /// For a command that reached no member.
    func hint(for connection: Grammar.Connection) -> String? {
        guard ["ENDPOINTS", "CACERT", "USER"].contains(where: { self[$0] != nil }), (try? list(covering: connection)) == nil else {
            return nil
        }
        return "to use ETCDCTL_ENDPOINTS and etcdctl's credentials, pass \(Self.flag)"
    }

    func addingHint(to printed: Printed, of connection: Grammar.Connection) -> Printed {
        guard printed.code == .noAnswer, connection.output != .json, let hint = hint(for: connection) else { return printed }
        return Printed(output: printed.output, errors: printed.errors + hint + "\n", code: printed.code)
    }
}

import Base
import Client
import Console
import Keyspace
import Wire

/// `swiftwater user limit`. Without authentication, a user's limit applies to the client of that name.
struct ClientLimit: Sendable {
    let name: Bytes
    let quota: Quota
    let isJSON: Bool

    func set(with client: Client) async throws(ClientError) -> Printed {
        var printed = Printed(line: isJSON ? "{}" : "OK")
        let old = try await client.describeAuth(all: true).users.first { $0.name == name }?.quota
        if quota != Quota(), case let auth = try await client.describeAuth(), !auth.isOn {
            let (word, isEnforced) = (Quoting.word(name), try await client.hasRateLimits())
            let isKnown = try await isRecent(client)
            if isKnown, !isEnforced {
                return Printed(
                    errors: "a limit without authentication needs all members upgraded, and then swiftwater upgrade finalize\n",
                    code: .clusterError)
            }
            if old != nil {
                if !isKnown {
                    printed.errors = "authentication is off, and top shows no client named \(word): the limit slows nobody yet\n"
                }
            } else if isKnown {
                try await client.changeAuth(.addUser(name, password: Bytes()))
                printed.errors = "added the user \(word), without a password or roles, to hold the limit\n"
            }
        }
        try await client.changeAuth(.change(.user(name, .limit(quota))))
        if let old, quota != Quota() { printed.errors += droppedLimit(of: old) }
        return printed
    }

    private func droppedLimit(of old: Quota) -> String {
        func note(_ option: String) -> String { "removed the earlier limit \(option); to keep both limits, give both options\n" }
        if old.requests > 0, quota.requests == 0 { return note("--requests \(old.requests)") }
        return old.bytes > 0 && quota.bytes == 0 ? note("--bytes \(Sizes.short(old.bytes))") : ""
    }

    private func isRecent(_ client: Client) async throws(ClientError) -> Bool {
        let load = try await ClusterLoad(client, seconds: LoadReport.longest.milliseconds / 1_000)
        return load.counts.rows[.client, default: []].contains { $0.name == name }
    }
}

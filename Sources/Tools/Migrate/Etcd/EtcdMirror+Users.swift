import Base
import CLI
import Client
import Console
import Glibc
import Keyspace
import Wire

extension EtcdMirror {
    /// Replaces the store's users and roles with etcd's, if its authentication is on. `isLast`: the store is about to accept writes.
    func bringUsers(isLast: Bool) async throws(ToolError) {
        let state = try await ask("etcd") { () throws(ClientError) in try await etcd.etcdAuthState() }
        guard state.isOn else { return }
        try await requireAdditions(to: "import etcd's users")
        let users = if let copied, copied.state == state { copied.users } else { try await etcdUsers(state) }
        try await checkLocalChanges(replacedBy: users)
        var batch = MirrorBatch(after: 0)
        batch.users = isLast ? users : users.markedAsCopy
        _ = try await ask("the store") { () throws(ClientError) in try await store.follow(batch) }
        copied = (state, users)
    }

    /// A user that was deleted in etcd is no loss, so only a table that was changed in the store is compared.
    private func checkLocalChanges(replacedBy users: AuthTable) async throws(ToolError) {
        guard !loss.acceptLoss else { return }
        let state = try await ask("the store") { () throws(ClientError) in try await store.etcdAuthState() }
        guard let revision = state.revision, AuthTable.isChangedCopy(revision: revision) else { return }
        let changes = try await storeUsers().changes(to: users)
        guard !changes.isEmpty else { return }
        try loss.check(
            "users or roles were changed in the store, and copying etcd's would \(changes.joined(separator: ", "))",
            remedy: "undo the store's changes and repeat them after the switch-over")
    }

    /// Only a snapshot shows the password hashes.
    private func etcdUsers(_ state: Wire.Etcd.AuthState) async throws(ToolError) -> AuthTable {
        let download = try EtcdDownload(near: getenv("TMPDIR").map { String(cString: $0) } ?? "/var/tmp")
        await download.fetch(from: etcd)
        let users = try download.users()
        guard users.isOn, users.revision >= state.revision ?? 0 else {
            throw ToolError(
                "etcd's snapshot does not include the latest change to its users", hint: "run the command again", code: .noAnswer)
        }
        return users
    }

    /// Only a backup shows the password hashes. They come before its keys, which are not fetched.
    private func storeUsers() async throws(ToolError) -> AuthTable {
        let reader = BackupUsers()
        try await ask("the store") { () throws(ClientError) in try await store.eachBackupPiece { await reader.take($0) } }
        guard let users = await reader.users else {
            throw ToolError("cannot read the store's users from its backup", hint: "run the command again", code: .noAnswer)
        }
        return users
    }
}

/// Reads the start of a backup whose users or roles were changed at least once.
private actor BackupUsers {
    private var decoder = SnapshotDecoder(checking: ())
    private var headBytesLeft = BackupFormat.headBytes

    var users: AuthTable? { decoder.auth.revision > 1 ? decoder.auth : nil }

    /// Returns false once the users have come, or if the backup is damaged.
    func take(_ pieces: [Wire.BackupPiece]) -> Bool {
        let bytes = Bytes(joining: pieces.map(\.data))
        let skipped = min(headBytesLeft, bytes.count)
        headBytesLeft -= skipped
        return (try? decoder.feed(bytes[skipped..<bytes.count])) != nil && users == nil
    }
}

extension AuthTable {
    /// While a store follows etcd, its copy of etcd's users has a multiple of this as its revision. Every change in the store adds one,
    /// so the remainder counts those changes.
    private static let copyStep: UInt64 = 1_000_000

    /// A table that was never changed has revision 1, and needs no mark.
    var markedAsCopy: AuthTable {
        guard revision > 1 else { return self }
        return AuthTable(isOn: isOn, revision: min(revision, .init(UInt32.max)) * Self.copyStep, users: users, roles: roles)
    }

    static func isChangedCopy(revision: UInt64) -> Bool { revision > 1 && !revision.isMultiple(of: copyStep) }

    /// Describes the replacement of this table. Limits and the right to administer are kept by it, and are not compared.
    func changes(to new: AuthTable) -> [String] {
        func describe<Item>(_ kind: String, _ name: Bytes, _ old: Item?, _ new: Item?, isSame: (Item, Item) -> Bool) -> String? {
            guard let old, let new else { return "\(old == nil ? "add" : "delete") \(kind) \(Quoting.word(name))" }
            return isSame(old, new) ? nil : "overwrite \(kind) \(Quoting.word(name))"
        }
        let userChanges = Set((users + new.users).map(\.name)).sorted().compactMap { name in
            describe("user", name, self[user: name], new[user: name]) { $0.passwordHash == $1.passwordHash && $0.roles == $1.roles }
        }
        let roleChanges = Set((roles + new.roles).map(\.name)).sorted().compactMap { name in
            describe("role", name, self[role: name], new[role: name]) {
                $0.permissions.elementsEqual($1.permissions) { $0.kind == $1.kind && $0.keys.bounds == $1.keys.bounds }
            }
        }
        return userChanges + roleChanges
    }
}

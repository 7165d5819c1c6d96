import Base
@testable import Keyspace
import Testing

@Suite struct RootResetTests {
    @Test("A reset ends root's tokens, and acts once for each tag, also after a snapshot")
    func actsOnce() throws {
        var table = AuthTable(isOn: true, revision: 1, users: [User(User.root, passwordHash: "lost")], roles: [])
        let token = Caller(token: "token")
        try table.apply(.signIn(user: User.root, hash: "lost", token: token), timeMs: 0)
        for (hash, tag, expected): (Bytes, Bytes, Bytes) in [("a", "1", "a"), ("b", "1", "a"), ("c", "2", "c"), ("a", "1", "c")] {
            let change = AuthChange.resetRoot(hash: hash, tag: tag)
            try table.apply(AuthChange(decoding: change.encode(), version: change.version), timeMs: 0)
            table = try AuthTable(decoding: #require(table.encode()))
            #expect(table.isOn && table[user: User.root]?.passwordHash == expected && !table.hasToken(token))
        }
    }

    @Test("A reset cannot pass for an entry that earlier versions accept")
    func needsItsLevel() {
        let change = AuthChange.resetRoot(hash: "a", tag: "1")
        #expect(Entry.neededLevel(.auth, version: change.version) == .rootResets)
        #expect(throws: Command.Failure.self) { try AuthChange(decoding: change.encode(), version: AuthChange.version) }
    }
}

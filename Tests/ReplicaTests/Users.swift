import Base
import Consensus
import Testing

@testable import Keyspace
@testable import Replica

let root = Caller(name: "root")
let ann = Caller(name: "ann")
let bob = Caller(name: "bob")

/// Ann may read and write below a/; Bob has no role.
let beginning: [AuthChange] = [
    .user("root", .add(hash: "r")), .user("root", .grant(role: "root")), .role("app", .add),
    .role("app", .grant(Permission(.readWrite, .prefix("a/")))), .user("ann", .add(hash: "a")), .user("ann", .grant(role: "app")),
    .user("bob", .add(hash: "")), .enable,
]

/// Gives Ann 99 empty roles, which are searched before the one that has her permission.
let hundredRoles: [AuthChange] = (0..<99).map { Bytes(utf8: "a\($0)") }.flatMap { [.role($0, .add), .user("ann", .grant(role: $0))] }

extension VirtualCluster {
    static func withUsers(_ changes: [AuthChange] = beginning) -> (cluster: VirtualCluster, leader: Int, follower: Int) {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader().number
        #expect(cluster.run { cluster.members.allSatisfy { $0.replica!.replica.featureLevel == .newest } })
        for change in changes { #expect(cluster.outcome(.change(change), by: root, at: leader) == Outcome.Result.none) }
        return (cluster, leader, leader % 3 + 1)
    }

    func outcome(_ body: Request.Body, by caller: Caller, at number: Int) -> Outcome.Result? {
        answer(to: ask(number, body, by: caller), at: number)?.outcome?.result
    }
}

extension Outcome.Result {
    static func refused(_ refusal: AuthRefusal) -> Self { .failed(OperationFailure(operation: 0, reason: .auth(refusal))) }
}

extension Keyspace {
    init(after changes: [AuthChange], at level: FeatureLevel = .newest) throws {
        self.init()
        try apply(.featureLevel, level.encode())
        for change in changes { try apply(.auth, change.encode()) }
    }

    mutating func apply(_ kind: Entry.Kind, _ data: Bytes = Bytes(), by caller: Caller = .member, hour: UInt64 = 1) throws {
        let entry = Entry(term: 1, index: appliedIndex.next, kind: kind, timeMs: hour * 3_600_000, caller: caller, data: data)
        if case .failed(let failure) = try apply(Entry(unpacking: entry.packed), wantsResult: true).result { throw failure }
    }
}

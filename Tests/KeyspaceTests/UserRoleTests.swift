import Base
import Testing

@testable import Keyspace

@Suite struct UserRoleTests {
    @Test("After any grants and revocations, a role covers exactly the keys of its permissions", arguments: 1...20 as ClosedRange<UInt64>)
    func coverage(seed: UInt64) {
        var dice = SplitMix64(seed: seed)
        let keys = (0..<40).flatMap { [Bytes([UInt8($0 + 1)]), Bytes([UInt8($0 + 1), 0])] }
        var role = UserRole("app", permissions: [Permission(.read, .span(from: keys[50], before: keys[9]))])
        for _ in 0..<40 {
            let first = Int(dice.next(below: UInt64(keys.count - 8)))
            let end = dice.next(below: 40) == 0 ? nil : keys[first + 1 + Int(dice.next(below: 7))]
            let range: KeyRange = dice.next(below: 3) == 0 ? .key(keys[first]) : .span(from: keys[first], before: end)
            role.grant(Permission(Permission.Kind.allCases[Int(dice.next(below: 3))], range))
            if dice.next(below: 8) == 0 { role.revoke(at: Int(dice.next(below: UInt64(role.permissions.count)))) }
            #expect(role == UserRole("app", permissions: role.permissions))
            for key in keys {
                let kinds = role.permissions.filter { $0.keys.contains(key) }.map(\.kind)
                #expect((role.readable.span(containing: key) != nil) == kinds.contains { $0 != .write })
                #expect((role.writable.span(containing: key) != nil) == kinds.contains { $0 != .read })
            }
        }
    }
}

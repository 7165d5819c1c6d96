import Base
import Keyspace
import Replica
@testable import Server
import Testing
import Wire

@OnLoop @Suite struct GateTests {
    @Test("The gate wants a user with the method's clearance, and makes that user the tenant")
    func judging() async throws {
        let rig = try await Rig()
        #expect(rig.store.gate.isOpen(to: .anonymous, .data))
        let users: [AuthChange] = [
            .user("root", .add(hash: "")), .user("root", .grant(role: "root")), .user("ann", .add(hash: "")), .enable,
        ]
        for change in users { rig.store.ask(rig.call(), .change(change)) { _ in } }
        rig.settle()
        #expect(!rig.store.gate.isOpen(to: .anonymous, .data))

        let attempts: [(Bytes, Clearance)] = [("ann", .data), ("ann", .user), ("root", .root), ("ann", .root), ("eve", .data)]
        var codes: [Failure.Code?] = []
        let visits = attempts.enumerated().map { Visit(by: Caller(name: $1.0), named: $1.0, from: "h\($0):1", to: "method", $1.1) }
        for visit in visits { rig.store.gate.judge(visit) { codes.append($0?.failure.code) } }
        rig.settle()
        #expect(codes == [nil, nil, nil, .permissionDenied, .unauthenticated])
        #expect(visits[0].tenant == visits[1].tenant && visits[0].tenant != visits[2].tenant)
    }
}

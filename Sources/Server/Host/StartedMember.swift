import EventLoop
import GRPC
import MemberFiles
import Node

/// What `Startup` hands to `Member`, which lives on the same loop.
package struct StartedMember: ~Copyable, @unchecked Sendable {
    let loop: Loop
    let directory: DataDirectory
    let server: GRPCServer
    let http: (any HTTPFrontend)?
    let health: HealthService
    let faults: Faults?
    let audit: AuditTrail
    let hold: StartHold
    let starter: StartRunner
    let wasDamaged: Bool
    var node: Node

    package init(
        loop: Loop, directory: DataDirectory, server: GRPCServer, http: (any HTTPFrontend)?, health: HealthService, faults: Faults?,
        audit: AuditTrail, hold: StartHold, starter: StartRunner, wasDamaged: Bool, node: consuming Node
    ) {
        (self.loop, self.directory, self.server, self.http, self.health) = (loop, directory, server, http, health)
        (self.faults, self.audit, self.hold, self.wasDamaged) = (faults, audit, hold, wasDamaged)
        self.starter = starter
        self.node = node
    }
}

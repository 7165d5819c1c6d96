public import Base

/// Identifies a client wherever clients take turns: first by tenant, then by connection within the tenant.
public struct Flow: Hashable, Sendable {
    /// A user, or a host while no user is known.
    public var tenant: UInt64
    public var connection: UInt64

    public init(tenant: UInt64, connection: UInt64) { (self.tenant, self.connection) = (tenant, connection) }

    /// The member's own requests.
    public static let member = Flow(tenant: 0, connection: 0)

    /// The same connection, with a user (`AuthTable.userID`) as its tenant.
    public func of(user: Caller) -> Flow {
        Flow(tenant: user.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }, connection: connection)
    }
}

import Base

/// Where a member listens.
public typealias Endpoint = HostPort

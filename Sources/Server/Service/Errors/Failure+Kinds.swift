import Keyspace

// gRPC has one code, RESOURCE_EXHAUSTED, for overload, a full store and a request that is too large. HTTP tells them apart.
extension Failure {
    /// The same request may succeed when other clients are done. Refusals that name a limit say "retry later" after it.
    public var isOverload: Bool {
        guard code == .resourceExhausted else { return false }
        return [Failure.tooManyWaiting, .overQuota, .tooManyAttempts].contains { $0.message == message }
            || message.contains("; retry later")
    }

    public var isOutOfSpace: Bool { [.diskFull, .disksFull, .noSpace].contains(self) }

    /// For a request that outlasts a shutdown.
    public static let stopsInDoubt = inDoubt("this member is stopping")
}

import Base
import Client
import TestSupport

extension ClientOptions {
    /// No timeout expires during a test, and members are asked strictly in order. It opens no session.
    public static var patient: ClientOptions {
        var options = ClientOptions(timeout: .seconds(3600))
        (options.readAttempt, options.writeAttempt, options.statusTimeout) = (options.timeout, options.timeout, options.timeout)
        (options.connectTimeout, options.connectStagger, options.watchSilence) = (options.timeout, options.timeout, options.timeout)
        options.lifeSignTimeout = options.timeout
        options.usesSession = false
        return options
    }
}

extension Client {
    /// A patient client. `change` shortens the timeout that a test is about.
    public static func of(_ members: [FakeMember], _ change: (inout ClientOptions) -> Void = { _ in }) -> Client {
        var options = ClientOptions.patient
        change(&options)
        return Client(endpoints: members.map { Endpoint(host: "127.0.0.1", port: $0.port) }, options: options)
    }

    /// A client whose calls time out after a second. It is connected and opens no session, so it sends a write at once, and only once.
    public static func hasty(_ members: [FakeMember]) async throws -> Client {
        let client = of(members) { $0.timeout = .seconds(1) }
        try await eventually("a connection") {
            try await client.ping()
            return true
        }
        return client
    }
}

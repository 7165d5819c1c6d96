#if NIO
#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

#if Configuration
import Configuration
#endif

extension Swiftwater {
    /// Makes a client from the command line's variables: `SWIFTWATER_ENDPOINTS`, `_CA`, `_CERT`, `_KEY` and `_TOKEN`.
    ///
    /// Without endpoints, it uses `127.0.0.1:7401`. The TLS settings and the user in `options` take precedence.
    public convenience init(environment: [String: String] = ProcessInfo.processInfo.environment, options: Options = Options()) throws {
        let settings = Settings(name: { "SWIFTWATER_" + $0.uppercased() }, read: { environment["SWIFTWATER_" + $0.uppercased()] })
        try self.init(endpoints: settings.endpoints, options: settings.complete(options))
    }

    #if Configuration
    /// Makes a client from the keys `endpoints`, `ca`, `cert`, `key`, `token`, `user`, `password` and `timeout` (in seconds).
    ///
    /// Pass `config.scoped(to: "swiftwater")`. The keys mean the same as the variables of ``init(environment:options:)``.
    public convenience init(config: ConfigReader, options: Options = Options()) throws {
        let settings = Settings(name: { "the setting '\($0)'" }) { key in
            let list = key == "endpoints" ? config.stringArray(forKey: "endpoints")?.joined(separator: ",") : nil
            return list ?? config.string(forKey: ConfigKey(key), isSecret: key == "token" || key == "password")
        }
        var options = options
        if options.user == nil, let (name, password) = try settings.pair("user", "password") {
            options.user = .named(name, password: password)
        }
        if let seconds = config.double(forKey: "timeout") ?? config.int(forKey: "timeout").map(Double.init) {
            options.timeout = seconds > 0 ? .seconds(min(seconds, Double(Int32.max))) : .zero
        } else if settings.read("timeout") != nil {
            throw SwiftwaterError(.invalidArgument, "the setting 'timeout' is not a number; give it in seconds")
        }
        try self.init(endpoints: settings.endpoints, options: settings.complete(options))
    }
    #endif
}

/// The settings that all clients share, from one source.
private struct Settings {
    /// Names a setting in a message.
    let name: (String) -> String
    let read: (String) -> String?

    var endpoints: [String] {
        get throws {
            let words = (read("endpoints") ?? "127.0.0.1:7401").split { $0 == "," || $0.isWhitespace }
            guard !words.isEmpty else { throw emptiness(of: "endpoints") }
            return words.map(String.init)
        }
    }

    func complete(_ options: Swiftwater.Options) throws -> Swiftwater.Options {
        var options = options
        if options.tls == nil {
            let caFile = try value("ca")
            let identity = try pair("cert", "key")
            let hasHTTPS = try endpoints.contains { $0.lowercased().hasPrefix("https://") }
            if caFile != nil || identity != nil || hasHTTPS { options.tls = .init(source: .files(caFile: caFile, identity: identity)) }
        }
        // A token from a file usually ends in a line break.
        let token = read("token")?.split(whereSeparator: \.isWhitespace).joined(separator: " ") ?? ""
        if options.user == nil, !token.isEmpty { options.user = .token(token) }
        return options
    }

    func pair(_ first: String, _ second: String) throws -> (String, String)? {
        switch (try value(first), try value(second)) {
        case (nil, nil): return nil
        case (let one?, let other?): return (one, other)
        default: throw SwiftwaterError(.invalidArgument, "\(name(first)) and \(name(second)) must be given together")
        }
    }

    private func value(_ key: String) throws -> String? {
        let value = read(key)
        guard value != "" else { throw emptiness(of: key) }
        return value
    }

    /// An empty value usually comes from a variable that was not set. The default could name another cluster, or turn TLS off.
    private func emptiness(of key: String) -> SwiftwaterError {
        SwiftwaterError(.invalidArgument, "\(name(key)) is empty; give it a value, or remove it")
    }
}
#endif

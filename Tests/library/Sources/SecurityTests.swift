import SwiftwaterClient
import Testing

extension Library {
    @Test("Over TLS a certificate or a password names the user")
    func users() async throws {
        try await Cluster.run(isSecure: true) { cluster, root in
            for line in [
                "user add root --no-password", "user grant root root", "role add shop", "role grant shop readwrite --prefix shop/",
                "user add ann", "user grant ann shop", "auth enable",
            ] { try await cluster.command(line, input: "open sesame\n") }
            var options = Cluster.patient
            options.tls = .init(caFile: cluster.directory + "/certs/ca.crt")
            options.user = .named("ann", password: "open sesame")
            try await Swiftwater.withClient(endpoints: ["localhost:\(cluster.ports[0])"], options: options) { ann in
                let changes = ann.changes(of: "shop/k", from: try await root.set("shop/k", to: "1")).makeAsyncIterator()
                #expect(try await changes.next()?.entry?.value == "1")
                await expect(.permissionDenied) { try await ann.set("other", to: "") }
                await expect(.permissionDenied) { try await ann.changes(of: "other").all() }
            }
            for user: Swiftwater.User? in [nil, .token("made-up"), .named("ann", password: "wrong")] {
                options.user = user
                await expect(.unauthenticated) {
                    try await Swiftwater.withClient(endpoints: cluster.endpoints, options: options) { try await $0.get("shop/k") }
                }
            }
        }
    }

    @Test("A watch does not wait for a member of another authority")
    func foreignAuthority() async throws {
        try await Cluster.run(isSecure: true) { cluster, _ in
            try await cluster.command("certs ca --dir foreign")
            let options = Swiftwater.Options(tls: .init(caFile: cluster.directory + "/foreign/ca.crt"))
            let error = await #expect(throws: SwiftwaterError.self) {
                try await Swiftwater.withClient(endpoints: cluster.endpoints, options: options) { try await $0.changes(of: "k").all() }
            }
            #expect(error?.message.contains("CERTIFICATE_VERIFY_FAILED") == true, "\(error?.message ?? "")")
        }
    }

    @Test("A setting that cannot work is refused by name, without its secret")
    func settings() async throws {
        try await Cluster.run(isSecure: true) { cluster, _ in
            let certs = cluster.directory + "/certs/"
            func files(ca: String = "ca.crt", key: String) -> Swiftwater.Options {
                .init(tls: .init(caFile: certs + ca, certificateFile: certs + "root.crt", keyFile: key))
            }
            let cases: [(named: String, endpoint: String, options: Swiftwater.Options)] = [
                ("token", cluster.endpoints[0], .init(user: .token("SECRET\n"))),
                ("options.user", "http://ann:SECRET@\(cluster.endpoints[0])", .init()),
                ("keyFile contains PEM", cluster.endpoints[0], files(key: "-----BEGIN PRIVATE KEY-----\nSECRET")),
                ("cannot read keyFile", cluster.endpoints[0], files(key: certs + "missing.key")),
                ("and its key", cluster.endpoints[0], files(key: certs + "n0.key")),
                ("caFile", cluster.endpoints[0], files(ca: "root.key", key: certs + "root.key")),
            ]
            for (named, endpoint, options) in cases {
                let error = try #require(throws: SwiftwaterError.self) { try Swiftwater(endpoints: [endpoint], options: options) }
                #expect(error.code == .invalidArgument && error.message.contains(named) && !error.message.contains("SECRET"), "\(error)")
            }
        }
    }

    @Test("A client with a password works while authentication is off")
    func authenticationOff() async throws {
        try await Cluster.run { cluster, direct in
            var options = Cluster.patient
            options.user = .named("ann", password: "open sesame")
            _ = try await Swiftwater.withClient(endpoints: cluster.endpoints, options: options) { try await $0.set("k", to: "v") }
            #expect(try await direct.get("k")?.value == "v")
        }
    }
}

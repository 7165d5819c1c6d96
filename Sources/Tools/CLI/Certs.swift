import ArgumentParser
import Base
import Console
import Files
import Glibc
import TLS

/// `swiftwater certs …`
struct CertsArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater certs",
        abstract: "Create and inspect TLS certificates for members and clients.",
        discussion: """
              swiftwater certs ca                       create a certificate authority, once per cluster
              swiftwater certs member n1 10.0.0.1 …     issue a certificate for member n1 and its hosts
              swiftwater certs client ann               issue a client certificate
              swiftwater certs revoke ann               add it to ca.crl, which members read with --crl
              swiftwater certs show [FILE …]            show names, hosts and expiry

            Files are written to DIR. Each member and client needs ca.crt and its own NAME.crt and NAME.key. ca.key signs new \
            certificates, so keep it off the members. Any other authority works too, if each member certificate has the member's name as its \
            common name and allows both server and client authentication.

            Members reload these files when they change. To renew a certificate, issue it again and copy it over the old one. A renewal \
            keeps the old hosts and --cluster, unless you pass --exact. Replacing a key for any other reason, such as a member's with a \
            client's, needs --accept-loss. So does revoking without ca.crl, because a new list lacks the earlier revocations.
            """)

    enum Action: String, Subcommand { case ca, member, client, revoke, show }

    @Argument(help: "ca, member, client, revoke or show.") var action: Action
    @Argument(help: "A name, and a member's hosts; or files to show.") var words: [String] = []
    @Option(help: ArgumentHelp("Certificate directory.", valueName: "DIR")) var dir = "certs"
    @Option(help: "Validity in days (default: 3650 for an authority, otherwise 365).") var days: Int?
    @Option(help: ArgumentHelp("Restrict a member certificate to one cluster, when clusters share an authority.", valueName: "NAME"))
    var cluster: String?
    @Flag(help: "In a renewal, drop the hosts and the --cluster that are not given again.") var exact = false
    @OptionGroup var loss: LossGuard
}

extension CertsArguments: Tool {
    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        try check()
        do throws(ToolError) {
            let directory = CertificateDirectory(path: dir)
            if let lost = lostKey(in: directory) {
                try loss.check(lost, remedy: action == .ca ? "choose another --dir" : "choose another name")
            }
            let lines =
                switch action {
                case .ca: try directory.makeAuthority(words.first ?? "swiftwater", days: days ?? 3650)
                case .member: try issueMember(in: directory)
                case .client: try directory.make(words[0], for: .client, days: days ?? 365)
                case .revoke: try directory.revoke(words[0], loss)
                case .show: before.output == .json ? [] : try directory.show(words)
                }
            guard before.output == .json else { return Printed(lines: lines) }
            let files = action == .show ? words : [action == .ca ? directory.authority : directory.certificate(words[0])]
            return Printed(line: JSONText.of([(action == .revoke ? "revoked" : "certificates", try directory.json(files))]).text)
        } catch {
            return error.printed
        }
    }

    private func issueMember(in directory: CertificateDirectory) throws(ToolError) -> [String] {
        let name = words[0]
        let old = exact ? nil : directory.member(name)
        var hosts: [String] = []
        for host in words.dropFirst() + (old?.hosts ?? []) where !hosts.contains(host) { hosts.append(host) }
        guard !hosts.isEmpty else {
            throw ToolError(
                "certs member takes the member's name and at least one host", hint: "try: swiftwater certs --help", code: .usage)
        }
        let lines = try directory.make(name, for: .member(hosts: hosts, cluster: cluster ?? old?.cluster), days: days ?? 365)
        var kept = hosts.filter { !words.dropFirst().contains($0) }
        if cluster == nil, let oldCluster = old?.cluster { kept.append("--cluster \(oldCluster)") }
        return kept.isEmpty ? lines : lines + ["Kept from the old certificate: \(kept.joined(separator: ", ")). To drop them, add --exact."]
    }

    /// Describes the private key that this command would replace, unless it renews that key's certificate.
    private func lostKey(in directory: CertificateDirectory) -> String? {
        guard action != .revoke, action != .show else { return nil }
        let name = action == .ca ? "ca" : words[0]
        // `CertificateDirectory` never replaces an authority that has its certificate.
        let isRefusedAnyway = name == "ca" && (directory.hasAuthority || action != .ca)
        guard !isRefusedAnyway, access(directory.key(name), F_OK) == 0 else { return nil }
        guard let old = (try? CertificateReport.all(in: directory.certificate(name)))?.first else {
            return "\(directory.key(name)) would be replaced, and \(directory.certificate(name)) is missing or unreadable"
        }
        guard old.kind != action.rawValue || old.certificate.name != name else { return nil }
        return "\(directory.key(name)) would be replaced, and belongs to the \(old.kind) '\(old.certificate.name)'"
    }

    private func check() throws(UsageError) {
        if let days, !(1...36_500).contains(days) { throw UsageError("--days must be from 1 to 36500") }
        func refuse(_ what: String) -> UsageError { UsageError(what, hint: "try: swiftwater certs --help") }
        switch action {
        case .ca where words.count > 1, .client where words.count != 1, .revoke where words.count != 1:
            throw refuse("certs \(action.rawValue) takes one name")
        case .member where words.isEmpty: throw refuse("certs member takes the member's name and at least one host")
        case .ca, .member, .client, .revoke, .show: break
        }
        if let cluster, action != .member || !Self.isPlain(cluster) { throw refuse("--cluster takes a plain name, with certs member") }
        if exact, action != .member { throw refuse("--exact applies only to certs member") }
        guard action != .show else { return }
        for word in words where !Self.isPlain(word) { throw refuse("'\(word)' is not a valid certificate name") }
    }

    /// A name is a file's, too, and a host stands between commas.
    private static func isPlain(_ word: String) -> Bool {
        !word.isEmpty && word.utf8.count <= 64 && !word.hasPrefix(".") && !word.hasPrefix("-")
            && word.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ".-_:*".contains($0)) }
    }
}

/// Where an authority and its certificates lie.
struct CertificateDirectory {
    var path: String

    var authority: String { "\(path)/ca.crt" }
    private var authorityKey: String { "\(path)/ca.key" }
    var revocations: String { "\(path)/ca.crl" }
    func certificate(_ name: String) -> String { "\(path)/\(name).crt" }
    func key(_ name: String) -> String { "\(path)/\(name).key" }

    var hasAuthority: Bool { access(authority, F_OK) == 0 }

    func makeAuthority(_ name: String, days: Int) throws(ToolError) -> [String] {
        // Everything that it has signed would be worth nothing.
        guard !hasAuthority else { throw ToolError("\(path) already contains a certificate authority; choose another --dir") }
        try makeDirectory(path)
        try write(try convert { () throws(TLSFailure) in try CertificateMaker.authority(name, days: days) }, authority, authorityKey)
        try writeRevocations(nil, adding: [])
        return [
            "\(authority)   authority certificate: copy it to all members and clients", "\(authorityKey)   signing key: keep it secret",
            "\(revocations)   revocation list: pass it to members with --crl",
            "Next, for each member: swiftwater certs member n1 HOST …",
        ]
    }

    func make(_ name: String, for purpose: CertificateMaker.Purpose, days: Int) throws(ToolError) -> [String] {
        guard name != "ca" else { throw ToolError("the name 'ca' is reserved for the authority") }
        let own = try ownPair()
        let pair = try convert { () throws(TLSFailure) in try CertificateMaker(own).sign(name, for: purpose, days: days) }
        if let old = try text(certificate(name)) {
            try makeDirectory("\(path)/replaced")
            try writeSmallFile(replaced(name, try replacedCertificates(of: name).count + 1), old)
        }
        try write(pair, self.certificate(name), self.key(name))
        let program = if case .client = purpose { "swiftwater" } else { "swiftwaterd" }
        return [
            "\(self.certificate(name)) and \(self.key(name)) are valid for \(days) days. Use them with:",
            "  \(program) --ca \(authority) --cert \(self.certificate(name)) --key \(self.key(name)) …",
        ]
    }

    /// Nil unless the certificate of this name is that member's.
    func member(_ name: String) -> (hosts: [String], cluster: String?)? {
        guard let old = (try? CertificateReport.all(in: certificate(name)))?.first?.certificate, old.mayServe, old.name == name,
            let hosts = try? CertificateReport.hosts(in: certificate(name))
        else { return nil }
        return (hosts, old.cluster)
    }

    private func replaced(_ name: String, _ number: Int) -> String { "\(path)/replaced/\(name).\(number).crt" }

    /// A renewal leaves the certificates before it valid: they are kept so that they can be revoked.
    private func replacedCertificates(of name: String) throws(ToolError) -> [String] {
        var found: [String] = []
        while let old = try text(replaced(name, found.count + 1)) { found.append(old) }
        return found
    }

    func revoke(_ name: String, _ loss: LossGuard) throws(ToolError) -> [String] {
        guard name != "ca", let revoked = try text(certificate(name)) else {
            throw ToolError("member or client certificate not found: \(certificate(name))")
        }
        try checkRevocations(loss)
        let earlier = try text(revocations)
        guard earlier?.split(separator: "\n").count(where: { $0.hasPrefix("-----BEGIN") }) ?? 1 == 1 else {
            throw ToolError("\(revocations) must contain only this authority's list; combine lists in the members' --crl file instead")
        }
        try writeRevocations(earlier, adding: try replacedCertificates(of: name) + [revoked])
        return [
            "\(certificate(name)) is revoked, including earlier versions. Copy \(revocations) over each member's --crl file"
        ]
    }

    /// Every authority is made with a list, so a missing one has been lost.
    func checkRevocations(_ loss: LossGuard) throws(ToolError) {
        guard hasAuthority, try text(revocations) == nil else { return }
        try loss.check(
            "\(revocations) is missing, and a new list would admit every certificate that was revoked before",
            remedy: "copy the current list there")
    }

    /// Replaces the file once, so that a member that watches it never loads a part of the change.
    func writeRevocations(_ earlier: String?, adding revoked: [String]) throws(ToolError) {
        let own = try ownPair()
        let list = try convert { () throws(TLSFailure) in
            let maker = try CertificateMaker(own)
            var list = try maker.revocations(earlier, adding: nil)
            for certificate in revoked { list = try maker.revocations(list, adding: certificate) }
            return list
        }
        try writeSmallFile(revocations, list)
    }

    private func ownPair() throws(ToolError) -> CertificateMaker.Pair {
        guard let certificate = try text(authority), let key = try text(authorityKey) else {
            throw ToolError("no certificate authority in \(path); create one with swiftwater certs ca")
        }
        return CertificateMaker.Pair(certificate: certificate, key: key)
    }

    private func text(_ file: String) throws(ToolError) -> String? { try readSmallFile(file).map { String(decoding: $0, as: UTF8.self) } }

    func show(_ files: [String]) throws(ToolError) -> [String] {
        var table = TextTable([
            ("FILE", .left), ("NAME", .left), ("KIND", .left), ("ENDS IN", .right), ("SIGNED BY", .left), ("HOSTS", .left),
        ])
        for (file, report) in try reports(files) {
            let left = report.certificate.secondsLeft
            table.add([
                file, report.certificate.name, report.kind, left < 0 ? "expired" : "\(left / 86_400) days", report.issuer,
                report.hosts,
            ])
        }
        return table.lines
    }

    func json(_ files: [String]) throws(ToolError) -> [JSONText] {
        try reports(files).map { file, report in
            .of([
                ("file", file), ("name", report.certificate.name), ("kind", report.kind),
                ("seconds_left", report.certificate.secondsLeft), ("issuer", report.issuer), ("hosts", report.hosts),
            ])
        }
    }

    /// Without files: of the whole directory.
    private func reports(_ files: [String]) throws(ToolError) -> [(String, CertificateReport)] {
        var reports: [(String, CertificateReport)] = []
        for file in try files.isEmpty ? all() : files {
            reports += try convert { () throws(TLSFailure) in try CertificateReport.all(in: file) }.map { (file, $0) }
        }
        return reports
    }

    private func all() throws(ToolError) -> [String] {
        let found: [String]
        do { found = try Folder.names(in: path) { $0.hasSuffix(".crt") } } catch {
            throw ToolError("cannot open \(path.abridged): \(error)")
        }
        guard !found.isEmpty else { throw ToolError("no certificates in \(path)") }
        return found.sorted().map { "\(path)/\($0)" }
    }

    /// The key first: who reads both in between finds that they do not fit, and waits.
    private func write(_ pair: CertificateMaker.Pair, _ certificate: String, _ key: String) throws(ToolError) {
        try writeSmallFile(key, pair.key, mode: 0o600)
        try writeSmallFile(certificate, pair.certificate)
    }

    private func convert<T>(_ body: () throws(TLSFailure) -> T) throws(ToolError) -> T {
        do { return try body() } catch { throw ToolError("\(error)") }
    }
}

extension CertificateReport {
    fileprivate var kind: String { isAuthority ? "authority" : certificate.mayServe ? "member" : "client" }
}

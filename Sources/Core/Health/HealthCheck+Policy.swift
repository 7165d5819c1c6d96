import Consensus

/// A setting that must be the same on all members.
private struct SharedSetting: Sendable {
    let flag: String
    /// Nil for a member to which the setting does not apply, or which does not announce it.
    let value: @Sendable (MemberPolicy) -> String?

    static let archive: [Self] = [
        Self("--archive") { $0.url },
        Self("--archive-key-file") { $0.keyID.isEmpty ? "missing" : "key \($0.keyID)" },
        Self("--archive-retention") { "\($0.retentionMs / 1_000) s" },
        Self("--archive-interval") { "\($0.intervalMs) ms" },
        Self("--archive-restore") { $0.restores ? "set" : "missing" },
    ]

    static let access: [Self] = [
        Self("--ca", .authority),
        Self("--require-client-cert", .requiredCertificate),
        Self("--crl", .revocations),
        Self("--client-allowed-names or --client-allowed-hosts", .allowList),
        Self("--insecure or --allow-plaintext", .plaintext, given: .authority),
        Self("--peer-ca", .peerAuthority, given: .peerListener),
        Self("--peer-crl", .peerRevocations, given: .peerListener),
        Self("--peer-allowed-names or --peer-allowed-hosts", .peerAllowList, given: .peerListener),
        Self("--audit-log", .auditLog),
        Self("--audit-data", .auditedData, given: .auditLog),
    ]

    private init(_ flag: String, text: @escaping @Sendable (ArchiveSettings) -> String) {
        self.flag = flag
        value = { policy in policy.archive.flatMap { $0.url.isEmpty ? nil : text($0) } }
    }

    private init(_ flag: String, _ setting: AccessSettings, given needed: AccessSettings = []) {
        self.flag = flag
        value = { policy in
            guard let access = policy.access, access.isSuperset(of: needed) else { return nil }
            return access.contains(setting) ? "set" : "missing"
        }
    }
}

// One cluster has one policy. A difference only degrades the verdict, because every rolling change passes through one.
extension HealthCheck {
    /// A learner never leads, so its archive settings do not count.
    var archiveDifference: String? {
        let known = voters.sorted().filter { policies[$0]?.archive != nil }
        let lacking = known.filter { policies[$0]?.archive?.url.isEmpty == true }
        guard lacking.count < known.count else { return nil }
        let isStopped = isLeader && lacking.contains(name)
        var facts = lacking.isEmpty ? [] : ["--archive is missing on \(lacking.listed)\(isStopped ? ", so nothing is archived" : "")"]
        facts += differences(in: SharedSetting.archive, among: known)
        return facts.isEmpty ? nil : facts.joined(separator: "; ")
    }

    /// A learner serves clients, so its access settings count.
    var accessProblems: [(condition: ClusterHealth.Condition, fact: String, advice: String)] {
        let names = members.map(\.name).sorted()
        func having(_ setting: AccessSettings) -> [String] { names.filter { policies[$0]?.access?.contains(setting) == true } }
        var found: [(condition: ClusterHealth.Condition, fact: String, advice: String)] = []
        let open = hasUsers ? [] : having(.openListener)
        if !open.isEmpty {
            let fact = "users are off and no client certificate is checked on \(open.listed), so anyone can read and change all data"
            found.append((.unprotected, fact, "Turn authentication on, or set --ca. On a trusted network, set --allow-anonymous."))
        }
        let lists = [(AccessSettings.foreignRevocations, "--crl", "--ca"), (.foreignPeerRevocations, "--peer-crl", "--peer-ca")]
        for (setting, list, authorities) in lists where !having(setting).isEmpty {
            let fact = "no trusted authority has issued \(list) on \(having(setting).listed)"
            found.append((.unprotected, fact, "Replace \(list), or add the authority that issued it to \(authorities)."))
        }
        let facts = differences(in: SharedSetting.access, among: names)
        if !facts.isEmpty {
            let advice = "A client may use any member, so give all of them the same settings."
            found.append((.accessDiffers, facts.joined(separator: "; "), advice))
        }
        return found
    }

    private func differences(in settings: [SharedSetting], among names: [String]) -> [String] {
        settings.compactMap { setting in
            let given = names.compactMap { name in policies[name].flatMap(setting.value).map { (name: name, value: $0) } }
            let values = given.map(\.value).distinct
            guard values.count > 1 else { return nil }
            let groups = values.map { value in "\(value) on \(given.filter { $0.value == value }.map(\.name).listed)" }
            return "\(setting.flag) is " + groups.joined(separator: ", but ")
        }
    }
}

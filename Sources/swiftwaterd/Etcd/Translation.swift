import Base
import Glibc
import Platform
import Server

/// Turns etcd's settings and defaults into native settings.
struct Translation {
    private(set) var values: [String: Settings.Translated] = [:]
    private(set) var notices: [String] = []
    private(set) var warnings: [String]
    /// etcd's default quota, which also holds if the memory grows later.
    private(set) var quotaCeiling: Int?
    private let etcd: EtcdSettings

    /// Native settings that etcd has no flag for. Their SWIFTWATER_* variables still apply.
    static let nativeOnly = [
        "memory", "max-value-size", "snapshot-after", "scrub-period", "audit-log", "audit-data", "trace-endpoint", "trace-sample",
        "enable-faults", "io-threads", "archive", "archive-retention", "archive-interval", "archive-key-file", "archive-restore",
        "archive-proxy", "archive-proxy-password-file",
        "root-password-file", "reset-root-password", "peer-secret-file", "recovery-choice", "http-names",
    ]

    /// Native switches for what etcd always does.
    private static let alwaysOn = ["convert-etcd-data", "public-metrics", "readyz-requires-voter", "skip-etcd-host-check"]

    private static let flagsByNativeName = Dictionary(
        uniqueKeysWithValues: EtcdFlag.all.flatMap { flag in flag.nativeNames.map { ($0, flag.name) } })

    static let flagNames = FlagNames(flagsByNativeName)

    /// `hasData`: the member has a data directory, etcd's or its own. Only settings for a first start make it look.
    init(_ etcd: EtcdSettings, memory: MemoryBudget, hasData: @autoclosure () -> Bool) throws(EtcdFailure) {
        (self.etcd, warnings) = (etcd, etcd.warnings)
        var usesDiscovery = false
        for value in etcd.values {
            switch value.flag.treatment {
            case .copied, .converted: break
            case .ignored: notices.append("\(value.origin) is ignored: \(value.flag.explanation)")
            case _ where value.flag.isDefault(value.text): notices.append("\(value.origin) is ignored: it has its default value")
            case .lost: warnings.append("\(value.origin) is ignored: \(value.flag.explanation)")
            case .discovery where hasData():
                warnings.append("\(value.origin) is ignored: \(value.flag.explanation)")
                usesDiscovery = true
            case .discovery, .refused: throw EtcdFailure("\(value.origin) is not supported: \(value.flag.explanation)")
            }
        }
        for flag in EtcdFlag.all { try copy(flag) }
        for name in Self.alwaysOn { set(name, true) }
        if let notice = try etcd.checkLogFolder() { notices.append(notice) }
        try checkListeners()
        convertCluster()
        if usesDiscovery || dropUnusableMembers(if: hasData) { neverFound() }
        try convertTiming()
        convertSecurity()
        try convertTokens()
        try convertLimits(memory)
        try convertCompaction()
        try convertLog()
    }

    /// `flag` is the source of the value, where the table names another.
    private mutating func set(_ native: String, _ value: some CustomStringConvertible, from flag: String? = nil) {
        let given = (flag ?? Self.flagsByNativeName[native]).flatMap { etcd[$0] }
        values[native] = Settings.Translated(text: value.description, origin: given?.origin ?? Settings.etcdDefaults)
    }

    private mutating func copy(_ flag: EtcdFlag) throws(EtcdFailure) {
        guard case .copied(let native) = flag.treatment, !etcd.text(flag.name).isEmpty else { return }
        switch flag.kind {
        case .bool: set(native, etcd.isOn(flag.name))
        case .integer, .unsigned: set(native, etcd.integer(flag.name))
        case .urls, .list:
            let items = flag.kind == .urls ? etcd.urls(flag.name) : etcd.text(flag.name).listItems
            // An empty allow list would admit everybody.
            guard !items.isEmpty else { throw EtcdFailure("\(etcd.origin(flag.name)) has only empty items") }
            set(native, items.joined(separator: ","))
        default: set(native, etcd.text(flag.name))
        }
    }

    /// Rounds up to milliseconds, and caps at the longest native duration.
    private static func duration(_ interval: Interval) -> String {
        Interval.milliseconds(min(interval, Quantity.durations.upperBound).milliseconds).text
    }

    // MARK: Cluster

    private func checkListeners() throws(EtcdFailure) {
        for name in ["listen-peer-urls", "listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"] {
            for url in etcd.urls(name) {
                guard url.hasPrefix("http"), let host = HostPort(url.bareAddress)?.host, host != "localhost" else { continue }
                var address = in6_addr()
                guard inet_pton(host.contains(":") ? AF_INET6 : AF_INET, host, &address) == 1 else {
                    throw EtcdFailure("\(etcd.origin(name)): expected IP in URL for binding, or localhost, but found \(url.quoted)")
                }
            }
        }
        if !etcd.isFromFile, etcd["listen-client-urls"] != nil, etcd["advertise-client-urls"] == nil {
            throw EtcdFailure("--advertise-client-urls is required when \(etcd.origin("listen-client-urls")) is set")
        }
        let hasCertificate = etcd["cert-file"] != nil || etcd.isOn("auto-tls")
        if !hasCertificate, let url = etcd.urls("listen-metrics-urls").first(where: { ListenURL($0)?.isSecure == true }) {
            // etcd exports this error, and programs match its text.
            throw EtcdFailure("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url \(url.quoted)")
        }
    }

    private mutating func convertCluster() {
        let name = etcd.text("name")
        set("data-dir", etcd.dataDirectory)
        var members = etcd.text("initial-cluster").listItems
        // etcd cannot tell this value from its default, and templates leave it in when they change the name.
        if members == ["default=http://localhost:2380"] { members = [] }
        var peerURLs = etcd.urls("initial-advertise-peer-urls")
        if !peerURLs.allSatisfy({ members.contains("\(name)=\($0)") }) {
            peerURLs = advertised("initial-advertise-peer-urls", for: "listen-peer-urls")
        }
        set("advertise-peer-urls", peerURLs.joined(separator: ","))
        set("advertise-client-urls", advertised("advertise-client-urls", for: "listen-client-urls").joined(separator: ","))
        set("initial-peer-urls", (members.isEmpty ? peerURLs.map { "\(name)=\($0)" } : members).joined(separator: ","))
        let state = etcd.text("initial-cluster-state")
        set("bootstrap", state == "new" ? "majority" : state)
        set("exit-when-removed", state != "auto")
        // etcd counts a peer as healthy after five seconds. A script that waits that long must not be refused.
        set("reconfig-settle-time", "4s")
        set("skip-reconfig-check", !etcd.isOn("strict-reconfig-check"))
    }

    /// etcd parses `--initial-cluster` only while its directory is empty.
    private mutating func dropUnusableMembers(if hasData: () -> Bool) -> Bool {
        var membership = MembershipOptions()
        guard let list = etcd["initial-cluster"], (try? membership.setInitialPeers(list.text.listItems)) == nil, hasData() else {
            return false
        }
        warnings.append("\(list.origin) is ignored: it is not a list of NAME=http://HOST:PORT, which a member without data needs")
        values["initial-peer-urls"] = nil
        return true
    }

    /// The default list names this member alone. Should its data turn out to be empty, it must not found a second cluster with that.
    private mutating func neverFound() {
        set("bootstrap", "existing")
        set("exit-when-removed", true)
    }

    /// For a listener on 0.0.0.0, etcd replaces the default URL with one that other machines can reach.
    private func advertised(_ name: String, for listener: String) -> [String] {
        guard etcd.text(name) == EtcdFlag.named(name)?.defaultValue, let url = etcd.urls(listener).first,
            let address = HostPort(url.bareAddress), address.host == "0.0.0.0", let host = defaultRouteAddress()
        else { return etcd.urls(name) }
        return [url.replacing(address.host, with: host)]
    }

    private mutating func convertTiming() throws(EtcdFailure) {
        let (heartbeat, election) = (etcd.integer("heartbeat-interval"), etcd.integer("election-timeout"))
        let (heartbeatName, electionName) = (etcd.origin("heartbeat-interval"), etcd.origin("election-timeout"))
        guard heartbeat > 0 else { throw EtcdFailure("\(heartbeatName) must be at least 1 ms") }
        guard election <= 50_000 else { throw EtcdFailure("\(electionName) must be at most 50000 ms") }
        guard heartbeat <= election / 5 else {
            throw EtcdFailure("\(electionName) is \(election) ms, but must be at least 5 times \(heartbeatName), which is \(heartbeat) ms")
        }
        set("heartbeat", "\(heartbeat)ms")
        set("election-timeout", "\(election)ms")
        if let interval = GoSyntax.nanoseconds(etcd.text("watch-progress-notify-interval")), interval > 0 {
            set("watch-progress-interval", Self.duration(Interval(nanoseconds: UInt64(interval))))
        }
        for (flag, setting) in [("warning-unary-request-duration", "slow-request"), ("warning-apply-duration", "slow-apply")] {
            guard etcd[flag] != nil, let time = GoSyntax.nanoseconds(etcd.text(flag)), time > 0 else { continue }
            set(setting, Self.duration(.milliseconds(UInt64(time) / 1_000_000)))
        }
    }

    // MARK: Security

    private mutating func convertSecurity() {
        // etcd's defaults let any web page read and delete keys.
        if etcd["cors"] == nil { values["cors"] = nil }
        if etcd["host-whitelist"] == nil { values["http-allowed-hosts"] = nil }
        let listeners = ["listen-client-urls", "listen-client-http-urls", "listen-peer-urls"].flatMap(etcd.urls)
        let exposed = listeners.filter { ListenURL($0)?.isExposed == true }
        if !exposed.isEmpty { set("allow-plaintext", exposed.joined(separator: ",")) }
        if etcd["trusted-ca-file"] != nil { set("require-client-cert", true, from: "trusted-ca-file") }
        set(etcd.isOn("client-cert-auth") ? "require-client-cert" : "ignore-cert-user", true)
        set("auto-tls-days", min(max(etcd.integer("self-signed-cert-validity"), 1), 5_000) * 365)
        set("disable-json", !etcd.isOn("enable-grpc-gateway"))
        // etcd can verify only bcrypt hashes, should it ever restore a snapshot of this store.
        set("password-hash", "bcrypt")
    }

    private mutating func convertTokens() throws(EtcdFailure) {
        if let empty = etcd.values.first(where: { $0.flag.name == "auth-token" && $0.text.isEmpty }) {
            throw EtcdFailure("an empty \(empty.origin) turns off password sign-in, which is not supported: create users without passwords")
        }
        let (items, origin) = (etcd.text("auth-token").listItems, etcd.origin("auth-token"))
        let options = items.dropFirst().map { $0.split(separator: "=", omittingEmptySubsequences: false) }
        guard items.first == "simple" || items.first == "jwt", options.allSatisfy({ $0.count == 2 }),
            Set(options.map { $0[0] }).count == options.count
        else { throw EtcdFailure("\(origin) must be simple or jwt,OPTION=VALUE,… with each option at most once") }
        guard items.first == "jwt" else {
            let seconds = etcd.integer("auth-token-ttl")
            return set("token-ttl", Self.duration(.seconds(seconds == 0 ? 300 : UInt64(seconds))))
        }
        let text = options.first { $0[0] == "ttl" && !$0[1].isEmpty }.map { String($0[1]) } ?? "5m"
        guard let ttl = GoSyntax.nanoseconds(text), ttl >= 0 else {
            throw EtcdFailure("\(origin): ttl \(text.quoted) is not a duration, such as 10m")
        }
        set("token-ttl", Self.duration(ttl == 0 ? .seconds(300) : Interval(nanoseconds: UInt64(ttl))), from: "auth-token")
        set("token-ttl-fixed", true)
        if etcd.etcdOnlyFeatures.outsideTokens != nil {
            warnings.append(
                "\(origin) is ignored except for its ttl: tokens from an outside issuer are refused. Use passwords or certificates")
        } else {
            notices.append("\(origin) is ignored except for its ttl: Swiftwater issues its own tokens, which every member accepts")
        }
    }

    // MARK: Store

    private mutating func convertLimits(_ memory: MemoryBudget) throws(EtcdFailure) {
        try setLimit("max-request-size", from: "max-request-bytes", atMost: MemberOptions.largestRequest)
        try setLimit("max-txn-ops", from: "max-txn-ops", atMost: MemberOptions.mostTransactionOperations)
        // Zero is etcd's default. A negative quota means none, which leaves the one that memory sets.
        let (quota, defaultQuota) = (etcd.integer("quota-backend-bytes"), 2 << 30)
        if quota > 0 { try setLimit("quota", from: "quota-backend-bytes", atMost: MemoryBudget(bytes: .max).quota) }
        if quota == 0 { quotaCeiling = defaultQuota }
        if quota == 0, memory.quota > defaultQuota { set("quota", defaultQuota) }
    }

    /// Installers raise limits far beyond their needs, so a value above the native maximum does not prevent startup.
    private mutating func setLimit(_ native: String, from name: String, atMost most: Int) throws(EtcdFailure) {
        guard let origin = etcd[name]?.origin else { return }
        let limit = etcd.integer(name)
        guard limit > 0 else { throw EtcdFailure("\(origin) is 0, which would refuse every request: raise or unset it") }
        if limit > most { warnings.append("\(origin) is lowered from \(limit) to \(most), the most that Swiftwater supports") }
        set(native, min(limit, most))
    }

    private mutating func convertCompaction() throws(EtcdFailure) {
        guard let retention = etcd["auto-compaction-retention"] else { return }
        let count = Int(retention.text)
        guard let amount = (count ?? GoSyntax.nanoseconds(retention.text)).flatMap({ UInt64(exactly: $0) }) else {
            throw EtcdFailure("invalid value \(retention.text.quoted) for \(retention.origin): expected a count or a duration, such as 30m")
        }
        guard amount > 0 else { return }
        if etcd.text("auto-compaction-mode") == "revision" {
            if count == nil { warnings.append("\(retention.origin) is a duration, which in revision mode means \(amount) revisions") }
            set("compact-keep", amount)
        } else {
            set("compact-after", Self.duration(count == nil ? Interval(nanoseconds: amount) : .seconds(min(amount, .max / 3600) * 3600)))
        }
    }

    // MARK: Log

    private mutating func convertLog() throws(EtcdFailure) {
        let levels = [
            "debug": "debug", "info": "info", "warn": "warning", "warning": "warning", "error": "error", "dpanic": "critical",
            "panic": "critical", "fatal": "critical",
        ]
        guard let level = levels[etcd.text("log-level").lowercased()] else {
            throw EtcdFailure("\(etcd.origin("log-level")) must be debug, info, warn, error, panic or fatal")
        }
        if etcd.isOn("debug") { set("log-level", "debug", from: "debug") } else { set("log-level", level) }
        set("log-format", (etcd.text("log-format") == "json" ? LogStyle.zap : .zapConsole).rawValue)
        guard let outputs = etcd["log-outputs"] ?? etcd["log-output"] else { return }
        let targets = outputs.text.listItems.map { $0 == "default" ? "stderr" : String($0.trimmingPrefix("file://")) }
        set("log-outputs", targets.joined(separator: ","), from: outputs.flag.name)
    }
}

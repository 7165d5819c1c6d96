// Every flag of etcd 3.4, 3.5 and 3.6 (docs/reference/etcd-flags.md).
extension EtcdFlag {
    static let sections: [(title: String, flags: [EtcdFlag])] = [
        ("Program", program), ("Cluster", cluster), ("Addresses", addresses), ("Security", security), ("Store", store), ("Log", log),
    ]

    static let all: [EtcdFlag] = sections.flatMap(\.flags) + (ignored + refused).flatMap { $0 }

    static let program = [
        convert("config-file", .text, [], "YAML or JSON file that replaces all other flags and ETCD_* variables."),
        convert("version", .bool, [], "Print the versions of the etcd API and of Swiftwater, then exit."),
        convert("check-config", .bool, [], "Validate the settings, then exit. Swiftwater only."),
        convert("dry-run", .bool, [], "Report what a switch from etcd would need, change nothing, and exit. Swiftwater only."),
        convert("dry-run-from", .text, [], "The same, with the data of this snapshot file or client URL. Swiftwater only."),
        convert("print-config", .bool, [], "Print the equivalent swiftwaterd configuration file, then exit. Swiftwater only."),
    ]

    private static let cluster = [
        copy("name", .text, "name", "Member name, unique in the cluster.", "default"),
        convert("data-dir", .text, ["data-dir"], "Data directory. Default: NAME.etcd"),
        convert("wal-dir", .text, [], "Accepted inside --data-dir, where Swiftwater keeps its log. etcd's log must be in member/wal."),
        convert(
            "initial-cluster", .list, ["initial-peer-urls"], "All members at the first start, as NAME=URL. Default: this member alone."),
        convert(
            "initial-cluster-state", .choice(["new", "existing", "auto"]), ["bootstrap"],
            "Use existing after `etcdctl member add`. With auto, members join and replace themselves.", "new"),
        copy("initial-cluster-token", .text, "cluster-token", "Keeps the founders of different clusters apart.", "etcd-cluster"),
        copy("force-new-cluster", .bool, "force-new-cluster", "Keep the data and remove all other members."),
        convert("strict-reconfig-check", .bool, ["skip-reconfig-check"], "Refuse membership changes that endanger the quorum.", "true"),
        copy("max-learners", .unsigned, "max-learners", "Most learners at one time.", "1"),
        convert("heartbeat-interval", .unsigned, ["heartbeat"], "Milliseconds between leader heartbeats.", "100"),
        convert("election-timeout", .unsigned, ["election-timeout"], "Milliseconds without a heartbeat before an election.", "1000"),
    ]

    private static let addresses = [
        copy("listen-client-urls", .urls, "listen-client", "Listeners for clients.", "http://localhost:2379"),
        copy("listen-client-http-urls", .urls, "listen-client-http", "Separate listeners for HTTP clients."),
        copy("listen-peer-urls", .urls, "listen-peer", "Listeners for other members.", "http://localhost:2380"),
        copy("listen-metrics-urls", .urls, "listen-metrics", "Listeners for metrics and probes only."),
        convert("advertise-client-urls", .urls, ["advertise-client-urls"], "Where clients reach this member.", "http://localhost:2379"),
        convert("initial-advertise-peer-urls", .urls, ["advertise-peer-urls"], "Where peers reach this member.", "http://localhost:2380"),
    ]

    private static let security = [
        copy("cert-file", .text, "cert", "Certificate of the client and metrics listeners."),
        copy("key-file", .text, "key", "Private key for --cert-file."),
        copy("trusted-ca-file", .text, "ca", "Require a client certificate from one of these authorities."),
        convert(
            "client-cert-auth", .bool, ["require-client-cert", "ignore-cert-user"], "Require a client certificate; it names the user."),
        copy("client-crl-file", .text, "crl", "Revoked client certificates."),
        copy("client-cert-allowed-cn", .list, "client-allowed-names", "A client certificate must have one of these common names."),
        copy("client-cert-allowed-hostname", .list, "client-allowed-hosts", "A client certificate must be valid for one of these hosts."),
        copy("auto-tls", .bool, "auto-tls", "Create a self-signed certificate for the client listeners."),
        copy("peer-cert-file", .text, "peer-cert", "Certificate of the peer listeners."),
        copy("peer-key-file", .text, "peer-key", "Private key for --peer-cert-file."),
        copy("peer-client-cert-file", .text, "peer-dial-cert", "Certificate for outgoing peer connections, if different."),
        copy("peer-client-key-file", .text, "peer-dial-key", "Private key for --peer-client-cert-file."),
        copy("peer-trusted-ca-file", .text, "peer-ca", "Require a peer certificate from one of these authorities."),
        copy("peer-client-cert-auth", .bool, "require-peer-cert", "Require a peer certificate."),
        copy("peer-crl-file", .text, "peer-crl", "Revoked peer certificates."),
        copy("peer-cert-allowed-cn", .list, "peer-allowed-names", "A peer certificate must have one of these common names."),
        copy("peer-cert-allowed-hostname", .list, "peer-allowed-hosts", "A peer certificate must be valid for one of these hosts."),
        copy("peer-skip-client-san-verification", .bool, "peer-skip-address-check", "Accept a peer certificate from any source address."),
        copy("peer-auto-tls", .bool, "peer-auto-tls", "Create a self-signed certificate for the peer listeners."),
        convert("self-signed-cert-validity", .unsigned, ["auto-tls-days"], "Years until a self-signed certificate expires.", "1"),
        copy("cipher-suites", .list, "cipher-suites", "Allowed TLS 1.2 cipher suites."),
        copy("tls-min-version", .text, "tls-min-version", "TLS1.2 or TLS1.3.", "TLS1.2"),
        copy("tls-max-version", .text, "tls-max-version", "TLS1.2 or TLS1.3."),
        copy("cors", .list, "cors", "Origins whose web pages may call this member. Unless set, none may.", "*"),
        copy(
            "host-whitelist", .list, "http-allowed-hosts", "Host headers accepted over plain HTTP. Unless set, any on etcd's routes.", "*"),
        convert("enable-grpc-gateway", .bool, ["disable-json"], "Serve the JSON API.", "true"),
        convert("auth-token", .text, ["token-ttl-fixed"], "simple, or jwt,OPTION=VALUE,… of which only ttl applies.", "simple"),
        convert("auth-token-ttl", .unsigned, ["token-ttl"], "Seconds until an unused simple token expires.", "300"),
    ]

    private static let store = [
        convert("max-request-bytes", .unsigned, ["max-request-size"], "Largest write request, up to 15 MiB.", "1572864"),
        convert("max-txn-ops", .unsigned, ["max-txn-ops"], "Most operations in a transaction, up to 30000.", "128"),
        convert("quota-backend-bytes", .integer, ["quota"], "Store size that raises NOSPACE. Default: 2 GiB, if memory allows."),
        convert("auto-compaction-mode", .choice(["periodic", "revision"]), [], "Whether the retention is a time or a count.", "periodic"),
        convert(
            "auto-compaction-retention", .text, ["compact-after", "compact-keep"], "History to keep: hours, a duration, or revisions."),
        convert("watch-progress-notify-interval", .duration, ["watch-progress-interval"], "Time between progress notifications.", "10m"),
    ]

    private static let log = [
        convert("log-level", .text, ["log-level"], "debug, info, warn, error, panic or fatal.", "info"),
        convert("warning-unary-request-duration", .duration, ["slow-request"], "Log requests that take this long.", "300ms"),
        convert("warning-apply-duration", .duration, ["slow-apply"], "Log requests that take this long in the store.", "100ms"),
        convert("log-format", .choice(["json", "console"]), ["log-format"], "Layout of log lines.", "json"),
        convert("log-outputs", .list, ["log-outputs"], "stderr, stdout, systemd/journal or files. Default: stderr"),
        convert("log-output", .list, [], "etcd 3.4's name for --log-outputs."),
        convert("debug", .bool, [], "etcd 3.4's name for --log-level=debug."),
    ]

    /// Grouped by reason.
    static let ignored: [[EtcdFlag]] = [
        ignore(
            "Swiftwater takes snapshots and trims its log by size",
            ["snapshot-count": .unsigned, "snapshot-catchup-entries": .unsigned, "max-snapshots": .unsigned, "max-wals": .unsigned]),
        ignore(
            "Swiftwater has no bbolt database to tune",
            [
                "backend-batch-interval": .duration, "backend-batch-limit": .integer, "backend-bbolt-freelist-type": .text,
                "compaction-batch-limit": .integer, "compaction-sleep-interval": .duration,
                "bootstrap-defrag-threshold-megabytes": .unsigned, "experimental-stop-grpc-service-on-defrag": .bool,
                "experimental-txn-mode-write-with-shared-buffer": .bool,
            ]),
        ignore("Swiftwater always syncs its writes", ["unsafe-no-fsync": .bool]),
        ignore(
            "Swiftwater's own integrity checks are always on",
            [
                "corrupt-check-time": .duration, "compact-hash-check-time": .duration, "experimental-initial-corrupt-check": .bool,
                "experimental-compact-hash-check-enabled": .bool,
            ]),
        ignore(
            "Swiftwater manages its connections itself",
            [
                "raft-read-timeout": .duration, "raft-write-timeout": .duration, "grpc-keepalive-min-time": .duration,
                "grpc-keepalive-interval": .duration, "grpc-keepalive-timeout": .duration, "max-concurrent-streams": .unsigned,
                "socket-reuse-address": .bool,
            ]),
        ignore("the JSON gateway runs in the server and needs no certificate", ["client-cert-file": .text, "client-key-file": .text]),
        ignore("Swiftwater always exports all its metrics", ["metrics": .text]),
        lose(
            "enable-log-rotation", "log files are not rotated; use logrotate's copytruncate, or log to stderr or systemd/journal",
            with: ["log-rotation-config-json": .text]),
        lose(
            "enable-distributed-tracing", "set SWIFTWATER_TRACE_ENDPOINT (OTLP over HTTP) and SWIFTWATER_TRACE_SAMPLE to export traces",
            with: [
                "distributed-tracing-address": .text, "distributed-tracing-service-name": .text, "distributed-tracing-instance-id": .text,
                "distributed-tracing-sampling-rate": .integer,
            ]),
        lose("enable-pprof", "there is no /debug/pprof; use perf, /metrics or `swiftwater top`"),
        lose("memory-mlock", "the store is not locked in memory; turn off swap for this process, and size it with SWIFTWATER_MEMORY"),
        lose("socket-reuse-port", "a member cannot share its ports with another process"),
        [EtcdFlag(name: "bcrypt-cost", kind: .unsigned, treatment: .lost, explanation: "new passwords get cost 10", defaultValue: "10")],
        ignore(
            noEquivalent,
            [
                "feature-gates": .list, "pre-vote": .bool, "initial-election-tick-advance": .bool, "downgrade-check-time": .duration,
                "logger": .text,
                "log-package-levels": .text, "next-cluster-version-compatible": .bool,
                "experimental-enable-lease-checkpoint": .bool, "experimental-enable-lease-checkpoint-persist": .bool,
            ]),
        ignore(
            "Swiftwater has no discovery",
            [
                "discovery-fallback": .text, "discovery-proxy": .text, "discovery-srv-name": .text, "discovery-token": .text,
                "discovery-dial-timeout": .duration, "discovery-request-timeout": .duration, "discovery-keepalive-time": .duration,
                "discovery-keepalive-timeout": .duration, "discovery-insecure-transport": .bool,
                "discovery-insecure-skip-tls-verify": .bool, "discovery-cert": .text, "discovery-key": .text, "discovery-cacert": .text,
                "discovery-user": .text, "discovery-password": .text,
            ]),
        lose(
            "enable-v2", "Swiftwater has no v2 API or proxy",
            with: [
                "v2-deprecation": .choice(["write-only", "write-only-skip-check", "write-only-drop-data", "gone", "not-yet"]),
                "experimental-enable-v2v3": .text, "proxy-failure-wait": .text, "proxy-refresh-interval": .text,
                "proxy-dial-timeout": .text, "proxy-write-timeout": .text, "proxy-read-timeout": .text,
            ]),
        ignore(
            "it has no effect in etcd either",
            [
                "cluster-active-size": .untyped, "cluster-remove-delay": .untyped, "cluster-sync-interval": .untyped, "config": .untyped,
                "force": .untyped, "max-result-buffer": .untyped, "max-retry-attempts": .untyped, "peer-heartbeat-interval": .untyped,
                "peer-election-timeout": .untyped, "retry-interval": .untyped, "snapshot": .untyped, "v": .untyped, "vv": .untyped,
                "test.coverprofile": .untyped, "test.outputdir": .untyped,
            ]),
    ]

    static let refused: [[EtcdFlag]] = [
        [discovery("discovery", .text), discovery("discovery-srv", .text), discovery("discovery-endpoints", .list)],
        [EtcdFlag(name: "proxy", kind: .text, treatment: .refused, explanation: noProxy, defaultValue: "off")],
    ]

    private static let noProxy = "Swiftwater has no proxy mode; point clients at the members"
    private static let noEquivalent = "Swiftwater has no such setting"

    /// Experimental flags come and go with etcd's patch releases, so unknown ones are accepted if they look harmless.
    static func unlisted(_ name: String) -> EtcdFlag? {
        guard name.hasPrefix(experimental), !mayRestrictAccess(name) else { return nil }
        return EtcdFlag(name: name, kind: .untyped, treatment: .ignored, explanation: noEquivalent)
    }

    private static func copy(_ name: String, _ kind: Kind, _ native: String, _ purpose: String, _ value: String = "") -> EtcdFlag {
        EtcdFlag(name: name, kind: kind, treatment: .copied(to: native), explanation: purpose, defaultValue: value)
    }

    private static func convert(_ name: String, _ kind: Kind, _ natives: [String], _ purpose: String, _ value: String = "") -> EtcdFlag {
        EtcdFlag(name: name, kind: kind, treatment: .converted(to: natives), explanation: purpose, defaultValue: value)
    }

    private static func ignore(_ reason: String, _ flags: KeyValuePairs<String, Kind>) -> [EtcdFlag] {
        flags.map { EtcdFlag(name: $0.key, kind: $0.value, treatment: .ignored, explanation: reason) }
    }

    /// A feature's switch, and the flags that tune it.
    private static func lose(_ name: String, _ reason: String, with flags: KeyValuePairs<String, Kind> = [:]) -> [EtcdFlag] {
        [EtcdFlag(name: name, kind: .bool, treatment: .lost, explanation: reason)] + ignore(reason, flags)
    }

    private static func discovery(_ name: String, _ kind: Kind) -> EtcdFlag {
        let reason = "Swiftwater has no discovery, so a member without data needs --initial-cluster instead"
        return EtcdFlag(name: name, kind: kind, treatment: .discovery, explanation: reason)
    }
}

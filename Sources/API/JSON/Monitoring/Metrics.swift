import Admission
import Base
import Consensus
import EventLoop
import GRPC
import HTTP
import Keyspace
import Server
import Wire

/// `/metrics`. Each metric has its line in docs/MONITORING.md: a test compares the two.
struct Metrics {
    private let report: MemberReport
    private let measured: Measurements
    private let diskUsage: @Sendable () -> (dataBytes: Int?, space: (free: Int, size: Int)?)
    private let http: (responses: [UInt64], waiting: Int, unsentBytes: Int, connections: Int)
    private let accounts: [(labels: MetricsPage.Labels, used: Int, limit: Int, refusals: UInt64)]
    private var page = MetricsPage(prefix: "swiftwater_")

    init(_ telemetry: Telemetry, _ server: HTTPServer, scrapes: Int) {
        (report, measured, diskUsage) = (telemetry.report(), telemetry.measurements(), telemetry.diskUsage)
        http = (server.responses, server.waitingCount - scrapes, server.unsentBytes, server.connectionCount)
        let ledger = server.ledger
        accounts = Ledger.Account.allCases.map { (["account": $0.name], ledger.used($0), ledger.limit($0), ledger.refusals($0)) }
    }

    static func reply(_ text: String) -> Reply {
        Reply(200, contentType: "text/plain; version=0.0.4; charset=utf-8", body: Bytes(utf8: text))
    }

    /// May block on the file system.
    consuming func text() -> String {
        addConsensus()
        addPeers()
        addRequests()
        addAdmission()
        addStore()
        addDisk()
        addConnections()
        return page.text + ProcessMetrics.text()
    }

    private static let repairingHelp = "1 until damaged or lost data is replaced."

    /// The whole page while a start repairs the data directory.
    static var whileRepairing: String {
        var page = MetricsPage(prefix: "swiftwater_")
        page.add("disk_repairing", .gauge, repairingHelp, 1)
        return page.text
    }

    private mutating func addConsensus() {
        let status = report.status
        page.add("info", .gauge, "The member and its version.", each: [(["name": status.name, "version": status.version], 1)])
        page.add("uptime_seconds", .gauge, "Since the process started.", status.uptimeMs / 1_000)
        page.add("feature_level", .gauge, "The cluster's feature level.", status.featureLevel)
        page.add("supported_feature_level", .gauge, "The highest feature level that this member supports.", status.supportedFeatureLevel)
        page.add("leader", .gauge, "1 on the leader.", status.role == .leader ? 1 : 0)
        page.add("has_quorum", .gauge, "1 while a leader is known.", report.hasQuorum ? 1 : 0)
        page.add("term", .gauge, "The current term.", status.term.rawValue)
        page.add("leader_changes_total", .counter, "Leaders that were seen.", report.counters.leaderChanges)
        page.add("first_log_index", .gauge, "The first entry that the log holds.", status.firstLogIndex.rawValue)
        page.add("last_log_index", .gauge, "The last entry of the log.", status.lastLogIndex.rawValue)
        page.add("durable_index", .gauge, "Up to here the log is on disk.", report.durableIndex.rawValue)
        page.add("commit_index", .gauge, "Up to here entries are committed.", status.commitIndex.rawValue)
        page.add("applied_index", .gauge, "Up to here entries are applied.", status.appliedIndex.rawValue)
        page.add("commit_duration_seconds", "From appending a batch of entries to committing it, on the leader.", measured.commits)
        page.add("apply_duration_seconds", "Steps of the member that applied entries.", measured.applies)
        page.add("loop_turn_seconds", "How long the event loop was busy at a time.", measured.turns)
        page.add("loop_turn_cpu_seconds", "The processor time of the event loop's turns.", measured.turnWork)
    }

    private mutating func addPeers() {
        page.add(
            "peer_connected", .gauge, "1 while the connection to the peer stands.",
            each: report.peers.map { (["peer": $0.name], $0.isConnected ? 1 : 0) })
        page.add(
            "peer_round_trip_seconds", "A call to the peer's event loop and back, once a second.",
            each: measured.roundTrips.map { (["peer": $0.peer], $0.durations) })
        let followers = report.peers.compactMap { peer in peer.progress.map { (name: peer.name, progress: $0) } }
        page.add(
            "peer_match_index", .gauge, "Up to here the peer's log is known to agree; on the leader alone.",
            each: followers.map { (["peer": $0.name], $0.progress.match.rawValue) })
        page.add(
            "peer_messages_in_flight", .gauge, "Batches of entries that the peer has not acknowledged; on the leader alone.",
            each: followers.map { (["peer": $0.name], $0.progress.inflightMessages) })
    }

    private mutating func addRequests() {
        page.add(
            "requests_total", .counter, "Requests of clients that this member was asked.",
            each: [(["kind": "read"], report.counters.reads), (["kind": "write"], report.counters.writes)])
        page.add("requests_answered_total", .counter, "Client requests that were answered.", report.counters.answered)
        page.add(
            "requests_waited_microseconds_total", .counter, "Total time that client requests waited.",
            report.counters.waitedNanoseconds / 1_000)
        page.add("request_duration_seconds", "From the head of a client's request to its answer.", each: calls(openEnded: false))
        page.add("stream_duration_seconds", "Calls that wait by design, such as watches and locks.", each: calls(openEnded: true))
        page.add("requests_in_flight", .gauge, "Requests that wait for an answer.", report.requestsInFlight)
        page.add(
            "requests_refused_total", .counter, "Requests that were refused, by reason.",
            each: measured.refusals.map { (["reason": $0.reason], $0.count) })
        page.add("spans_exported_total", .counter, "Spans that the collector has taken.", measured.spans?.exported)
        page.add("spans_dropped_total", .counter, "Spans that did not reach the collector.", measured.spans?.dropped)
    }

    private mutating func addAdmission() {
        let classes = RequestClass.allCases.map { (["class": $0.rawValue], measured.admission[$0]) }
        page.add("scheduler_queue_depth", .gauge, "Requests that wait in the scheduler.", each: classes.map { ($0, $1.depth) })
        page.add("scheduler_delayed_total", .counter, "Requests that have waited in the scheduler.", each: classes.map { ($0, $1.delayed) })
        page.add(
            "scheduler_wait_seconds_total", .counter, "Total time that those requests waited.",
            each: classes.map { ($0, Double($1.waited.nanoseconds) / 1e9) })
        page.add("scheduler_refusals_total", .counter, "Requests that the scheduler refused.", each: classes.map { ($0, $1.refusals) })
        page.add("allowance_retries_total", .counter, "Writes proposed again with a larger allowance.", measured.admission.allowanceRetries)
        page.add("ledger_used", .gauge, "Bytes or places that clients hold.", each: accounts.map { ($0.labels, $0.used) })
        page.add("ledger_limit", .gauge, "The limit of each account.", each: accounts.map { ($0.labels, $0.limit) })
        page.add("ledger_refusals_total", .counter, "Refusals and evictions at a limit.", each: accounts.map { ($0.labels, $0.refusals) })
    }

    private func calls(openEnded: Bool) -> [(MetricsPage.Labels, Durations)] {
        let methods = measured.requests.filter { Self.openEnded.contains(where: $0.key.hasSuffix) == openEnded }
        return methods.sorted { $0.key < $1.key }.flatMap { method, calls in
            calls.seen.map { (["method": method, "code": $0.code.name], $0.durations) }
        }
    }

    /// The endings of methods and routes whose duration says nothing of the member's speed: they would spoil every percentile.
    private static let openEnded = [
        "/Watch", "KeepAlive", "/Lock", "/Campaign", "/Observe", "/Backup", "/Snapshot", "/RequestLog", "/AddServer",
        "/ServerReflectionInfo", "/lock", "/campaign", "/observe", "/add-server",
    ]

    private mutating func addStore() {
        page.add("revision", .gauge, "The store's revision.", report.status.revision)
        page.add("keys", .gauge, "Keys in the store.", measured.store.keys)
        page.add("store_bytes", .gauge, "Keys, values and leases, as they count against the quota.", report.status.storeBytes)
        page.add("history_bytes", .gauge, "Earlier versions of keys.", report.status.history.bytes)
        page.add("quota_bytes", .gauge, "The store size at which growing writes are refused; 0: none.", report.status.quotaBytes)
        page.add("memory_budget_bytes", .gauge, "The memory that this member may use.", measured.memoryBudget)
        page.add("leases", .gauge, "Leases in the store.", measured.store.leases)
        page.add("sessions", .gauge, "Open sessions of clients.", measured.sessions)
        page.add("watchers", .gauge, "Watches of keys that this member serves.", report.watchers)
        page.add("snapshot_bytes", .gauge, "The newest snapshot's content; 0 when there is none.", report.snapshotBytes)
    }

    private mutating func addDisk() {
        page.add("fsync_duration_seconds", "One write of the log, with its sync.", measured.syncs)
        page.add(
            "fsync_pending_seconds", .gauge, "The age of the log's unfinished write; 0 when there is none.",
            Double(measured.pendingSync.nanoseconds) / 1e9)
        page.add(
            "disk_operations_in_flight", .gauge, "Operations that run or wait, by disk thread.",
            each: measured.diskQueues.map { (["lane": $0.lane], $0.count) })
        page.add("disk_full", .gauge, "1 while the disk has no room for writes.", report.isDiskFull ? 1 : 0)
        page.add("disk_repairing", .gauge, Self.repairingHelp, report.isRepairing ? 1 : 0)
        page.add("disk_damage_found_total", .counter, "How often the disk gave back other data than was written.", report.counters.damages)
        page.add("scrubs_total", .counter, "Complete readings of the log and the snapshot.", report.scrubs)
        page.add("scrubbed_bytes_total", .counter, "Bytes that those readings have checked.", report.scrubbedBytes)
        let (data, space) = diskUsage()
        page.add("data_bytes", .gauge, "The member's files in its data directory.", data)
        page.add("disk_free_bytes", .gauge, "Free space in the file system of the data directory.", space?.free)
        page.add("disk_size_bytes", .gauge, "The size of the file system of the data directory.", space?.size)
    }

    private mutating func addConnections() {
        page.add("grpc_connections", .gauge, "Connections over HTTP/2, of clients and peers.", measured.connections)
        page.add(
            "grpc_unsent_bytes", .gauge, "Bytes of answers over gRPC that are not sent yet.",
            max(measured.unsentBytes - http.unsentBytes, 0))
        page.add("http_connections", .gauge, "Connections over HTTP/1.1.", http.connections)
        page.add(
            "http_requests_total", .counter, "Answers over HTTP, by class of status.",
            each: http.responses.enumerated().dropFirst(2).map { (["code": "\($0.offset)xx"], $0.element) })
        page.add("http_requests_in_flight", .gauge, "Requests over HTTP being answered.", http.waiting)
        page.add("http_unsent_bytes", .gauge, "Bytes of answers over HTTP that are not sent yet.", http.unsentBytes)
        page.add(
            "tls_failures_total", .counter, "Connections that TLS has refused or ended.",
            each: report.tlsFailures.sorted { $0.key < $1.key }.map { (["reason": $0.key], $0.value) })
        page.add(
            "certificate_left_seconds", .gauge, "Until this member's certificate ends; 0: it has.",
            report.status.certificateSecondsLeft.map { max($0, 0) })
    }
}

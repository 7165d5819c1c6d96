import Base
import Client
import Console

/// The options of `bench --workload kubernetes`.
struct KubernetesSettings: Sendable {
    enum Compaction: Equatable, Sendable {
        /// Only while the store holds no other keys or history.
        case ifAlone
        case every(Interval)
        case never
    }

    var common: BenchSettings
    /// Operations per second; nil for a closed loop.
    var rate: Double?
    var keeps = false
    var isEncrypted = false
    var podSizes = 2048...8192
    /// For each watched resource.
    var watchers = 3
    var compaction = Compaction.ifAlone
    /// Ends with a slash.
    var prefix = "bench/kubernetes-\(String(UInt32.random(in: 0x1000_0000 ... .max), radix: 16))/"
    var maxOutage = Interval.seconds(600)
    var login: EtcdLogin?

    var pods: Int { common.keys }
    /// Kubernetes supports up to 5,000 nodes.
    var nodes: Int { min(max(pods / 10, 1), 5000) }
    var workers: Int { common.clients * common.inflight }
    var duration: Interval { Interval(nanoseconds: UInt64(common.seconds * 1e9)) }

    func check() throws(UsageError) {
        func require(_ holds: Bool, _ message: String) throws(UsageError) {
            if !holds { throw UsageError(message) }
        }
        try require(pods <= 100_000_000, "--keys must be at most 100,000,000 in this workload, not \(pods)")
        try require(workers <= 20_000, "--clients times --inflight must be at most 20,000 in this workload, not \(workers)")
        try require(podSizes.lowerBound >= 16 && podSizes.upperBound <= 256 << 10, "--value-size must be from 16 bytes to 256KiB")
        try require((0...1000).contains(watchers), "--watchers must be from 0 to 1,000, not \(watchers)")
        if let rate { try require(rate >= 1 && rate <= 1e7, "--rate must be from 1 to 10,000,000, not \(rate)") }
        try require((2...256).contains(prefix.utf8.count), "--prefix must be a folder name of up to 255 bytes, such as bench/mine/")
        try require(!prefix.hasPrefix("/registry/"), "--prefix must be outside /registry/, where Kubernetes keeps its objects")
    }
}

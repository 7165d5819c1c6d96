import Base
import Client
import EventLoop

/// Samples a member once a second. It prefers /proc, which costs the member nothing and includes disk writes.
@BenchActor
final class MemberMonitor {
    private let settings: BenchSettings
    private var process: LocalProcess?
    private(set) var usage: MemberUsage

    init(_ endpoint: Endpoint, settings: BenchSettings) { (self.settings, usage) = (settings, MemberUsage(endpoint)) }

    func run(until isOver: @BenchActor () -> Bool) async {
        while true {
            await BenchActor.sleep(until: Loop.now + .seconds(1), or: isOver)
            guard !isOver() else { return }
            await sample()
        }
    }

    /// Keeps to the first source that works, because their start times are not comparable.
    func sample() async {
        if usage.source != .metrics, let sample = localSample() {
            usage.source = .proc
            usage.add(sample)
        } else if usage.source != .proc, let sample = await scrapedSample() {
            usage.source = .metrics
            usage.add(sample)
        } else {
            usage.add(nil)
        }
    }

    private func localSample() -> MemberUsage.Sample? {
        if let sample = process?.sample { return sample }
        process = LocalProcess(listeningAt: usage.endpoint)
        return process?.sample
    }

    private func scrapedSample() async -> MemberUsage.Sample? {
        guard let metrics = await ScrapedMetrics.fetch(from: usage.endpoint, settings: settings),
            let seconds = metrics["process_cpu_seconds_total"]
        else { return nil }
        return MemberUsage.Sample(
            startTime: metrics["process_start_time_seconds"], cpuSeconds: seconds, memory: metrics["process_resident_memory_bytes"])
    }
}

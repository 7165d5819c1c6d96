import Base
import Console
import EventLoop

/// Ends a run that does not compact before it fills an etcd, whose NOSPACE alarm would block every client's writes. Swiftwater drops old
/// history instead.
@BenchActor
struct QuotaGuard {
    let settings: BenchSettings

    func run(while isNeeded: @BenchActor () -> Bool, until isOver: @BenchActor () -> Bool) async throws {
        var turn = 0
        while !isOver() {
            let endpoint = settings.endpoints[turn % settings.endpoints.count]
            turn += 1
            if isNeeded(), let metrics = await ScrapedMetrics.fetch(from: endpoint, settings: settings) {
                guard !metrics.isSwiftwater else { return }
                if let used = metrics["etcd_mvcc_db_total_size_in_use_in_bytes"], let quota = metrics["etcd_server_quota_backend_bytes"],
                    quota > 0, used > 0.8 * quota
                {
                    throw ToolError(
                        "stopped early: \(endpoint) has used over 80 % of its quota", hint: "compact the store, or pass --compact-every")
                }
            }
            await BenchActor.sleep(until: Loop.now + .seconds(1), or: isOver)
        }
    }
}

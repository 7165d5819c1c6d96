import Base
import Keyspace
import Replica

// The sizes and quotas of prefixes.
extension Store {
    /// Bytes of one part of a report, with this much for each row beside its name.
    private static let reportBytes = (part: 128 << 10, row: 48)

    public func setQuota(_ call: Call, _ quota: PrefixQuota, then: @escaping () -> Void) {
        if let refusal = quota.refusal { return call.fail(refusal) }
        let limits = [quota.bytes.map { "\($0) bytes" }, quota.keys.map { "\($0) keys" }].compactMap { $0 }.joined(separator: " and ")
        let subject = "\(quota.isForEach ? "each folder of " : "")\(quota.prefix.brief)"
        call.visit?.note(quota.isRemoval ? "remove the quota of \(subject)" : "limit \(subject) to \(limits)")
        ask(call, .setQuota(quota)) { _ in then() }
    }

    /// Names of keys can be secret. So a user sees the rules whose keys it may read, and an administrator the others without folders.
    public func quotas(_ call: Call, then: @escaping ([QuotaUse]) -> Void) {
        scan(call, .signedIn) {
            $0.quotaSurvey.measure()
        } then: { [gate] uses in
            let administers = gate.refusal(of: .administer, to: call) == nil
            then(
                uses.compactMap { use in
                    gate.refusal(of: .read(.prefix(use.quota.prefix)), to: call) == nil
                        ? use : administers ? QuotaUse(use.quota, used: use.used) : nil
                })
        }
    }

    /// Gives the handler the largest folders under a prefix in parts, as fast as the client reads, and ends the call.
    public func folders(_ call: Call, under prefix: Bytes, limit: Int, deliver: @escaping (FolderReport) -> Void) {
        scan(call, .read(.prefix(prefix))) {
            let report = $0.folders(under: prefix, limit: limit)
            return (report, report.rows.reduce(0) { $0 + Self.reportBytes.row + $1.name.count })
        } then: { (report: FolderReport, bytes: Int) in
            var (rest, part) = (report.rows[...], report)
            func send() {
                while call.exchange.isWritable {
                    var room = Self.reportBytes.part
                    part.rows = Array(rest.prefix { exchange(&room, with: room - Self.reportBytes.row - $0.name.count) > 0 })
                    rest.removeFirst(part.rows.count)
                    deliver(part)
                    if rest.isEmpty { return call.finish() }
                }
            }
            call.exchange.countUnsent(bytes)
            call.exchange.onWritable = send
            send()
        }
    }
}

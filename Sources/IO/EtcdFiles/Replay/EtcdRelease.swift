import Base

/// Which release of etcd applied the entries that a database lacks. It decides what a transaction does when one of its reads fails.
///
/// etcd applies those entries again at every start, so the release that ran last applied all of them. The files record only the cluster's
/// version, which is that of its oldest member.
enum EtcdRelease {
    /// 3.4 to 3.6: only the member that answers the client checks the outermost reads. The others apply the writes regardless.
    case before37
    /// Every member checks the reads (`checkTxn` in etcd's `server/etcdserver/txn/txn.go`).
    case from37
    /// A downgrade from 3.7 is under way, or the members have never agreed on a version.
    case unknown

    init(_ database: borrowing BoltFile, _ log: EtcdLog, after applied: Index) throws(EtcdFileError) {
        var newest = 0
        var isDowngrading = false
        try database.forEach(in: "cluster") { name, value in
            if name == "clusterVersion" { newest = Self.minorVersion(value) }
            guard name == "downgrade", let json = try? JSONText(reading: value) else { return }
            if case .bool(true)? = json["enabled"], case .string(let target)? = json["target-version"] {
                isDowngrading = Self.minorVersion(Bytes(utf8: target)) == 6
            }
        }
        try log.forEachEntry(after: applied) { (_, entry) throws(EtcdFileError) in
            guard !entry.changesMembers else { return }
            let request = try LoggedRequest(entry.data)
            let body = request.body
            if request.kind == .clusterVersion { newest = max(newest, Self.minorVersion(body.bytes(1))) }
            if request.kind == .version2, body.bytes(3) == "/0/version" { newest = max(newest, Self.minorVersion(body.bytes(4))) }
        }
        // A cluster has version 3.0 until all its members have started.
        self = newest >= 7 ? .from37 : isDowngrading || newest == 0 ? .unknown : .before37
    }

    private static func minorVersion(_ text: Bytes) -> Int {
        text.utf8String?.split(separator: ".").dropFirst().first.flatMap { Int($0) } ?? 0
    }
}

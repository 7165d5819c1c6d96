import Base
import LogFormat

extension Storage {
    /// The log of a stopped member behind `snapshot`, for whoever takes its data out: gives each entry in order, up to the last one or
    /// to the first that is missing, and then answers why. Changes nothing. Blocking; reads the log twice, in little memory.
    public static func salvage(
        _ directory: some DirectoryImage, of member: MemberID, behind snapshot: SnapshotHeader?,
        limits: StorageLimits = StorageLimits(), _ take: (Entry) -> Void
    ) -> RecoveryFailure? {
        let covered = snapshot?.index ?? 0
        let (scan, sequence): (LogScan, UInt64)
        var failure: RecoveryFailure?
        do throws(RecoveryFailure) {
            let reader = try RecoveryReader(directory, limits)
            var healing = Healing()
            let segments = try reader.findSegments(of: member, mayBeginLater: snapshot != nil, &healing)
            var log = LogReader(
                directory, member: member, segments: segments, superfluous: 0,
                scan: LogScan(covered: covered, limits: limits), healing: healing)
            // What stands before the first damage that matters is good.
            do throws(RecoveryFailure) {
                try log.read()
                try reader.checkEnd(of: log, member)
            } catch { failure = error }
            (scan, sequence) = (log.scan, log.sequence)
            guard try !LogStart(scan, snapshot, sabotage: nil).restarts else { return failure }
        } catch {
            return failure ?? error
        }
        var next = covered.next
        _ = inspect(directory, limits: limits) { frame in
            guard frame.header.sequence <= sequence else { return }
            // Index and term name an entry (log matching, dissertation 3.5): others of that index were superseded.
            for entry in frame.entries where entry.index == next && scan.term(at: next) == entry.term {
                take(entry)
                next = next.next
            }
        }
        return failure
    }
}

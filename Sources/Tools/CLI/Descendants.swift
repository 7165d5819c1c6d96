import Base
import Console
import Files
import FoundationEssentials
import Glibc

/// The processes that this one starts from now on, and all that those start. Without /proc, it finds none.
struct Descendants: Sendable {
    /// From /proc/PID/stat (proc(5)).
    private struct Process {
        let id: pid_t
        let parent: pid_t
        /// Tells apart processes that had the same ID.
        let startTime: Substring

        init?(_ id: pid_t) {
            guard let stat = try? File.read("/proc/\(id)/stat"), let nameEnd = stat.lastIndex(of: UInt8(ascii: ")")) else { return nil }
            let fields = String(decoding: stat[nameEnd...], as: UTF8.self).split(separator: " ")
            guard fields.count > 20, let parent = pid_t(fields[2]) else { return nil }
            self.id = id
            self.parent = parent
            startTime = fields[20]
        }
    }

    /// Descendants that existed before, such as the `tee` of a shell's `> >(tee log)`. They and their own descendants do not count.
    private var earlier: [pid_t: Substring] = [:]

    /// A process that may not be stopped, such as another user's, could keep starting new ones.
    private static let maxScans = 100

    init() { earlier = Dictionary(scan().map { ($0.id, $0.startTime) }) { first, _ in first } }

    /// Makes this process, instead of init, the parent of its orphaned descendants.
    static func adoptOrphans(_ isOn: Bool) { _ = prctl(.setChildSubreaper, isOn ? 1 : 0) }

    /// Reaps the orphans that have ended, and returns whether any may be left. `others` are children that do not count.
    func reapOrphans(except others: Set<pid_t>) -> Bool {
        // An orphan may have started another process during the scan, so only an empty scan proves that none is left.
        while true {
            let children = scan(except: others).filter { $0.parent == getpid() }
            let reaped = children.count { waitpid($0.id, nil, WNOHANG) > 0 }
            if reaped == 0 { return !children.isEmpty }
        }
    }

    /// Sends a signal to all of them but `spared`, and returns their IDs. They are stopped meanwhile, so that no new process escapes, and so
    /// that the commands which their signal handlers start get no signal. `others` and their descendants do not count.
    func terminate(with signal: Int32, sparing spared: pid_t? = nil, except others: Set<pid_t> = []) -> [pid_t] {
        var stopped: [pid_t] = []
        // A scan can miss a process whose parent exits during it, so the first scan without news is not the last.
        var quietScans = 0
        for _ in 0..<Self.maxScans where quietScans < 2 {
            let known = Set(stopped)
            let found = scan(except: others).map(\.id).filter { !known.contains($0) && $0 != spared }
            for id in found { kill(id, SIGSTOP) }
            stopped += found
            quietScans = found.isEmpty ? quietScans + 1 : 0
        }
        let refused = stopped.filter { kill($0, signal) != 0 && errno == EPERM }
        // Children continue first, so a shell with job control never sees a stopped job.
        for id in stopped.reversed() { kill(id, SIGCONT) }
        for id in refused { writeErrors("cannot stop process \(id) of the command: it belongs to another user\n") }
        return stopped
    }

    /// Parents come before their children. Includes zombies.
    private func scan(except others: Set<pid_t> = []) -> [Process] {
        var info = siginfo_t()
        let hasChildren = waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0
        guard hasChildren else { return [] }
        let processes = Self.allIDs().filter { !others.contains($0) }.compactMap(Process.init).filter { earlier[$0.id] != $0.startTime }
        var children = Dictionary(grouping: processes, by: \.parent)
        var found: [Process] = []
        var parents = [getpid()]
        while let parent = parents.popLast() {
            let next = children.removeValue(forKey: parent) ?? []
            found += next
            parents += next.map(\.id)
        }
        return found
    }

    private static func allIDs() -> [pid_t] {
        // The /proc of another PID namespace has IDs that mean other processes here.
        guard (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self")) == "\(getpid())" else { return [] }
        return ((try? Folder.names(in: "/proc")) ?? []).compactMap { pid_t($0) }
    }
}

import Archive
import Base
import Consensus
import Health

// No remedy may contain a phrase of `Logger+Verdicts`, on which installers erase the volume, or advise deleting data.
extension [Remedy] {
    /// `isBlocked`: the member does not serve.
    func steps(_ settings: StartSettings, isBlocked: Bool) -> [Diagnosis.Step] {
        let steps = indices.map { self[$0].step(text: self[$0].text(after: self[..<$0], settings) ?? "") }
        guard let given = settings.choice.code, !given.isEmpty, !steps.contains(where: { $0.codes.contains(given) }) else { return steps }
        // A rebuild code stays in shared settings after it has done its work.
        let isDue = steps.contains { !$0.codes.isEmpty && ($0.kind != .follow || isBlocked && !given.hasPrefix("rebuild-")) }
        return steps + (isDue ? [Diagnosis.Step(.other, text: "The recovery choice that is set, \(given.abridged), is not on offer.")] : [])
    }
}

extension Remedy {
    fileprivate func step(text: String) -> Diagnosis.Step {
        switch self {
        case .wait, .correctClock: .init(.wait, text: text)
        case .start(let names, _): .init(.start, members: names, text: text)
        case .rebuild(let rebuild): .init(.rebuild, members: [rebuild.member], codes: [rebuild.code], text: text)
        case .follow(let follow): .init(.follow, members: follow.members, codes: ["\(follow.code)"], replaced: follow.replaced, text: text)
        case .unset: .init(.unset, text: text)
        case .restore: .init(.restore, text: text)
        case .chooseTimeline(let codes): .init(.chooseTimeline, codes: codes, text: text)
        case .clearEarlierData: .init(.clearEarlierData, text: text)
        case .promote(let names): .init(.promote, members: names, text: text)
        }
    }

    fileprivate func text(after earlier: ArraySlice<Remedy>, _ settings: StartSettings) -> String? {
        switch self {
        case .wait(let pause): return pause.text
        case .start(let names, let areListed):
            let listing = settings.choice.deployment == .chart ? " First raise replicaCount." : " First add them to the list of members."
            return "Start \(names.joined(separator: ", ")) with the same data, which loses nothing.\(areListed ? "" : listing)"
        case .correctClock(let name, let dataMs):
            return
                "The clock of \(name) is behind the cluster's last write, of \(WallTime.text(dataMs)). If it is wrong, correct it first, "
                + "or old members may serve beside the rebuilt cluster."
        case .rebuild(let rebuild):
            if case .rebuild? = earlier.last { return rebuild.text(if: "To go on without the archive,", settings) }
            let absent = earlier.flatMap { if case .start(let names, _) = $0 { names } else { [String]() } }
            guard !absent.isEmpty else { return rebuild.text(if: "To go on with this cluster's data,", settings) }
            let lost = if case .start? = earlier.last { "that data" } else { "the data of \(absent.listed)" }
            return rebuild.text(if: "If \(lost) is lost for good, stop any of those members that still run, and then", settings)
        case .follow(let follow): return follow.text(settings)
        case .unset(let code):
            let setting = settings.choice.deployment == .chart ? "recoveryChoice" : "the recovery choice"
            return "Start the members of cluster \(code.cluster), which \(code) names, or list them if they run at other addresses. If "
                + "that cluster is gone for good, unset \(setting), and restart this member."
        case .restore(let archived): return Self.restoreText(archived, settings)
        case .promote(let names):
            let commands = names.map { "'swiftwater set-member \($0) --voter'" }
            return "The cluster stops if it loses a voter. To change that, run \(commands.listed)."
        // The obstacle says it, because it names the timelines and folders.
        case .chooseTimeline, .clearEarlierData: return nil
        }
    }

    private static func restoreText(_ archived: ClusterID?, _ settings: StartSettings) -> String {
        let purpose = archived.map { "To keep the writes of cluster \($0), restore the archive" } ?? "Otherwise restore a backup"
        // Only founders restore by themselves, and a group outlives them.
        guard settings.isAutomatic, settings.archive != nil, settings.join == nil else { return "\(purpose) (docs/operate/recovery.md)." }
        let setting = settings.restoresArchive ? "" : "\(settings.archiveRestoreStep), and "
        let emptying =
            settings.choice.deployment == .chart
            ? "take snapshots of the claims, and then delete all claims and pods" : "restart every member with its data moved aside"
        return "\(archived == nil ? "Otherwise restore the archive" : purpose): \(setting)\(emptying)."
    }
}

extension Remedy.Pause {
    fileprivate var text: String {
        switch self {
        case .busy(let names): "Wait for \(names.joined(separator: ", "))."
        case .upgrade(let reason): "\(reason)."
        case .certificates(let names):
            "Correct the certificates or the trusted authorities, here or on \(names.joined(separator: ", "))."
        case .addresses: "Check DNS, the members' addresses and the network."
        case .successor(let cluster, let names):
            "Recover cluster \(cluster) first: see the status of \(names.joined(separator: ", ")). To keep this data instead, stop those."
        case .archiveReader(let name): "See the status of \(name), which has access to the archive."
        case .unrelated(let cluster, let names):
            "Cluster \(cluster) is unrelated to this one, and has no leader: see the status of \(names.joined(separator: ", "))."
        }
    }
}

extension Remedy.Rebuild {
    /// A sentence for each place that may have a better copy.
    var doubts: [String] {
        let archive = archiveDoubt.map { ["The archive \($0). It may hold more: mount or repair it first, if you can."] } ?? []
        return archive + (unheard.isEmpty ? [] : ["TLS fails with \(unheard.listed), which may hold more."])
    }

    fileprivate func text(if condition: String, _ settings: StartSettings) -> String {
        let source = timeline != nil ? "the archive" : isDamaged ? "the readable part of \(member)'s" : "\(member)'s"
        let stopping = toStop.isEmpty ? "" : " keep the other cluster's \(toStop.listed) stopped, and"
        let caveat = doubts.map { " \($0)" }.joined()
        let losses = ["any later writes"] + givenUp.map { "the writes of cluster \($0)" }
        return """
            \(condition)\(stopping) \(settings.choice.step(setting: code, on: [member])). The best copy is \(source): \
            it has \(copy.text).\(caveat) The rebuilt cluster lacks \(losses.joined(separator: ", and ")). History, sessions and \
            tokens end, and leases restart. No file is erased.
            """
    }
}

extension Remedy.Follow {
    fileprivate func text(_ settings: StartSettings) -> String {
        let removals = namesakes.map { "run 'swiftwater remove-server \($0)' on that cluster, and " }.joined()
        let step = settings.choice.step(setting: "\(code)", on: members)
        let loss = losesWrites ? ", with any writes that the other cluster lacks" : ""
        let commands = admissions.map { "'swiftwater add-server \($0)'" }.joined(separator: " and ")
        let effect =
            isRelative
            ? "Any data is set aside in removed-ID\(loss)."
            : "That cluster is unrelated, so following it replaces all data of \(members.listed), which is set aside in removed-ID."
        return "To join cluster \(code.cluster), \(removals)\(step). \(effect)"
            + (admissions.isEmpty ? "" : " Then an administrator must run \(commands).")
    }
}

extension CopyState {
    fileprivate var text: String {
        let position = "entry \(end.index) of term \(end.term)"
        let details = (revision > 0 ? [position] : []) + (writtenMs > 0 ? [WallTime.text(writtenMs)] : [])
        return (revision > 0 ? "revision \(revision)" : position) + (details.isEmpty ? "" : " (\(details.joined(separator: ", ")))")
            + (committed > end.index ? " and lacks committed entries up to \(committed)" : "")
    }
}

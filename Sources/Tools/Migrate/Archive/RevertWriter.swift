import Base
import Client
import Console
import Glibc
import Keyspace

/// Makes the changes of a revert, each in a transaction of its own. Kubernetes resumes a watch by revision, so it would miss events
/// if several keys shared one.
struct RevertWriter: Sendable {
    struct Outcome: Sendable {
        var written = 0
        /// Keys that somebody changed after the preview.
        var conflicts: [Bytes] = []
        /// Keys whose lease ended after the preview.
        var orphans: [Bytes] = []
        var failure: ToolError?
    }

    private enum Fate: Sendable { case written, conflict, orphan, failed(ClientError) }

    private static let atOnce = (writes: 200, bytes: 4 << 20)
    /// A controller may regenerate an object between its deletion and its restoration.
    private static let mostReplacements = 10
    /// Longer than one pass of the namespace controller.
    private static let deletionPass = Interval.seconds(3)
    /// Longer than a write takes to reach the garbage collector.
    private static let betweenWaves = Interval.seconds(3)

    private let client: Client
    private let detaches: Bool
    private let kubernetes: KubernetesRevert

    init(_ client: Client, detaches: Bool, _ kubernetes: KubernetesRevert) {
        (self.client, self.detaches, self.kubernetes) = (client, detaches, kubernetes)
    }

    func write(_ changes: [RevertPlan.Change]) -> Outcome {
        let interruption = BatchWriter.Interruption()
        let interrupts = Interrupts([SIGINT, SIGTERM]) { _ in interruption.request() }
        let bar = ProgressBar()
        defer {
            interrupts.end()
            bar.clear()
        }
        let isOrdered = kubernetes.namespace != nil
        var (outcome, rest, wave) = (Outcome(), changes[...], 0)
        while !rest.isEmpty, outcome.failure == nil {
            guard !interruption.isRequested else {
                outcome.failure = ToolError("interrupted", code: .noAnswer)
                break
            }
            if rest[rest.startIndex].wave > wave {
                wave = rest[rest.startIndex].wave
                blocking { await sleep(Self.betweenWaves) }
                continue
            }
            var bytes = 0
            let stage = rest[rest.startIndex].stage
            let group = rest.prefix(isOrdered ? 1 : Self.atOnce.writes).prefix { change in
                defer { bytes += change.key.count + (change.value?.size ?? 0) }
                return bytes < Self.atOnce.bytes && change.stage == stage
            }
            rest.removeFirst(group.count)
            let fates = blocking {
                var fates: [Fate] = []
                for task in group.map({ change in Task { await make(change, interruption) } }) { fates.append(await task.value) }
                return fates
            }
            for (change, fate) in zip(group, fates) {
                switch fate {
                case .written: outcome.written += 1
                case .conflict: outcome.conflicts.append(change.key)
                case .orphan: outcome.orphans.append(change.key)
                case .failed(let error): outcome.failure = outcome.failure ?? ToolError(error, writing: change.key)
                }
            }
            bar.show(UInt64(changes.count - rest.count), of: UInt64(changes.count), "reverted \(countedKeys(outcome.written))")
        }
        return outcome
    }

    /// Controllers finish the pass of a deletion that they have begun, so this restores what they delete meanwhile.
    func outlastDeletion(_ outcome: inout Outcome, planning plan: () throws(ToolError) -> RevertPlan) {
        for _ in 0..<Self.mostReplacements where outcome.failure == nil {
            blocking { await sleep(Self.deletionPass) }
            let lost: [RevertPlan.Change]
            do {
                // A controller may have reasons of its own to delete a dependent, and regenerates those that it wants.
                lost = try plan().changes.filter {
                    ($0.kind == .restore || $0.endsDeletion) && !kubernetes.layout.isRegenerated($0.pastObject, at: $0.key)
                }
            } catch {
                return outcome.failure = error
            }
            guard !lost.isEmpty else { return }
            let (more, keys) = (write(lost), Set(lost.map(\.key)))
            outcome.written += more.written
            outcome.orphans += more.orphans
            (outcome.conflicts, outcome.failure) = (outcome.conflicts.filter { !keys.contains($0) } + more.conflicts, more.failure)
        }
        outcome.failure = outcome.failure ?? ToolError("something keeps deleting the restored objects")
    }

    private func make(_ planned: RevertPlan.Change, _ interruption: BatchWriter.Interruption) async -> Fate {
        var change = planned
        for _ in 0..<Self.mostReplacements {
            var fate = await write(change.kind == .replace ? nil : change.value, of: change, interruption)
            if change.kind == .replace, case .written = fate {
                change.modified = 0
                fate = await write(change.value, of: change, interruption)
            }
            guard case .conflict = fate, change.pastObject != nil, planned.kind != .overwrite || planned.endsDeletion else { return fate }
            let present: KeyEntry?
            do { present = try await client.entries(of: .key(change.key)).entries.first } catch { return .failed(error) }
            if kubernetes.isStillBeingDeleted(present, planned) {
                change.modified = present?.modified ?? 0
                continue
            }
            // The garbage collector may have been first to delete it.
            guard present.map({ kubernetes.mayReplace($0, with: change) }) ?? true else { break }
            (change.modified, change.isOtherObject) = (present?.modified ?? 0, true)
        }
        return .conflict
    }

    private func write(_ value: Value?, of change: RevertPlan.Change, _ interruption: BatchWriter.Interruption) async -> Fate {
        var lease = change.lease
        while true {
            let operation = change.operation(value: value, lease: lease)
            do throws(ClientError) {
                return try await client.transact(if: [change.isUnchanged], then: [operation]).succeeded ? .written : .conflict
            } catch {
                if error.isRateLimit, !interruption.isRequested {
                    await sleep(.milliseconds(250))
                    continue
                }
                guard lease != 0, case .rejected = error.kind, case .success(false) = await client.isAlive(lease: lease) else {
                    return .failed(error)
                }
                guard detaches else { return .orphan }
                lease = 0
            }
        }
    }
}

extension ToolError {
    init(_ cause: ClientError, writing key: Bytes) {
        var error = cause
        // Other keys may have been written, so the message must not claim that nothing changed.
        error.isWrite = false
        let code: ToolExit = if case .rejected = error.kind { .clusterError } else { .noAnswer }
        self.init("cannot write \(Quoting.word(key)): \(error)", code: code)
    }
}

public import Base
public import Consensus

/// Who joins which cluster. It merges the facts of follow steps and words them, for a member's own steps and for those of all members.
public struct FollowPlan: Sendable {
    public typealias Step = Diagnosis.Step

    /// All who are to join one cluster.
    private struct Move {
        let cluster: ClusterID
        /// One for each code. No member is in two of them.
        private(set) var steps: [Step] = []

        var members: [String] { steps.flatMap(\.members) }
        var facts: [Diagnosis.Joining] { steps.compactMap(\.joining) }

        init(to cluster: ClusterID, _ offered: [Step]) {
            self.cluster = cluster
            for var step in offered {
                let named = members
                step.members.removeAll(where: named.contains)
                if let place = steps.firstIndex(where: { $0.codes == step.codes }) { steps[place].absorb(step) } else { steps.append(step) }
            }
            // A step without members is for whoever else may turn up.
            let named = members
            steps.removeAll { !named.isEmpty && $0.members.isEmpty && $0.joining?.missing.allSatisfy(named.contains) != false }
        }
    }

    private let moves: [Move]
    private let deployment: Deployment
    private let copies: [Diagnosis.Copy]
    /// A cluster that takes writes must be given up.
    private let isChoice: Bool

    /// If several steps name a member for one cluster, the first counts. `serving`: the clusters that are known to have a leader.
    public init(_ offered: [Step], _ deployment: Deployment, serving: [ClusterID] = [], copies: [Diagnosis.Copy] = []) {
        let targets = offered.map(\.target).distinct
        let moves = targets.map { target in Move(to: target, offered.filter { $0.target == target }) }
        let named = moves.flatMap(\.members)
        let givesUpServing = offered.contains { $0.joining != nil && $0.replaced != $0.target && (targets + serving).contains($0.replaced) }
        // The alternative that moves the fewest members comes first.
        self.moves = moves.sorted { ($0.members.count, $0.cluster) < ($1.members.count, $1.cluster) }
        self.deployment = deployment
        self.copies = copies
        isChoice = givesUpServing || named.distinct.count < named.count
    }

    /// Following is an alternative to a rebuild or a restore among the `earlier` steps.
    public func steps(after earlier: [Step] = []) -> [Step] {
        let opening = earlier.contains { $0.kind == .rebuild || $0.kind == .restore } ? "Or instead, to" : "To"
        guard isChoice else { return moves.flatMap { worded($0, opening: "\(opening) join cluster \($0.cluster)") } }
        let advice =
            moves.count > 2
            ? "\(moves.count) clusters take writes, and only one can stay. Back up all of them"
            : "Two clusters take writes, and only one can stay. Back up both"
        let backUp = Step(.backUp, text: "\(advice) with 'swiftwater backup', and then choose one.")
        let alternatives = moves.enumerated().flatMap { place, move in
            worded(move, opening: "\(place == 0 ? "To" : "Or instead, to") keep cluster \(move.cluster)\(contents(of: move.cluster))")
        }
        return [backUp] + alternatives
    }

    /// A restore or a rebuild skips revisions, so the time tells more about which cluster is newer.
    private func contents(of cluster: ClusterID) -> String {
        let own = copies.filter { $0.cluster == cluster }
        guard let revision = own.map(\.revision).max(), let writtenMs = own.map(\.writtenMs).max() else { return "" }
        let time = writtenMs > 0 ? ", last written \(WallTime.text(writtenMs))" : ""
        return " (revision \(revision) on \(own.map(\.member).distinct.sorted().listed)\(time))"
    }

    private func worded(_ move: Move, opening: String) -> [Step] {
        let removals = move.facts.flatMap(\.namesakes).distinct.sorted().map {
            "run 'swiftwater remove-server \($0)' on that cluster, and "
        }
        return move.steps.enumerated().map { place, offered in
            guard var joining = offered.joining else { return offered }
            var step = offered
            step.members.sort()
            joining.missing = joining.missing.filter { !move.members.contains($0) }.sorted()
            step.joining = joining
            let action = deployment.step(setting: joining.code, on: step.members)
            var sentences = [place == 0 ? "\(opening), \(removals.joined())\(action)." : "Then \(action)."]
            if !joining.missing.isEmpty {
                let fact = "\(joining.missing.listed) \(joining.missing.count == 1 ? "is" : "are") missing"
                sentences.append(step.members.isEmpty ? "\(fact)." : "\(fact): use that code there too.")
            }
            if place == move.steps.count - 1 { sentences += consequences(of: move) }
            step.text = sentences.joined(separator: " ")
            return step
        }
    }

    private func consequences(of move: Move) -> [String] {
        let unrelated = move.steps.filter { $0.joining?.isRelative == false }.flatMap(\.members).sorted()
        let loss = move.facts.contains(where: \.losesWrites) ? ", with any writes that the other cluster lacks" : ""
        let effect =
            unrelated.isEmpty
            ? "Any data is set aside in removed-ID\(loss)."
            : "That cluster is unrelated, so following it replaces all data of \(unrelated.listed), which is set aside in removed-ID."
        let commands = move.facts.flatMap(\.admissions).distinct.map { "'swiftwater add-server \($0)'" }
        return [effect] + (commands.isEmpty ? [] : ["Then an administrator must run \(commands.listed)."])
    }
}

extension Diagnosis.Step {
    /// The cluster that its members are to join.
    var target: ClusterID { joining?.cluster ?? 0 }

    /// Adds another member's view of the same code.
    fileprivate mutating func absorb(_ other: Self) {
        members += other.members
        guard var facts = joining, let more = other.joining else { return }
        facts.missing = (facts.missing + more.missing).distinct
        facts.namesakes = (facts.namesakes + more.namesakes).distinct
        facts.admissions = (facts.admissions + more.admissions).distinct
        facts.losesWrites = facts.losesWrites || more.losesWrites
        // One side may have lost its record of the common history.
        facts.isRelative = facts.isRelative || more.isRelative
        joining = facts
    }
}

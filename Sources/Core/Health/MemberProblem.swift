/// Why a member does not help to commit writes.
public enum MemberProblem: Equatable, Sendable {
    case unreachable
    /// The member runs, but one side refuses the other's certificate, or speaks no TLS.
    case refusesTLS(String)
    /// For example, the member is held or loading its data.
    case notServing
    /// A member with its name and address has another data directory, so starting it does not help.
    case replacedDisk
    case behind
    case diskFull
    case diskStalled

    var isConnected: Bool {
        switch self {
        case .unreachable, .refusesTLS, .notServing, .replacedDisk: false
        case .behind, .diskFull, .diskStalled: true
        }
    }

    /// Its data may be gone for good.
    var mayBeLost: Bool { self == .unreachable || self == .replacedDisk }

    func finding(about names: [String]) -> String {
        let state =
            switch self {
            case .unreachable: "unreachable"
            case .refusesTLS(let failure): "running, but TLS fails (\(failure))"
            case .notServing: "running but not serving"
            case .replacedDisk: "missing data, because a disk was replaced or is not mounted"
            case .behind: "not up to date"
            case .diskFull: "out of disk space"
            case .diskStalled: "waiting for a stalled disk"
            }
        return "\(names.listed) \(names.count == 1 ? "is" : "are") \(state)"
    }

    func step(for names: [String]) -> Diagnosis.Step {
        .init(self == .unreachable ? .start : self == .replacedDisk ? .replace : .other, members: names, text: advice(for: names))
    }

    private func advice(for names: [String]) -> String {
        switch self {
        case .unreachable: "Start \(names.listed), or check the network."
        case .refusesTLS: "Check that \(names.listed) and the other members accept each other's certificates."
        case .notServing: "Read the log of \(names.listed) for the cause."
        case .replacedDisk:
            "Give \(names.listed) the original data directory back. If that is lost and the others have a quorum, run "
                + "\(names.map { "'swiftwater remove-server \($0)'" }.listed), and let the empty member join (docs/operate/members.md)."
        case .behind: "Wait for \(names.listed) to catch up."
        case .diskFull: "Free disk space on \(names.listed)."
        case .diskStalled: "Check the disk of \(names.listed)."
        }
    }
}

extension [String] {
    /// As in "n1, n2 and n3".
    package var listed: String {
        guard let last, count > 1 else { return joined() }
        return dropLast().joined(separator: ", ") + " and " + last
    }
}

import Consensus

extension Configuration {
    /// "n1, n2, n3 (joining)": for the log.
    package var summary: String {
        let started: [String] = members.sorted { $0.name < $1.name }.map { member in
            switch member.standing {
            case .voter: member.name
            case .joining: "\(member.name) (joining)"
            case .learner: "\(member.name) (learner)"
            }
        }
        return (started + reservations.map { "\($0.label) (not started)" }).joined(separator: ", ")
    }
}

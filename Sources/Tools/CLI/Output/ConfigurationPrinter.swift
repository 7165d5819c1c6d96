import Base
import Consensus
import Console

/// The members of a configuration in a log entry or a snapshot.
package enum ConfigurationPrinter {
    package static func text(_ configuration: Configuration) -> String {
        configuration.members.sorted { $0.name < $1.name }
            .map { "\($0.name)=\($0.address)\($0.isVoter ? "" : " (learner)")\($0.priority == 0 ? "" : " (priority \($0.priority))")" }
            .joined(separator: ", ")
    }

    package static func json(_ configuration: Configuration) -> JSONText {
        .array(
            configuration.members.map { member in
                var fields: [(String, any JSONValue)] = [
                    ("name", member.name), ("address", member.address), ("id", "\(member.id)"), ("voter", member.isVoter),
                ]
                if member.priority > 0 { fields.append(("priority", Int(member.priority))) }
                return .of(fields)
            })
    }
}
